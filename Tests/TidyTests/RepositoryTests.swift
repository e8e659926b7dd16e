// Runs every check on every file of the repository. PlantedFaultTests tests the checks themselves.
import Testing

@Suite struct RepositoryTests {
    @Test("the source lint's list of files includes manifests, sources and tests")
    func findsItsOwnFiles() throws {
        let paths = try Repository.paths()
        #expect(paths.contains("Package.swift"))
        #expect(paths.contains("Makefile"))
        #expect(paths.contains("Tests/TidyTests/RepositoryTests.swift"))
        #expect(paths.contains("Sources/CMocraIO/include/mocra_error.h"))
    }

    @Test("the architecture names every target, under the headings of the manifest")
    func architectureIsComplete() throws {
        let (page, manifest) = (
            try Repository.text("docs/ARCHITECTURE.md"), try Repository.text("Package.swift")
        )
        let targets = Set(
            try Repository.paths().filter { $0.hasPrefix("Sources/") }.flatMap { path in
                let parts = path.split(separator: "/")
                return manifest.contains("\"Sources/\(parts[1])\":") ? parts[1...2] : parts[1...1]
            })
        #expect(targets.filter { !page.contains("`\($0)`") } == [])
        let headings = page.split(separator: "\n").filter { $0.hasPrefix("| **") }.map {
            $0.split(separator: "*")[1]
        }
        #expect(!headings.isEmpty && headings.allSatisfy { manifest.contains("// MARK: \($0)\n") })
    }

    @Test("no folder of the engine's sources refers to a type from a higher layer")
    func engineFoldersDependDownwards() throws {
        let paths = try Repository.paths().filter { $0.hasPrefix(FolderOrder.root) }
        for violation in FolderOrder.check(
            try paths.map { SourceText(path: $0, text: try Repository.text($0)) })
        {
            Issue.record("\(violation)")
        }
    }

    @Test func theSourceLintReportsAReferenceToATypeInAHigherLayer() {
        let low = SourceText(
            path: FolderOrder.root + "Core/Frontier/Low.swift", text: "struct Low { let high: High }\n")
        let high = SourceText(
            path: FolderOrder.root + "Core/Runtime/High.swift", text: "struct High { let low: Low }\n")
        #expect(FolderOrder.check([low, high], exceptions: []).map(\.path) == [low.path])
        #expect(FolderOrder.check([low, high], exceptions: ["Low: High"]).isEmpty)
        #expect(FolderOrder.check([high], exceptions: ["Low: High"]).count == 1)
    }

    @Test("every file in the repository passes the source lint")
    func isTidy() throws {
        var violations: [Violation] = []
        for path in try Repository.paths() {
            violations += Tidy.check(path: path, text: try Repository.text(path))
        }
        for violation in violations {
            Issue.record("\(violation)")
        }
    }
}
