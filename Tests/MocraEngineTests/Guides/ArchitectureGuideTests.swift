// Compiles the stage of docs/ARCHITECTURE.md. It imports the core as a feature does, without its internals.
import Foundation
import MocraCore
import MocraFastPath
import TestSupport
import Testing

extension Note<Bool> {
    static let isDraft: Note = Note()
}

final class DraftStage: Feature, ResponseStage, VerdictStage {
    /// Nil turns the feature off for this run, and it then costs nothing.
    init?(_ context: FeatureContext) {
        guard context.plan.configuration.politeness.robots == .obey else { return nil }
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.document.append(self)
        pipeline.verdict.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        attempt.notes[flag: .isDraft] = response.header("x-draft") != nil
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict, attempt.notes[flag: .isDraft] else { return verdict }
        let key: [UInt8] = Array("draft/\(attempt.url.href)".utf8)
        attempt.changes.append { batch, _ in batch.put(.meta, key, []) }
        attempt.gaps.add(
            CrawlWarning(
                code: "drafts", example: attempt.url.href, cause: "some pages are drafts",
                remedy: "crawl them again later"))
        return verdict
    }
}

@Suite struct ArchitectureGuideTests {
    @Test("the architecture's stage is the one that this file compiles")
    func stage() throws {
        let page = try readText(TestData.packageRoot + "/docs/ARCHITECTURE.md")
        let block = page.components(separatedBy: "```swift\n")[1].components(separatedBy: "```")[0]
        let code = try #require(block.components(separatedBy: "import MocraFastPath\n").last)
        #expect(code.contains("final class DraftStage"))
        #expect(try readText(#filePath).contains(code))
    }
}
