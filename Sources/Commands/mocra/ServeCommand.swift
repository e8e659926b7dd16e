import ArgumentParser
internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode

struct ServeCommand: AsyncParsableCommand, BrieflyExplained {
    static let configuration = CommandConfiguration(
        commandName: "serve",
        abstract: "Start a node with a Firecrawl-compatible scrape API.",
        discussion: """
            Needs no configuration file. The node listens on loopback, and prints its address and an API \
            key. The key and the jobs persist in the data directory.

            Example: mocra serve --port 3002
            """)

    @Option(help: ArgumentHelp("API port (default: 3002). 0 picks a free port.", valueName: "port"))
    var port: Int?
    @Option(
        help: ArgumentHelp(
            "Directory for the key and the jobs (default: mocra-data).", valueName: "directory"))
    var dataDir: String?
    @OptionGroup var node: ScrapeNodeOptions

    static let commonOptions = [
        "--port", "--data-dir", "--render", "--user-agent", "--proxy", "--allow-private", "--config", "--set",
    ]

    func run() async throws {
        let flags = [("api.port", port.map(String.init), "--port"), ("node.data_dir", dataDir, "--data-dir")]
        let (layers, key) = try node.layers(
            defaults: ["api.port": "3002", "node.data_dir": "mocra-data"], flags: flags)
        try await RunCommand.serve {
            (layers, [])
        } onReady: { service in
            let api = layers.configuration.api
            let host = api.bind.contains(":") ? "[\(api.bind)]" : api.bind
            let url = "\(api.tlsCert == nil ? "http" : "https")://\(host):\(service.port ?? 0)"
            // The node serves even if nobody reads this.
            try? StandardOutput.write(Array("API URL: \(url)\nAPI key: \(key ?? "(as configured)")\n".utf8))
        }
    }
}

/// The settings of the node that `serve` or `mcp` starts.
struct ScrapeNodeOptions: ParsableArguments {
    @OptionGroup(title: "Requests") var pages: PageOptions
    @OptionGroup var connection: ConnectionOptions

    private var plan: CrawlPlan {
        var plan = CrawlPlan(moduleFile: nil)
        pages.apply(to: &plan)
        connection.apply(to: &plan)
        return plan
    }

    /// The first flag that is given, other than `--ca-file`.
    var givenFlag: String? {
        let others = [
            ("--proxy", !connection.network.proxy.isEmpty), ("--config", connection.settings.config != nil),
            ("--set", !connection.settings.set.isEmpty),
        ]
        return plan.flags.first { $0.value != nil && $0.flag != "--ca-file" }?.flag
            ?? others.first(where: \.1)?.0
    }

    /// Returns the node's settings, and the API key from the data directory, which the first start generates.
    /// The key is nil if the settings have their own.
    func layers(defaults: [String: String], flags: [(key: String, value: String?, flag: String)])
        throws(ExitError)
        -> (ConfigurationLayers, key: String?)
    {
        var layers = ConfigurationLayers(file: connection.settings.config)
        guard !layers.hasModules else {
            throw ExitError(
                ExitError.wrongUse, "--config: this command runs no modules: use mocra run with api.scrape")
        }
        _ = try plan.fetchProxies()
        var shared = plan.flags.map { (key: $0.key, value: $0.value, flag: $0.flag) }
        for (index, proxy) in connection.network.proxy.enumerated() {
            shared.append(("proxy.direct.\(index).url", proxy, "--proxy"))
        }
        let own: [(key: String, value: String?, flag: String)] = [
            ("api.scrape", "true", "this command"), ("name", layers.name ?? "mocra", "this command"),
        ]
        // Every caller of the scrape API has an account.
        let defaults = defaults.merging(["identity.accounts": "*"]) { own, _ in own }
        for (key, value) in defaults where layers.source(of: key) == .builtIn {
            try Self.set(key, value, "this command", in: &layers)
        }
        for case (let key, let value?, let flag) in shared + own + flags {
            try Self.set(key, value, flag, in: &layers)
        }
        try layers.set(connection.settings.set)
        let configuration = layers.configuration
        guard configuration.api.apiKey == nil, configuration.api.apiKeyFile == nil else {
            return (layers, nil)
        }
        let path = configuration.node.dataDirectory + "/keys"
        let key = try Self.key(at: path, in: configuration.node.dataDirectory)
        try Self.set("api.api_key_file", path, "this command", in: &layers)
        return (layers, key)
    }

    private static func set(
        _ key: String, _ value: String, _ flag: String, in layers: inout ConfigurationLayers
    )
        throws(ExitError)
    {
        do {
            try layers.set(key, value, flag: flag)
        } catch {
            throw ExitError(ExitError.wrongUse, "\(flag): \(error)")
        }
    }

    private static func key(at path: String, in directory: String) throws(ExitError) -> String {
        do {
            let text = String(decoding: try SmallFile.load(path) ?? [], as: UTF8.self)
            if let known = APIKeyFile.lines(text).first?.words.first { return String(known) }
            try DataDirectory.make(directory)
            let key = (0..<40).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()
            try DurableFile.save(path, Array("\(key)\n".utf8))
            return key
        } catch {
            throw ExitError(ExitError.disk, "\(error)")
        }
    }
}
