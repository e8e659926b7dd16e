import MocraFastPath

/// The few requests that show why several URLs give one page.
struct SamePageProbes {
    typealias Group = SamePageMachine.Group
    typealias Answer = SamePageMachine.Evidence.Answer
    typealias Figures = PageLikeness.Figures

    static let bodyBytesMax: Int = 512 << 10
    /// Where the common frameworks put what their scripts build.
    private static let mountPoints = HTMLSelector(
        literal: "main, [role=main], #root, #app, #__next, #__nuxt, app-root")

    let attempt: Attempt
    let context: FeatureContext
    private(set) var requestCount: Int = 0

    init(_ attempt: Attempt, _ context: FeatureContext) {
        self.attempt = attempt
        self.context = context
    }

    /// Gives the group its finding, which stays `untested` if the site has not answered.
    ///
    /// - Parameters:
    ///   - known: A page of the host that had other content.
    ///   - reporting: The kinds of impossible URL that are known to get an error status.
    mutating func run(
        _ group: inout Group, _ likeness: PageLikeness, known: PendingRequest?, reporting: inout [UInt64]
    ) async {
        var figures: Figures = .absent
        if likeness.relation(to: group.likeness) == .apartFromNumbers, !group.ignoresNumbers {
            guard let found = await findFigures(group, likeness) else { return }
            (figures, group.ignoresNumbers) = (found, found != .long)
            guard group.ignoresNumbers else {
                group.likeness.isNotice = false
                group.finding = .real
                return
            }
        }
        let folder: Substring = Self.folder(of: attempt.url)
        let kind: UInt64 = (folder + Self.ending(of: attempt.url)).stableHash
        var evidence = SamePageMachine.Evidence(impossibleURL: reporting.contains(kind) ? .missing : nil)
        if evidence.impossibleURL == nil, let response = await fetchImpossible(in: folder) {
            evidence.impossibleURL = answer(response, group)
            if evidence.impossibleURL == .missing { reporting = reporting.suffix(7) + [kind] }
            let canonical: WebURL? = response.links(rel: "canonical").first?.url
            group.owners = [String(folder)] + (canonical.map { [String($0.requestTarget)] } ?? [])
        }
        // A site that reports missing URLs, and sends its whole layout, is neither down nor refusing us.
        if evidence.impossibleURL != .missing || group.likeness.isNotice {
            evidence.knownPage = await askAgain(known, group)
        }
        group.finding = evidence.finding
        if figures == .short { await weighShortFigures(&group, likeness) }
        guard group.finding == .missing, folder != "/", context.modules[attempt.module].changes != nil else {
            return
        }
        // A removal needs more: one section may be closed, or ignore the last part of its URLs.
        guard let response = await fetchImpossible(in: "/"), answer(response, group) == .same else {
            group.finding = .throughoutFolder
            return
        }
    }

    /// Corrects the finding for pages that also differ in a short number, which a second request repeated.
    private mutating func weighShortFigures(_ group: inout Group, _ likeness: PageLikeness) async {
        switch group.finding {
        case .untested: group.ignoresNumbers = false
        case .real: group.likeness.isNotice = false
        case .missing, .everywhere:
            // It may be the number of one of a few servers.
            for _ in 0..<2 {
                if await findFigures(group, likeness) == .absent { return }
            }
            group.finding = .real
        case .standIn, .gate, .throughoutFolder: break
        }
    }

    /// Fetches a page again: the earlier one if it is known, because a clock on it has then moved on too.
    private mutating func findFigures(_ group: Group, _ likeness: PageLikeness) async -> Figures? {
        let earlier: PendingRequest? = group.members.first(where: \.isCompared)?.ended.page
        guard let again = await fetch(earlier ?? attempt.entry.payload), again.isSuccess else { return nil }
        let (own, other) = earlier == nil ? (likeness, group.likeness) : (group.likeness, likeness)
        return own.figures(unlike: other, again: PageLikeness(again))
    }

    /// What a page that had other content gives now. Without a known one, the candidate's parent or the root
    /// page serves. Nil if no such page is found.
    mutating func askAgain(_ known: PendingRequest?, _ group: Group) async -> Answer? {
        let parent: WebURL? = attempt.page.parent.flatMap { $0.origin == attempt.url.origin ? $0 : nil }
        guard let page = known ?? page(at: parent.map { String($0.requestTarget) } ?? "/"),
            let response = await fetch(page)
        else { return known == nil ? nil : .unanswered }
        let answer: Answer = answer(response, group)
        guard known == nil, answer != .content else { return answer }
        // The parent had other content, unless this very page has the link that it had.
        let path: Substring = (attempt.page.redirectChain.first ?? attempt.url).path
        let isLinked: Bool = response.scan.links.contains { $0.url.path == path }
        return answer == .same && parent != nil && !isLinked ? .same : nil
    }

