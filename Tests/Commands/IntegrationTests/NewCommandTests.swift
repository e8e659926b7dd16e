import Foundation
import TestSupport
import Testing

@Suite("mocra new", .sharesMachine)
struct NewCommandTests {
    private func new(_ arguments: [String], in directory: TemporaryDirectory) async throws -> ProcessResult {
        try await run("/usr/bin/env", ["-C", directory.path, Mocra.binary(), "new", "titles"] + arguments)
    }

    static let dependencies: [([String], String, String)] = [
        (["https://git.test/a/mocra.git"], #"url: "https://git.test/a/mocra.git", branch: "main""#, "mocra"),
        (
            ["git@git.test:fork.git", "--from", "0.1.0"], #"url: "git@git.test:fork.git", from: "0.1.0""#,
            "fork"
        ),
        (["file:///tmp/copy/", "--branch", "next"], #"url: "file:///tmp/copy/", branch: "next""#, "copy"),
        ([#"../a"\(b)"#], #"name: "mocra", path: "../a\"\\(b)""#, "mocra"),
    ]

    @Test("mocra new --mocra writes the given dependency into Package.swift", arguments: dependencies)
    func writesTheDependency(arguments: [String], dependency: String, identity: String) async throws {
        let directory = try TemporaryDirectory()
        expectEnded(try await new(["--mocra"] + arguments, in: directory), ExitCode.done)
        let manifest = try readText(directory.file("titles/Package.swift"))
        #expect(manifest.contains(".package(\(dependency))") && manifest.contains("package: \"\(identity)\""))
    }

    @Test(
        "mocra new rejects an incomplete dependency",
        arguments: [
            ["--mocra", ""], ["--mocra", "https://"], ["--mocra", "file:///tmp/copy/.git"],
            ["--branch", "", "--mocra", "https://git.test/mocra"],
        ])
    func rejectsAnIncompleteDependency(arguments: [String]) async throws {
        let directory = try TemporaryDirectory()
        let result = try await new(arguments, in: directory)
        expectEnded(result, ExitCode.wrongUse)
        expectOneClearLine(result, mentions: [arguments[0]])
        #expect(!FileManager.default.fileExists(atPath: directory.file("titles")))
    }

    @Test(
        "mocra new rejects an unusable version",
        arguments: [
            ["--from", "0.1.0"], ["--mocra", "https://git.test/mocra", "--from", "v1"],
            ["--mocra", "https://git.test/mocra", "--from", "0.1.0", "--branch", "main"],
        ])
    func rejectsAnUnusableVersion(arguments: [String]) async throws {
        let directory = try TemporaryDirectory()
        let result = try await new(arguments, in: directory)
        expectEnded(result, ExitCode.wrongUse)
        expectOneClearLine(result, mentions: ["--from"])
        #expect(!FileManager.default.fileExists(atPath: directory.file("titles")))
    }
}
