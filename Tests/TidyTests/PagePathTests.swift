import Testing

/// The page's path knows no feature, and no feature knows the lane. `FolderOrder` covers the features' types.
@Suite struct PagePathTests {
    private static let root = FolderOrder.root
    private static let core = [
        "Runtime/Pipeline/PageProcessor", "Runtime/Pipeline/PageFetcher", "Runtime/Pipeline/ResponsePolicy",
        "Runtime/Pipeline/FailureHandler", "Runtime/Pipeline/StepCall", "Runtime/Lane/CrawlLane",
        "Runtime/Commit/CommitPath", "Runtime/Commit/InMemoryCommitPath",
        "Runtime/Commit/PersistentCommitPath",
        "Runtime/Commit/PageCommit",
    ]
    private static let featureWords = [
        "login", "loggedout", "signin", "auth", "search", "form", "render", "browser", "recrawl", "history",
        "validator",
        "file", "saving", "pdf", "linkcheck", "warc", "archive", "trap",
    ]
    private static let leaseEnds = ["putBack", "finish", "bury", "refuse", "retry"].map { "frontier.\($0)(" }

    private static func faults(_ source: SourceText) -> [Violation] {
        let path = source.path.dropFirst(root.count)
        return source.violations("page path", in: source.code) { line in
            if core.contains(where: path.hasPrefix),
                let word = featureWords.first(
                    where: line.replacing("forMs", with: "").lowercased().replacing("fileprivate", with: "")
                        .replacing("perform", with: "")
                        .contains)
            {
                return "\"\(word)\" belongs in a stage"
            }
            if source.name != "CrawlLane+Settlement.swift", leaseEnds.contains(where: line.contains) {
                return "only CrawlLane.settle ends a lease"
            }
            if path.hasPrefix("Stages/"),
                line.contains("isolated CrawlLane") || line.contains("assumeIsolated")
            {
                return "a stage uses its Attempt, and not the lane"
            }
            return nil
        }
    }

    @Test func featuresStayOutOfThePagePath() throws {
        let paths = try Repository.paths().filter { $0.hasPrefix(Self.root) }
        for file in Self.core { #expect(paths.contains(Self.root + file + ".swift")) }
        for path in paths {
            for fault in Self.faults(SourceText(path: path, text: try Repository.text(path))) {
                Issue.record("\(fault)")
            }
        }
    }

    @Test(arguments: [
        ("Runtime/Lane/CrawlLane+New.swift", "if record.isRendered {}"),
        ("Runtime/Robots/New.swift", "lane.frontier.putBack(id)"),
        ("Stages/New/New.swift", "func run(on lane: isolated CrawlLane) {}"),
    ])
    func aPlantedFaultIsFound(path: String, line: String) {
        #expect(Self.faults(SourceText(path: Self.root + path, text: line + "\n")).count == 1)
    }
}
