import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode

struct MCPCommand: AsyncParsableCommand, BrieflyExplained {
    static let configuration = CommandConfiguration(
        commandName: "mcp",
        abstract: "Serve tools to scrape, map and crawl over the Model Context Protocol.",
        discussion: """
            An agent starts this command and talks to it on standard input and output. With --api, the tools \
            use a node that has api.scrape, and --ca-file is the CA of its certificate. Otherwise the \
            command runs a temporary node of its own.

            Example: mocra mcp --render auto
            """)

    @OptionGroup var access: NodeAccess
    @OptionGroup var node: ScrapeNodeOptions

    static let commonOptions = [
        "--render", "--user-agent", "--proxy", "--allow-private", "--config", "--set", "--api", "--key-file",
    ]

    func run() async throws {
        var address = try NodeAddress.parse([])
        address.access = access
        guard address.isGiven else { return try await runWithOwnNode(address) }
        if let flag = node.givenFlag {
            throw ExitError(ExitError.wrongUse, "\(flag) cannot change the node at --api")
        }
        address.caFile = node.connection.network.caFile
        await MCPServer(MCPTools(address)).serve()
    }

    private func runWithOwnNode(_ address: NodeAddress) async throws {
        let directory: String
        do {
            directory = try TemporaryFiles.directory()
        } catch {
            throw ExitError(
                ExitError.disk, "\(TemporaryFiles.parent) cannot be written (\(error.reason)): set TMPDIR")
        }
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let keyFile = directory + "/keys"
        // These override a node's environment variables, which could otherwise expose this temporary node or
        // point it at another node's directory.
        let fixed = [
            "node.data_dir": directory, "api.bind": "127.0.0.1", "api.port": "0", "api.api_key": "-",
            "api.api_key_file": "-", "backup.destination": "-",
        ]
        let (layers, _) = try node.layers(
            defaults: ["logger.level": "error", "store.disk_reserve": "64MiB"],
            flags: fixed.map { ($0.key, $0.value, "this command") })
        try await RunCommand.serve {
            (layers, [])
        } onReady: { service in
            var own = address
            (own.access.api, own.access.keyFile) = ("http://127.0.0.1:\(service.port ?? 0)", keyFile)
            await MCPServer(MCPTools(own)).serve()
            // The client has gone, so nobody can read this node's jobs any more.
            service.stop()
            await service.cancel()
        }
    }
}
