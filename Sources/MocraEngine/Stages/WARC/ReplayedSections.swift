import MocraFastPath

/// Finds the `NoindexSections` of an archived crawl in its responses, which come in the crawl's order.
struct ReplayedSections {
    /// Seeds are read on one thread, so a crawl of many sites keeps only the seeds themselves.
    private static let seedsMax: Int = 1_000

    private let module: CompiledModule
    private let applies: Bool
    private var seedCount: Int = 0
    /// Those that have `noindex`.
    private var seeds: Set<String> = []
    private var sections: Set<String> = []
    /// The root pages for which the crawl has asked, and the targets of their redirects.
    private var awaited: Set<String> = []

    init(_ module: CompiledModule, _ usage: UsageConfiguration) {
        self.module = module
        applies = module.frees(.keepsNoindexSections, under: usage)
    }

    /// Returns whether the page gets its row despite `noindex`. Call it for each response, also for no page.
    mutating func keepsNoindex(
        _ answer: ArchivedAnswers.Answer, _ robots: @autoclosure () -> PageRobotsPolicy,
        _ stored: () -> ArchivedResponse?
    ) -> Bool {
        // Another crawler's archive does not say which URLs its user has named.
        guard applies, answer.facts != nil || !awaited.isEmpty else { return false }
        let facts: ArchivedFacts = answer.facts ?? ArchivedFacts()
        let isSeed: Bool = facts.turn != nil && facts.parent == nil
        guard isSeed || !awaited.isEmpty || !sections.isEmpty,
            let url = answer.record.url.flatMap({ try? WebURL($0) })
        else { return isSeed }
        let isRoot: Bool = facts.turn == nil && awaited.remove(url.href) != nil
        if isSeed { seedCount += 1 }
        if isRoot || isSeed && facts.module == module.name && seedCount <= Self.seedsMax,
            case .read(_, let head, let body)? = stored()
        {
            var page = PendingRequest(request: Request(url), moduleIndex: 0, nodeIndex: 0)
            page.redirectChain = facts.redirectChain.compactMap { try? WebURL($0) }
            let response = Response(
                Download(head.sharing(body)), pending: page, depth: 0, fetchMs: 0, fetchedAt: .now(),
                robotsPolicy: robots())
            if isRoot { read(root: response) } else { read(seed: response) }
        }
        return isSeed || NoindexSections.all(around: url).contains(where: sections.contains)
    }

    private mutating func read(seed: borrowing Response) {
        guard seed.isSuccess, seed.onlyTarget == nil, NoindexSections.forbidsIndexing(seed) else { return }
        if let section = NoindexSections.freed(by: seed) { sections.insert(section) }
        if let root = try? WebURL("/", base: seed.url) { awaited.insert(root.href) }
        seeds.insert(seed.url.href)
    }

    private mutating func read(root: borrowing Response) {
        let target: WebURL? = root.onlyTarget
        if let target, !seeds.contains(target.href) {
            awaited.insert(target.href)
        } else if target != nil || NoindexSections.isFreed(byRoot: root) {
            sections.insert(NoindexSections.host(of: root.url))
        }
    }
}
