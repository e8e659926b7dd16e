import Foundation
import TestSupport
import Testing

/// The step runner of scripts/lib.sh decides whether CI passes.
@Suite struct StepSummaryTests {
    /// Runs `body` as a step of a script that is itself a step, and returns the outer summary.
    private func nested(_ body: String) async throws -> (passed: Bool, summary: String) {
        let inner = #". "$0"; body() { \#(body); }; step inner body; step later true; step_summary"#
        let outer = #". "$0"; step outer bash -c "$1" "$0"; step last true; step_summary"#
        let result = try await run(
            "/bin/bash", ["-c", outer, TestData.packageRoot + "/scripts/lib.sh", inner],
            environment: ["MOCRA_TEST_SKIPS": nil])
        return (result.ending == .exited(0), result.standardOutput.components(separatedBy: "== summary")[2])
    }

    @Test(arguments: ["false; true", "false | cat", "fail planted"])
    func aNestedFailureFailsTheRun(body: String) async throws {
        let (passed, summary) = try await nested(body)
        #expect(!passed && summary.contains(/FAILED +\d+ s  outer\nok +\d+ s  last/), "\(summary)")
    }

    @Test func aNestedSkipIsNamedWithItsReason() async throws {
        let (passed, summary) = try await nested("skip 'suite: no data'")
        #expect(passed && summary.contains("outer (1 skipped)"))
        #expect(summary.contains("skipped  outer: inner: suite: no data"))
    }
}
