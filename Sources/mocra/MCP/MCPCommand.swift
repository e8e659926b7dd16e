import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode

struct MCPCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mcp",
        abstract: "Serve tools to scrape, map and crawl over the Model Context Protocol.",
        discussion: """
            An agent starts this command and talks to it on standard input and output. With --api, the tools \
            use a node that has api.scrape. Otherwise the command runs a temporary node of its own.

            Example: mocra mcp --render auto
            """)

    @OptionGroup var node: ScrapeNodeOptions
    @OptionGroup var address: NodeAddress

    func run() async throws {
        guard address.isGiven else { return try await runWithOwnNode() }
        guard !node.isGiven else {
            throw Ending(
                Ending.wrongUse, "--allow-private, --render and --set cannot change the node at --api")
        }
        await MCPServer(MCPTools(address)).serve()
    }

    private func runWithOwnNode() async throws {
        let directory: String
        do {
            directory = try TemporaryFiles.directory()
        } catch {
            throw Ending(
                Ending.disk, "\(TemporaryFiles.parent) cannot be written (\(error.reason)): set TMPDIR")
        }
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let keyFile = directory + "/keys"
        // A node's variables in the environment must not expose this one, or give it another's directory.
        let fixed = [
            "node.data_dir": directory, "api.bind": "127.0.0.1", "api.port": "0", "api.api_key": "-",
            "api.api_key_file": "-", "backup.destination": "-",
        ]
        let (layers, _) = try node.layers(
            defaults: ["logger.level": "error", "store.disk_reserve": "64MiB"],
            flags: fixed.map { ($0.key, $0.value, "this command") })
        try await RunCommand.serve {
            (layers, [])
        } onReady: { [address] service in
            var own = address
            (own.api, own.keyFile) = ("http://127.0.0.1:\(service.port ?? 0)", keyFile)
            await MCPServer(MCPTools(own)).serve()
            // Nobody can read the jobs of this node any more.
            service.stop()
            await service.cancel()
        }
    }
}
