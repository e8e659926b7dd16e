import MocraFastPath

/// Decides whether a link works, from the recorded results of its URL and of the redirects after it.
struct LinkJudge {
    enum Verdict {
        case fine
        /// It leads to an HTML page, so its fragment can be checked.
        case page(anchors: Set<UInt64>, isComplete: Bool)
        /// The user asked not to fetch it.
        case excluded
        case problem(isBroken: Bool, reason: String)
    }

    let index: any Store
    let run: StoredRun?
    /// Statuses of failure that count as working.
    let accepted: Set<Int>

    /// Failures that say nothing about the target.
    private static let inconclusive: Set<ErrorKind> = [
        .http429, .rateLimited, .robots, .blocked, .proxy, .budget, .trap, .config, .internal, .cancelled,
        .parse, .hang, .poison, .tooLarge, .bomb,
    ]

    func verdict(on link: String) throws(StoreError) -> Verdict {
        var (url, visited) = (link, Set<String>())
        while visited.insert(url).inserted {
            let verdict: Verdict
            switch try result(of: url) {
            case .redirect(let target):
                url = target
                continue
            case .page(let anchors, let isComplete): verdict = .page(anchors: anchors, isComplete: isComplete)
            case .status(let status): verdict = self.verdict(status: status)
            case .failed(let kind, let message): verdict = Self.verdict(kind, message: message)
            case .unrenewed(let status):
                let reason: String = "status \(status) for a signed URL that may have expired"
                verdict = accepted.contains(status) ? .fine : .problem(isBroken: false, reason: reason)
            case nil: verdict = try verdictFromHistory(url)
            }
            guard url != link, case .problem(let isBroken, let reason) = verdict else { return verdict }
            return .problem(isBroken: isBroken, reason: "redirects to \(url): \(reason)")
        }
        return .problem(isBroken: true, reason: "redirect loop")
    }

    /// Whether a fragment names none of a page's anchors. Routes and text directives are never missing.
    /// Source: HTML Standard, "select the indicated part".
    static func isMissing(_ fragment: String, from anchors: Set<UInt64>) -> Bool {
        let name = fragment[..<(fragment.firstRange(of: ":~:")?.lowerBound ?? fragment.endIndex)]
        if name.isEmpty || name.lowercased() == "top" || name.hasPrefix("/") || name.hasPrefix("!") {
            return false
        }
        return !anchors.contains(LinkResult.hash(String(name)))
            && !anchors.contains(LinkResult.hash(PercentEncoding.decoded(name)))
    }

    private func result(of url: String) throws(StoreError) -> LinkResult? {
        guard let row = try index.value(LinkRecorder.results, Array(url.utf8)) else { return nil }
        do {
            return try LinkResult(row: unsafe row.span.bytes)
        } catch {
            throw .corrupt(path: index.path, reason: error.description)
        }
    }

    /// For a URL that no step has seen: one that was skipped, dead-lettered or read as a sitemap.
    private func verdictFromHistory(_ link: String) throws(StoreError) -> Verdict {
        guard let url = try? WebURL(link) else { return .problem(isBroken: true, reason: "not a valid URL") }
        guard let history = try run?.history(of: url, times: { _, _, _, _ in [] }).first else {
            return .problem(
                isBroken: false,
                reason: "not fetched because of robots.txt, nofollow, a private address, --exclude or a limit"
            )
        }
        switch (history.fate, history.fetches.last) {
        case (.filtered(.filter), _):
            return history.cause == SkipCause.action
                ? .problem(isBroken: false, reason: SkipCause.action) : .excluded
        case (.filtered(let reason), _): return .problem(isBroken: false, reason: reason.explanation)
        case (.queued, _): return .problem(isBroken: false, reason: "the crawl stopped before it")
        case (_, let fetch?) where fetch.status >= 400: return verdict(status: fetch.status)
        case (.dead(let kind), let fetch): return Self.verdict(kind, message: fetch?.message ?? "")
        case (.done, let fetch):
            return fetch?.error.map { Self.verdict($0, message: fetch?.message ?? "") } ?? .fine
        }
    }

    private func verdict(status: Int) -> Verdict {
        if accepted.contains(status) { return .fine }
        if Redirects.statuses.contains(status) {
            return .problem(isBroken: false, reason: "status \(status) without an http or https target")
        }
        return status < 400 ? .fine : .problem(isBroken: status != 429, reason: "status \(status)")
    }

    private static func verdict(_ kind: ErrorKind, message: String) -> Verdict {
        .problem(isBroken: !inconclusive.contains(kind), reason: "\(kind.rawValue): \(message)")
    }
}
