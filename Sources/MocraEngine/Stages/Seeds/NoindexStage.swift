import MocraFastPath
import Synchronization

/// Gives items despite `noindex` to what the user has named: seeds, inputs and `NoindexSections`.
final class NoindexStage: Feature, ResponseStage {
    /// Set once any section has its own mark.
    private static let anyMark: String = "noindex"
    private static let hopsMax: Int = 4
    private static let rootBytesMax: Int = 1 << 20

    private let context: FeatureContext
    /// By module.
    private let applies: [Bool]
    private let hasSections: Atomic<Bool>
    /// The hosts whose root page was requested, and whether that is still in flight.
    private let checks: Mutex<RecentTable<Bool>> = Mutex(RecentTable(generationMax: 4_096))

    init?(_ context: FeatureContext) {
        applies = context.modules.map {
            $0.frees(.keepsNoindexSeeds, under: context.plan.configuration.usage)
        }
        guard applies.contains(true) else { return nil }
        self.context = context
        hasSections = Atomic(context.marks.contains(Self.anyMark))
    }

    func addStages(to pipeline: Pipeline) { pipeline.document.append(self) }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard applies[attempt.module], attempt.decision == .parse else { return .next }
        guard attempt.page.isStart else {
            guard hasSections.load(ordering: .relaxed) else { return .next }
            if isBeingChecked(attempt.url) { return .wait }
            attempt.notes[flag: .keepsNoindex] = isFreed(attempt.url)
            return .next
        }
        attempt.notes[flag: .keepsNoindex] = true
        let module = context.modules[attempt.module]
        guard module.has(.keepsNoindexSections), !module.isOpenCrawl, attempt.page.nodeIndex == 0,
            attempt.next == nil, NoindexSections.forbidsIndexing(response)
        else { return .next }
        attempt.notes[flag: .isNoindexSeed] = true
        guard context.limits.frontier.maxDepth != 0,
            response.isHTML || SiteSitemap.listFormat(of: response) != nil
        else { return .next }
        if let section = NoindexSections.freed(by: response) { remember(section) }
        hasSections.store(true, ordering: .relaxed)
        return context.marks.contains(NoindexSections.host(of: attempt.url)) ? .next : .wait
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        // The receive buffers are too few to hold during the host's delay.
        response = Response(response.download.owned(), pending: attempt.page, replacing: response)
        let host: String = NoindexSections.host(of: attempt.url)
        let key: UInt64 = host[...].stableHash
        if attempt.page.isStart, claimCheck(key) {
            if await rootForbidsIndexing(attempt) { remember(host) }
            checks.withLock { $0.update(key, default: false) { $0 = false } }
        }
        while isBeingChecked(attempt.url), !attempt.services.isClosing {
            // Only a closing lane cancels the sleep.
            try? await Task.sleep(for: .milliseconds(20))
        }
        if !context.marks.contains(host), await attempt.services.dismissesWaitingPages() { return .putBack() }
        attempt.notes[flag: .keepsNoindex] = attempt.page.isStart || isFreed(attempt.url)
        return nil
    }

    private func rootForbidsIndexing(_ attempt: Attempt) async -> Bool {
        guard var url = try? WebURL("/", base: attempt.url) else { return false }
        for _ in 0..<Self.hopsMax {
            guard url != attempt.url else { return true }
            guard url.host == attempt.url.host, !context.excludes(url) else { return false }
            let page = PendingRequest(request: Request(url), moduleIndex: attempt.module, nodeIndex: 0)
            guard
                let root = await attempt.probe(
                    page, bytesMax: Self.rootBytesMax, context.politeness.pageRobots[attempt.module])
            else { return false }
            guard let target = root.onlyTarget else { return NoindexSections.isFreed(byRoot: root) }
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
        let key: UInt64 = NoindexSections.host(of: url)[...].stableHash
        return checks.withLock { $0[key] == true }
    }

    private func isFreed(_ url: WebURL) -> Bool {
        NoindexSections.all(around: url).contains { context.marks.contains($0) }
    }

    private func remember(_ section: String) {
        context.marks.insert(Self.anyMark)
        context.marks.insert(section)
    }
}

extension Note<Bool> {
    /// Whether the page is a seed that has `noindex`.
    static let isNoindexSeed: Note = Note()
}
