import Foundation
import TestSupport
import Testing

@Suite("mocra-bench overhead", .sharesMachine, .timeLimit(.minutes(5)))
struct OverheadBenchTests {
    @Test("the overhead benchmark reports idle_share and refusal_ratio")
    func reportsBothFigures() async throws {
        let program = (try Mocra.binary() as NSString).deletingLastPathComponent + "/mocra-bench"
        let result = try await TestSupport.run(program, ["overhead", "--json"], withinMs: 240_000)
        expectEnded(result, ExitCode.done)
        let figures = try JSONDecoder().decode([String: Double].self, from: Data(result.standardOutput.utf8))
        #expect(figures.keys.sorted() == ["idle_share", "refusal_ratio"])
    }
}
