import TestSupport
import Testing

/// `scripts/test REGEX` builds the targets that scripts/select-tests names. It must never miss one.
@Suite struct TestSelectionTests {
    private func targets(_ filter: String) async throws -> [Substring] {
        let result = try await run(TestData.packageRoot + "/scripts/select-tests", [filter])
        return result.standardOutput.split(whereSeparator: \.isWhitespace)
    }

    @Test(arguments: [
        ("MocraFastPathTests.URL", ["MocraFastPathTests"]), ("XPathTests", ["MocraExtractionTests"]),
        (#"^(Tidy|MocraRaft)Tests\."#, ["MocraRaftTests", "TidyTests"]),
        ("findsItsOwnFiles|URLIDNATests", ["MocraFastPathTests", "TidyTests"]),
        ("ClusterConfigurationTests/`credentials come from files", ["MocraConfigurationTests"]),
    ])
    func aTestFilterSelectsOnlyTheTargetsThatItNames(filter: String, expected: [Substring]) async throws {
        #expect(try await targets(filter) == expected)
    }

    @Test(arguments: [#"XPathTests|Tests\.swift:12"#, "XPathTests/("])
    func anUnrecognizedTestFilterSelectsAllTestTargets(filter: String) async throws {
        #expect(try await targets(filter).contains("MocraNodeTests"))
    }
}
