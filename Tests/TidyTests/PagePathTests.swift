import Testing

/// Features must not reach into the core's parts. The compiler keeps them out of the core.
@Suite struct PagePathTests {
    private static let root = FolderOrder.root
    /// Identifiers specific to URL lists. The engine's core may use them on a few lines.
    private static let listWords = [
        "isList", "listInput", "ListInput", "ListRetries", "ListSt", "PipedInputs", "unfetched",
    ]
    /// What a feature reaches only through `Attempt`, `FeatureContext` and `RunServices`.
    private static let coreNames: Set = [
        "CrawlLane", "assumeIsolated", "LaneFrontier", "LaneStore", "RunContext", "RunStorage",
        "RunCoordinator",
        "WorkGauge", "DurableRun", "StorePartitions", "FrontierStore", "PageCommit", "Transaction",
        "LaneParts", "LaneHelpers", "LaneQueue", "LaneControl",
    ]
    /// The lane itself, the run that owns it, and the types through which others call it.
    private static let laneUsers = [
        "Runtime/Lane/CrawlLane", "Runtime/Lane/LaneControl", "Runtime/Lane/LaneHelpers", "Run.swift",
        "RunWiring", "Runtime/Run/", "Runtime/Features/RunServices", "Runtime/Pipeline/StageServices",
        "Runtime/Pipeline/HostControl", "Runtime/Shards/ShardEndpoint", "Runtime/Steps/SeedAddition",
        "Runtime/External/ExternalRunServices",
    ]
    private static let listLinesMax = 5
    private static let leaseEnds = ["putBack", "finish", "bury", "refuse", "retry"].map { "frontier.\($0)(" }

    private static func faults(_ source: SourceText) -> [Violation] {
        let path = source.path.dropFirst(root.count).trimmingPrefix("Core/")
        return source.violations("page path", in: source.code) { line in
            if source.name != "LeaseSettler.swift", leaseEnds.contains(where: line.contains) {
                return "only LeaseSettler.settle ends a lease"
            }
            if path.hasPrefix("Stages/"),
                let name = line.identifiers.map(\.name).first(where: coreNames.contains)
            {
                return "a feature uses its Attempt, FeatureContext and RunServices, and not \(name)"
            }
            let names = line.identifiers.map(\.name)
            let keepsParts = names.contains("LaneParts") && (names.contains("let") || names.contains("var"))
            if !laneUsers.contains(where: path.hasPrefix),
                keepsParts || names.contains("CrawlLane") || names.contains("LaneHelpers")
            {
                return "a helper takes the parts that it needs, and not the lane"
            }
            return nil
        }
    }

    private static func listLines(_ source: SourceText) -> [Violation] {
        let parts = source.path.dropFirst(root.count).trimmingPrefix("Core/").split(separator: "/")
        guard ["Runtime", "Frontier"].contains(parts[0]) || parts[0] == "RunState" && parts.count == 2 else {
            return []
        }
        return source.violations("lists", in: source.code) { line in
            listWords.contains(where: line.contains) ? "lists belong in Stages/Lists" : nil
        }
    }

    @Test("the engine's core source files mention the URL-list feature on only a few lines")
    func listsStayOutOfTheCore() throws {
        let lines = try Repository.paths().filter { $0.hasPrefix(Self.root) }.flatMap {
            Self.listLines(SourceText(path: $0, text: try Repository.text($0)))
        }
        #expect(lines.count <= Self.listLinesMax, "\(lines)")
        let planted = SourceText(path: Self.root + "Runtime/Lane/New.swift", text: "if module.isList {}\n")
        #expect(Self.listLines(planted).count == 1)
    }

    @Test("features and helpers take only the parts of the core that are meant for them")
    func partsStayApart() throws {
        let paths = try Repository.paths().filter { $0.hasPrefix(Self.root) }
        for path in paths {
            for fault in Self.faults(SourceText(path: path, text: try Repository.text(path))) {
                Issue.record("\(fault)")
            }
        }
    }

    @Test(
        "the source lint reports code that couples the crawl core and an optional feature",
        arguments: [
            ("Runtime/Robots/New.swift", "lane.frontier.putBack(id)"),
            ("Runtime/Robots/New.swift", "func run(on lane: isolated CrawlLane) {}"),
            ("Runtime/Robots/New.swift", "var parts: LaneParts"),
            ("Runtime/Robots/New.swift", "private let lane: CrawlLane"),
            ("Stages/New/New.swift", "func run(on lane: isolated CrawlLane) {}"),
            ("Stages/New/New.swift", "init(_ context: RunContext) {}"),
            ("Stages/New/New.swift", "func write(to frontier: FrontierStore) {}"),
        ])
    func aPlantedFaultIsFound(path: String, line: String) {
        #expect(Self.faults(SourceText(path: Self.root + path, text: line + "\n")).count == 1)
    }
}
