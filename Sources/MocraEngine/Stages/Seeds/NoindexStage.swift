import MocraFastPath
import Synchronization

/// Gives items despite `noindex` to what the user has named: seeds, inputs, and the pages of a host whose
/// seed and root page both have that directive, as a preview's do. Under a purpose, the directive holds.
final class NoindexStage: Feature, ResponseStage {
    /// Set once any host has its own mark.
    private static let anyMark: String = "noindex"
    private static let hopsMax: Int = 4
    private static let rootBytesMax: Int = 1 << 20

    private let context: FeatureContext
    /// By module.
    private let applies: [Bool]
    private let hasHosts: Atomic<Bool>
    /// The marks of the hosts whose root page was requested, and whether that is still in flight.
    private let checks: Mutex<RecentTable<Bool>> = Mutex(RecentTable(generationMax: 4_096))

    init?(_ context: FeatureContext) {
        let usage = context.plan.configuration.usage
        applies = context.modules.map {
            ($0.isSiteCrawl || $0.isList) && !$0.keepsNoindex && $0.purposes(under: usage).isEmpty
        }
        guard applies.contains(true) else { return nil }
        self.context = context
        hasHosts = Atomic(context.marks.contains(Self.anyMark))
    }

    func addStages(to pipeline: Pipeline) { pipeline.document.append(self) }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard applies[attempt.module], attempt.decision == .parse else { return .next }
        guard attempt.page.isStart else {
            guard hasHosts.load(ordering: .relaxed) else { return .next }
            if isBeingChecked(attempt.url) { return .wait }
            attempt.notes[flag: .keepsNoindex] = context.marks.contains(Self.mark(of: attempt.url))
            return .next
        }
        attempt.notes[flag: .keepsNoindex] = true
        let module = context.modules[attempt.module]
        guard module.isSiteCrawl, !module.isOpenCrawl, attempt.page.nodeIndex == 0, attempt.next == nil,
            Self.forbidsIndexing(response)
        else { return .next }
        attempt.notes[flag: .isNoindexSeed] = true
        if ([attempt.url] + response.redirectChain).contains(where: { Self.isRoot($0, of: attempt.url) }) {
            remember(attempt.url)
            return .next
        }
        guard context.limits.frontier.maxDepth != 0,
            response.isHTML || SiteSitemap.listFormat(of: response) != nil,
            !context.marks.contains(Self.mark(of: attempt.url))
        else { return .next }
        hasHosts.store(true, ordering: .relaxed)
        return .wait
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        // The receive buffers are too few to hold during the host's delay.
        response = Response(response.download.owned(), pending: attempt.page, replacing: response)
        let key = Self.mark(of: attempt.url)[...].stableHash
        if attempt.page.isStart, claimCheck(key) {
            if await rootForbidsIndexing(attempt) { remember(attempt.url) }
            checks.withLock { $0.update(key, default: false) { $0 = false } }
        }
        while isBeingChecked(attempt.url), !attempt.services.isClosing {
            // Only a closing lane cancels the sleep.
            try? await Task.sleep(for: .milliseconds(20))
        }
        let isKept = context.marks.contains(Self.mark(of: attempt.url))
        if !isKept, await attempt.services.dismissesWaitingPages() { return .putBack() }
        attempt.notes[flag: .keepsNoindex] = attempt.page.isStart || isKept
        return nil
    }

    private func rootForbidsIndexing(_ attempt: Attempt) async -> Bool {
        guard var url = try? WebURL("/", base: attempt.url) else { return false }
        for _ in 0..<Self.hopsMax {
            guard url != attempt.url else { return true }
            // An include pattern chooses the pages to crawl, and the root is none of them.
            let href = url.href
            guard url.host == attempt.url.host,
                context.urlRules.links.filter.current?.match(href.utf8.span, onlyExcludes: true).exclude
                    == nil
            else { return false }
            let page = PendingRequest(request: Request(url), moduleIndex: attempt.module, nodeIndex: 0)
            var request = attempt.services.request(for: page)
            request.bodyBytesMax = Self.rootBytesMax
            guard
                let answer = try? await attempt.services.fetch(
                    Subrequest(request, for: page.request, of: attempt.module, .navigation))
            else { return false }
            let root = Response(
                Download(answer), pending: page, depth: 0, fetchMs: 0, fetchedAt: .now(),
                robotsPolicy: context.politeness.pageRobots[attempt.module])
            guard let target = root.redirectTarget ?? PageForward.target(ofStub: root) else {
                // Many public sites have the `meta` element on their error pages.
                return (root.isSuccess || root.header("x-robots-tag") != nil) && Self.forbidsIndexing(root)
            }
            url = target
        }
        return false
    }

    private func claimCheck(_ key: UInt64) -> Bool {
        checks.withLock { checks in
            guard checks[key] == nil else { return false }
            return checks.update(key, default: true) { $0 }
        }
    }

    private func isBeingChecked(_ url: WebURL) -> Bool {
        let key = Self.mark(of: url)[...].stableHash
        return checks.withLock { $0[key] == true }
    }

    private func remember(_ url: WebURL) {
        context.marks.insert(Self.anyMark)
        context.marks.insert(Self.mark(of: url))
        hasHosts.store(true, ordering: .relaxed)
    }

    /// A large page is scanned on the loop only if it has the word.
    private static func forbidsIndexing(_ response: borrowing Response) -> Bool {
        let mayHave =
            response.bodyBytes < ParserPool.bodyBytesMin || response.header("x-robots-tag") != nil
            || response.withBody { body in
                unsafe body.withUnsafeBytes {
                    unsafe Span<UInt8>(_unsafeBytes: $0).extracting(first: ParserPool.bodyBytesMin)
                        .contains(ignoringCase: "noindex")
                }
            }
        return mayHave && response.robots.forbidsIndexing(at: response.fetchedAt)
    }

    private static func isRoot(_ url: WebURL, of page: WebURL) -> Bool {
        url.requestTarget == "/" && mark(of: url) == mark(of: page)
    }

    private static func mark(of url: WebURL) -> String {
        "noindex \(url.host.dropFirst(url.host.hasPrefix("www.") ? 4 : 0))"
    }
}

extension Note<Bool> {
    /// Whether the page is a seed that has `noindex`.
    static let isNoindexSeed: Note = Note()
}
