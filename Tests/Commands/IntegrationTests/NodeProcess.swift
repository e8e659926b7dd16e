// Runs `mocra run` as a separate process, and the commands that call its API.
import Foundation
import TestSupport
import Testing

/// A node's process and the address of its API.
struct NodeProcess: Sendable {
    static let environment = ["MOCRA_API__API_KEY": "lab-key"]

    var process: RunningProcess
    var api: String
    /// The path of the file that holds the API key.
    var key: String

    /// A node configuration with an API on a free port and no politeness delay. `api` adds keys to that
    /// section, and `more` appends sections such as modules.
    static func file(data: String, api: String = "", _ more: String) -> String {
        """
        name = "lab"
        [node]
        data_dir = "\(data)"
        [politeness]
        delay_ms = 0
        robots = "ignore"
        [download_config]
        address_policy = "any"
        [api]
        port = 0
        \(api)
        \(more)
        """
    }

    /// A module that takes the heading of each page and follows all links.
    static func module(_ url: String, name: String = "titles", isRequired: Bool = false) -> String {
        """
        [[modules]]
        name = "\(name)"
        start = ["\(url)"]
        [[modules.nodes]]
        key = "page"
        fields = { title = { css = "h1", required = \(isRequired) } }
        follow = ["css:a"]

        """
    }

    /// Dead-letters a page at its first parse error.
    static let givesUp = """
        [[policy.overrides]]
        kind = "parse"
        retryable = false

        """

    /// Wraps a node that is already running.
    init(process: RunningProcess, api: String, key: String) {
        (self.process, self.api, self.key) = (process, api, key)
    }

    /// Starts a node, and waits until it is ready.
    init(_ file: String, key: String, environment: [String: String] = [:]) async throws {
        let process = try RunningProcess(
            try Mocra.binary(), ["run", file], environment: Self.environment.merging(environment) { $1 },
            input: .null, output: .captured)
        let mark = "the API listens at "
        // A cluster member is ready once it holds its lease.
        let isSettled = try await eventually {
            [" is ready", "holds its lease"].contains(where: process.standardError.contains)
                || !process.isRunning
        }
        try #require(isSettled, "\(process.standardError)")
        let line = process.standardError.split(separator: "\n").first { $0.contains(mark) }
        let api = try #require(line?.components(separatedBy: mark).last, "\(process.standardError)")
        self.init(process: process, api: api, key: key)
    }

    func mocra(_ arguments: String...) async throws -> ProcessResult {
        try await Mocra.run(arguments + ["--api", api, "--key-file", key])
    }

    /// Dispatches a run and returns its ID.
    func dispatch(_ module: String) async throws -> String {
        let dispatched = try await mocra("dispatch", module)
        expectEnded(dispatched, ExitCode.done)
        return dispatched.standardOutput.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// Whether a run completes in time.
    func completes(_ run: String) async throws -> Bool {
        try await eventually(withinMs: 30_000) {
            try await mocra("runs", run).standardOutput.contains("  completed  ")
        }
    }

    func stop() async throws {
        process.kill(SIGTERM)
        #expect(try await process.ended(withinMs: 30_000) == .exited(ExitCode.interrupted))
    }
}