    /// Whether the form at the end of a redirect is also shown for a path that cannot exist.
    mutating func findsGate(_ likeness: PageLikeness) async -> Bool {
        guard let source = attempt.page.redirectChain.first else { return false }
        let (real, impossible) = (String(source.path), String(Self.folder(of: source)) + impossibleName)
        let target: String = String(attempt.url.requestTarget).replacing(real, with: impossible)
            .replacing(real.replacing("/", with: "%2F"), with: impossible.replacing("/", with: "%2F"))
        guard target != attempt.url.requestTarget, var page = page(at: target),
            let other = try? WebURL(impossible, base: source)
        else { return false }
        page.redirectChain = [other]
        guard let response = await fetch(page) else { return false }
        return response.isSuccess && PageLikeness(response).relation(to: likeness) == .same
    }

    /// Whether a page is a short form that carries the path which has redirected to it.
    static func mayBeGate(_ response: borrowing Response) -> Bool {
        guard let source = response.redirectChain.first, source.path != "/",
            !response.url.path.hasPrefix(source.path), !source.path.hasPrefix(response.url.path + "/"),
            response.bodyBytes <= PageForward.bodyBytesMax, response.contains(ignoringCase: "<form"),
            PageLikeness(response).isNotice
        else { return false }
        return response.url.path.contains(source.path) || GateURL.leadsBack(response.url, to: source)
            || response.document.css("form input[value]").contains {
                $0["value"]?.contains(source.path) == true
            }
    }

    /// Whether scripts would fill the page, so that its URLs may well have different content.
    static func isShell(_ response: borrowing Response) -> Bool {
        guard response.rendering == nil, response.contains(ignoringCase: "<script") else { return false }
        let stub: StubPage? = StubPage(response)
        if let stub, stub.isBlank || stub.mentionsJavaScript { return true }
        func isEmpty(_ element: HTMLNode) -> Bool {
            element.css("img, iframe").isEmpty && element.text.count <= "Loading...".count
        }
        // Full pages have such elements too, for their dialogs.
        return response.document.css(mountPoints).contains(where: isEmpty)
            || stub != nil && response.document.css("div[id]").contains(where: isEmpty)
    }

    /// It is the same for each request of a run to a host, and says who has asked.
    private var impossibleName: String {
        "mocra-missing-\(String(attempt.url.hostHash ^ context.run.low, radix: 36))"
    }

    private static func folder(of url: WebURL) -> Substring {
        let path: Substring = url.path
        return path.dropLast().lastIndex(of: "/").map { path[...$0] } ?? "/"
    }

    /// The final slash or the extension, without which a URL may not reach the same application.
    private static func ending(of url: WebURL) -> Substring {
        let name: Substring = url.path.dropFirst(folder(of: url).count)
        return name.hasSuffix("/") ? "/" : name.lastIndex(of: ".").map { name[$0...] } ?? ""
    }

    private mutating func fetchImpossible(in folder: Substring) async -> Response? {
        guard let page = page(at: String(folder) + impossibleName + Self.ending(of: attempt.url)) else {
            return nil
        }
        return await fetch(page)
    }

    private mutating func fetch(_ page: PendingRequest) async -> Response? {
        requestCount += 1
        return await attempt.probe(page, bytesMax: Self.bodyBytesMax)
    }

    private func page(at target: String) -> PendingRequest? {
        guard let url = try? WebURL(attempt.url.origin + target), !context.excludes(url) else { return nil }
        var request = Request(url)
        request.headers = attempt.entry.payload.request.headers
        request.session = attempt.entry.payload.request.session
        return PendingRequest(
            request: request, moduleIndex: attempt.module, nodeIndex: attempt.page.nodeIndex,
            parent: attempt.page.parent)
    }

    private func answer(_ response: borrowing Response, _ group: Group) -> Answer {
        switch ResponseReading(response, .followsForwards) {
        case .content: break
        case .missing: return .missing
        case .unsuccessful where response.status == 429 || response.status >= 500: return .unanswered
        case .forward, .standIn, .withheld, .unsuccessful: return .other
        }
        let relation: PageLikeness.Relation = PageLikeness(response).relation(to: group.likeness)
        return relation == .same || relation == .apartFromNumbers && group.ignoresNumbers ? .same : .content
    }
}
