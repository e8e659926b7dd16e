import MocraFastPath

/// The outcome of a link check. Memory: the problems with their referring pages.
package struct LinkReport: Sendable {
    package struct Problem: Sendable {
        package let url: String
        /// `link`, `anchor`, or a kind of asset such as `image`.
        package let kind: String
        /// False if it could not be verified.
        package let isBroken: Bool
        package let reason: String
        package let referrers: [String]
    }

    /// Sorted by URL.
    package private(set) var problems: [Problem] = []
    /// Distinct URLs that pages refer to.
    package private(set) var urlCount = 0
    package private(set) var excludedCount = 0

    package var brokenCount: Int { problems.count(where: \.isBroken) }

    /// Reads what `LinkRecorder` wrote.
    ///
    /// - Parameter run: Explains URLs without a result. Nil for a crawl in memory.
    package static func read(_ index: SiteIndex, run: StoredRun?, accepting statuses: Set<Int>)
        async throws(OutputFailure) -> LinkReport
    {
        try await index.use { store throws(StoreError) in
            let judge = LinkJudge(index: store, run: run, accepted: statuses)
            var report = LinkReport()
            var target: Target?
            try store.scan(LinkRecorder.references, from: [], below: nil, reversed: false) {
                key, value throws(StoreError) in
                let key = Span<UInt8>(_bytes: key)
                let urlEnd: Int = key.position(of: 0)
                let fragmentEnd: Int = key.position(of: 0, from: urlEnd + 1)
                guard fragmentEnd < key.count, key.position(of: 0, from: fragmentEnd + 1) == key.count else {
                    throw .corrupt(path: store.path, reason: "an invalid link row")
                }
                let url = String(copying: key.extracting(first: urlEnd))
                if target?.url != url {
                    if let target { report.add(target) }
                    let kind = unsafe value.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
                    var verdict = try judge.verdict(on: url)
                    if case .page = verdict, kind != "link", kind != PageAsset.Kind.file.rawValue {
                        verdict = .problem(isBroken: true, reason: "the response is an HTML page")
                    }
                    target = Target(url: url, kind: kind, verdict: verdict)
                }
                target?.add(
                    referrer: key.extracting(droppingFirst: fragmentEnd + 1),
                    fragment: String(copying: key.extracting(urlEnd + 1..<fragmentEnd)))
                return true
            }
            if let target { report.add(target) }
            return report
        }
    }

    /// The references to one URL.
    private struct Target {
        let url: String
        let kind: String
        let verdict: LinkJudge.Verdict
        /// Only those with a problem, by fragment. The empty fragment stands for the URL itself.
        var referrers: [String: Set<String>] = [:]
        /// The rows of one fragment are adjacent, and share this result.
        var checked: (fragment: String, isMissing: Bool) = ("", false)

        mutating func add(referrer: Span<UInt8>, fragment: String) {
            switch verdict {
            case .fine, .excluded: break
            // An asset that turns out to be a page is fetched again from itself.
            case .problem:
                if case let page = String(copying: referrer), page != url {
                    referrers["", default: []].insert(page)
                }
            case .page(let anchors, _):
                if fragment != checked.fragment {
                    checked = (fragment, LinkJudge.isMissing(fragment, from: anchors))
                }
                if checked.isMissing { referrers[fragment, default: []].insert(String(copying: referrer)) }
            }
        }
    }

    private mutating func add(_ target: Target) {
        urlCount += 1
        if case .excluded = target.verdict { excludedCount += 1 }
        for (fragment, pages) in target.referrers.sorted(by: { $0.key < $1.key }) {
            switch target.verdict {
            case .fine, .excluded: break
            case .problem(let isBroken, let reason):
                problems.append(
                    Problem(
                        url: target.url, kind: target.kind, isBroken: isBroken, reason: reason,
                        referrers: pages.sorted()))
            case .page(_, let isComplete):
                let reason =
                    isComplete
                    ? "the page has no such anchor" : "not found, but the page has scripts or is truncated"
                problems.append(
                    Problem(
                        url: "\(target.url)#\(fragment)", kind: "anchor", isBroken: isComplete,
                        reason: reason,
                        referrers: pages.sorted()))
            }
        }
    }

    /// Lines for a person, the totals last, without a final line feed.
    package func text() -> String {
        var lines: [String] = []
        for problem in problems.filter({ !$0.isBroken }) + problems.filter(\.isBroken) {
            let state = problem.isBroken ? "broken" : "unverified"
            lines.append("\(state) \(problem.kind) \(problem.url): \(HumanText.printable(problem.reason))")
            lines += problem.referrers.map { "    on \($0)" }
        }
        lines.append(
            "links: \(HumanText.count(urlCount, "URL")), \(HumanText.count(brokenCount)) broken,"
                + " \(HumanText.count(problems.count - brokenCount)) unverified"
                + (excludedCount > 0 ? ", \(HumanText.count(excludedCount)) excluded" : ""))
        return lines.joined(separator: "\n")
    }
}

extension LinkReport: JSONRepresentable {
    package func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("urls", urlCount)
        writer.field("excluded", excludedCount)
        for (name, isBroken) in [("broken", true), ("unverified", false)] {
            writer.key(name)
            writer.beginArray()
            for problem in problems where problem.isBroken == isBroken {
                writer.beginObject()
                writer.field("url", problem.url)
                writer.field("kind", problem.kind)
                writer.field("reason", problem.reason)
                writer.field("referrers", problem.referrers)
                writer.endObject()
            }
            writer.endArray()
        }
        writer.endObject()
    }
}
