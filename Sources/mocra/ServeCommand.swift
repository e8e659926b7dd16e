import ArgumentParser
internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode

struct ServeCommand: AsyncParsableCommand {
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
    @Flag(help: "Allow connections to loopback, private and other special-use addresses.")
    var allowPrivate = false
    @Option(
        help: ArgumentHelp("Render pages in Chromium: never (default), auto or always.", valueName: "mode"))
    var render: String?
    @Option(
        help: ArgumentHelp("Sign every request with this file from mocra identity new.", valueName: "file"))
    var identity: String?
    @Option(
        help: ArgumentHelp(
            "Withhold content that is reserved against this use: ai-train, ai-input or search. Repeatable.",
            valueName: "purpose"))
    var purpose: [String] = []
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Override a configuration key, such as politeness.delay_ms=250. Repeatable.",
            valueName: "key=value"))
    var set: [String] = []

    var isGiven: Bool { allowPrivate || render != nil || identity != nil || !purpose.isEmpty || !set.isEmpty }

    /// The settings, and the key in the data directory unless others are configured. The first start
    /// generates that key.
    func layers(defaults: [String: String], flags: [(key: String, value: String?, flag: String)])
        throws(Ending)
        -> (ConfigurationLayers, key: String?)
    {
        var layers = ConfigurationLayers(file: nil)
        let own: [(key: String, value: String?, flag: String)] = [
            ("download_config.address_policy", allowPrivate ? "any" : nil, "--allow-private"),
            ("download_config.render", render, "--render"), ("api.scrape", "true", "this command"),
            ("identity.file", identity, "--identity"),
            ("usage.purpose", purpose.isEmpty ? nil : purpose.joined(separator: " "), "--purpose"),
            ("name", layers.name ?? "mocra", "this command"),
        ]
        // Every caller of the scrape API has an account.
        let defaults = defaults.merging(["identity.accounts": "*"]) { own, _ in own }
        for (key, value) in defaults where layers.source(of: key) == .builtIn {
            try Self.set(key, value, "this command", in: &layers)
        }
        for case (let key, let value?, let flag) in own + flags {
            try Self.set(key, value, flag, in: &layers)
        }
        try layers.set(set)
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
        throws(Ending)
    {
        do {
            try layers.set(key, value, flag: flag)
        } catch {
            throw Ending(Ending.wrongUse, "\(flag): \(error)")
        }
    }

    private static func key(at path: String, in directory: String) throws(Ending) -> String {
        do {
            let text = String(decoding: try OwnedFile.read(path) ?? [], as: UTF8.self)
            if let known = APIKeyFile.lines(text).first?.words.first { return String(known) }
            try DataDirectory.make(directory)
            let key = (0..<40).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()
            try OwnedFile.replace(path, Array("\(key)\n".utf8))
            return key
        } catch {
            throw Ending(Ending.disk, "\(error)")
        }
    }
}
