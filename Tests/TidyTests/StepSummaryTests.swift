import Foundation
import TestSupport
import Testing

/// The step runner of scripts/lib.sh decides whether CI passes.
@Suite struct StepSummaryTests {
    /// Runs `body` as a step of a script that is itself a step, and returns the outer summary.
    private func nested(_ body: String, by runner: String) async throws -> (passed: Bool, summary: String) {
        let inner = #". "$0"; body() { \#(body); }; \#(runner) inner body; step later true; step_summary"#
        let outer = #". "$0"; step outer bash -c "$1" "$0"; step last true; step_summary"#
        let result = try await run(
            "/bin/bash", ["-c", outer, TestData.packageRoot + "/scripts/lib.sh", inner],
            environment: ["MOCRA_TEST_SKIPS": nil])
        return (result.ending == .exited(0), result.standardOutput.components(separatedBy: "== summary")[2])
    }

    @Test(
        "a failure in a nested step of a test script fails the whole script",
        arguments: ["false; true", "false | cat", "fail planted"], ["step", "start_step"])
    func aNestedFailureFailsTheRun(body: String, runner: String) async throws {
        let (passed, summary) = try await nested(body, by: runner)
        #expect(!passed && summary.contains(/FAILED +\d+ s  outer\nok +\d+ s  last/), "\(summary)")
    }

    @Test(
        "a test script's summary names a skipped nested step and its reason",
        arguments: ["step", "start_step"])
    func aNestedSkipIsNamedWithItsReason(runner: String) async throws {
        let (passed, summary) = try await nested("skip 'suite: no data'", by: runner)
        #expect(passed && summary.contains("outer (1 skipped)"))
        #expect(summary.contains("skipped  outer: inner: suite: no data"))
    }

    @Test("a test script fails if one of its background steps is killed")
    func aKilledBackgroundStepFailsTheRun() async throws {
        let killParent = #"read -r _ _ _ parent _ </proc/$BASHPID/stat; kill -9 "$parent""#
        let (passed, _) = try await nested(killParent, by: "start_step")
        #expect(!passed)
    }

    @Test("a test script's background step waits for a free job slot")
    func aBackgroundStepWaitsForAFreeSlot() async throws {
        let script = #". "$0"; start_step first true; start_step second true; say started; step_summary"#
        let result = try await run(
            "/bin/bash", ["-c", script, TestData.packageRoot + "/scripts/lib.sh"],
            environment: ["MOCRA_TEST_JOBS": "1"])
        #expect(result.standardOutput.contains(/first: ok, \d+ s\nstarted\n\n== second/))
    }
}
