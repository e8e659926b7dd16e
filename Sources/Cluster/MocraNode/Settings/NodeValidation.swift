import Foundation
import Glibc
import MocraBrokers
import MocraCluster
package import MocraEngine

/// Decides whether a node can start with a configuration. `NodeService` and `mocra config check` share it.
package enum NodeValidation {
    /// Refuses what a starting node would, apart from ports in use and stored data. It writes nothing and
    /// connects to nothing, so it is safe beside a running node.
    ///
    /// - Parameter isEmbedded: The program adds modules of its own, so the file needs none.
    /// - Returns: The warnings that the node would log.
    package static func check(_ layers: ConfigurationLayers, modules: [NodeModule], isEmbedded: Bool)
        async throws -> [String]
    {
        let (name, setup) = try read(layers, modules, BrokerClients(), needsModule: !isEmbedded)
        let warnings = try checkFiles(of: name, setup)
        let configuration = setup.configuration
        let raftDirectory = configuration.raft.isEnabled ? configuration.raft.dataDirectory : nil
        for (key, path) in [
            ("node.data_dir", configuration.node.dataDirectory), ("raft.data_dir", raftDirectory),
        ] {
            guard let path, let reason = directoryFault(path) else { continue }
            throw NodeError.configuration("\(key): \(path) cannot be written: \(reason)")
        }
        try await checkBroker(configuration.channel)
        return warnings
    }

    /// Applies the rules that need no file.
    ///
    /// Errors: `FileFaults`, `NodeError.configuration`.
    static func read(
        _ layers: ConfigurationLayers, _ modules: [NodeModule], _ sinkClients: BrokerClients,
        needsModule: Bool = true
    ) throws -> (name: String, NodeSetup) {
        var layers = layers
        layers.registry.linkBrokers(clients: sinkClients)
        let configuration = try layers.finish()
        guard let name = layers.name else {
            throw NodeError.configuration(
                "a node needs a name: set name = \"…\" at the top of the file, or MOCRA_NAME")
        }
        let asksForAPI = EngineConfiguration.keys.contains { key in
            key.name.hasPrefix("api.") && layers.source(of: key.name) != .builtIn
        }
        if asksForAPI, configuration.api.port == nil {
            throw NodeError.configuration("the API has no port: set api.port (0 picks a free port)")
        }
        if let entry = TrustedProxies.firstInvalid(in: configuration.api.trustedProxies) {
            throw NodeError.configuration(
                "api.trusted_proxies: found \(entry.debugDescription), accepted: an address or a CIDR block")
        }
        if layers.source(of: "channel_config.backend") != .builtIn, configuration.channel.backend == .memory {
            throw NodeError.configuration("a node always persists its runs: remove channel_config.backend")
        }
        guard !configuration.jobs.isEnabled || NodeJob.compiler.callback != nil else {
            throw NodeError.configuration("jobs.enabled: only the mocra command runs jobs")
        }
        let modules =
            modules + (configuration.api.scrape ? [.scrapeAPI] : [])
            + (configuration.jobs.isEnabled ? [.jobs] : [])
        let twice = modules.indices.first { index in
            modules[..<index].contains { $0.name == modules[index].name }
        }
        if let twice {
            throw NodeError.configuration("duplicate module name \(modules[twice].name.debugDescription)")
        }
        guard !modules.isEmpty || !needsModule else {
            throw NodeError.configuration("a node needs a module: declare one in [[modules]], or pass it")
        }
        var setup = NodeSetup(
            configuration: configuration, sinks: layers.configuredSinks, modules: modules)
        if let target = setup.usedSinks.map(\.sink).repeatedUploadTarget {
            throw NodeError.configuration("two sinks write to \(target): give each its own key")
        }
        if let shards = setup.usedSinks.first(where: { $0.sink.format == "tar" }) {
            throw NodeError.configuration("sink \(shards.name): only a job writes tar shards, with -o")
        }
        setup.regions = try RegionRules.read(setup)
        setup.proxy = layers.proxy
        (setup.downloaders, setup.downloaderKeys) = (layers.downloaders, layers.downloaderKeys)
        for key in EngineConfiguration.keys where layers.source(of: key.name) != .builtIn {
            setup.sources[key.name] = layers.source(of: key.name).description
        }
        for module in modules { try check(module, setup) }
        return (name, setup)
    }

    private static func check(_ module: NodeModule, _ setup: NodeSetup) throws(NodeError) {
        _ = try module.schedule()
        let (traits, subject) = (module.traits, "module \"\(module.name)\"")
        guard traits.maxQueueDepth ?? 1 >= 1 else {
            throw .configuration("\(subject): max_queue_depth must be at least 1")
        }
        guard traits.overflowPolicy == nil || traits.maxQueueDepth != nil else {
            throw .configuration("\(subject): overflow_policy needs max_queue_depth")
        }
        let raft = setup.configuration.raft
        guard traits.stream == nil || !raft.isEnabled || raft.shards > 0 else {
            throw .configuration(
                "\(subject): a stream in a cluster needs shards: set raft.shards, or use nodes without [raft]"
            )
        }
        if let route = traits.sinks { try check(route, of: subject, setup) }
        if let name = traits.stream?.resultSink { try check([name], of: "\(subject), stream.results", setup) }
        for (step, route) in traits.stepSinks.sorted(by: { $0.key < $1.key }) {
            try check(route, of: "\(subject), step \"\(step)\"", setup)
        }
    }

    private static func check(_ route: [String], of subject: String, _ setup: NodeSetup)
        throws(NodeError)
    {
        let names = setup.sinks.names
        for name in route where !names.contains(name) {
            let known =
                names.isEmpty ? "declare it in [[sinks]]" : "accepted: " + names.joined(separator: ", ")
            let hint = EditDistance.nearest(to: name, among: names).map { "did you mean \($0)?" } ?? known
            throw .configuration("\(subject): no sink is named \(name.debugDescription); \(hint)")
        }
        guard setup.usedSinks.contains(where: { route.contains($0.name) }) else {
            throw .configuration("\(subject): none of its sinks is enabled, so its items would be lost")
        }
    }

    /// Reads the keys, certificates and addresses that the configuration names. Returns warnings.
    static func checkFiles(of name: String, _ setup: NodeSetup) throws(NodeError) -> [String] {
        let configuration = setup.configuration
        var warnings = configuration.warnings + setup.usedSinks.flatMap(\.sink.common.warnings)
        warnings += routesWithoutItems(setup) + setup.usedSinks.compactMap(\.sink.linesNote)
        try NodeLog.check(configuration.logger)
        if let warning = try APIKeys(configuration.api).warning { warnings.append(warning) }
        warnings += try APICertificate(configuration.api)?.expiryWarnings ?? []
        warnings += try checkIdentity(configuration)
        try checkListeners(configuration)
        warnings += try NodeTraces.check(configuration.telemetry)
        guard
            let raft = RaftOptions(
                configuration.raft, clusterName: name, nodeName: setup.nodeID, directory: "")
        else { return warnings }
        do throws(ClusterError) {
            return warnings + (try RaftNode.check(raft))
        } catch {
            throw NodeError(error)
        }
    }

    /// Checks that the identity file is usable and outside the data directory. Returns warnings.
    static func checkIdentity(_ configuration: EngineConfiguration) throws(NodeError) -> [String] {
        guard let file = configuration.identity.file.map(IdentityFile.init) else { return [] }
        do throws(IdentityError) {
            _ = try RequestSigner.open(configuration.identity)
            try file.checkIsOutside(configuration.node.dataDirectory)
        } catch {
            throw .configuration("identity.file: \(error)")
        }
        return [file.exposureWarning].compactMap(\.self)
    }

    private static func routesWithoutItems(_ setup: NodeSetup) -> [String] {
        let takers = Set(setup.usedSinks.filter { $0.sink.format != "warc" }.map(\.name))
        return setup.modules.filter { module in
            let routes = [module.traits.sinks].compactMap(\.self) + module.traits.stepSinks.values
            return routes.contains { takers.isDisjoint(with: $0) }
        }.map { "module \"\($0.name)\" routes items only to WARC sinks, which store pages and drop items" }
    }

    private static func checkListeners(_ configuration: EngineConfiguration) throws(NodeError) {
        var listeners: [(key: String, address: (host: String, port: Int))] = []
        if let port = configuration.api.port {
            let bind = configuration.api.bind
            // An IPv6 address has at least two colons.
            guard bind.count(where: { $0 == ":" }) != 1 else {
                throw .configuration("api.bind: found \(bind.debugDescription); put the port in api.port")
            }
            listeners.append(("api.port", (bind, port)))
        }
        if let text = configuration.telemetry.metricsBind {
            listeners.append(("telemetry.metrics_bind", try address(text)))
        }
        // Raft's own check explains an invalid address.
        if configuration.raft.isEnabled, let own = configuration.raft.address.flatMap({ try? address($0) }) {
            listeners.append(("raft.addr", own))
        }
        for (index, (key, own)) in listeners.enumerated() where own.port != 0 {
            for (other, taken) in listeners[..<index] where taken.port == own.port {
                guard own.host == taken.host || [own.host, taken.host].contains("0.0.0.0") else { continue }
                throw .configuration("\(other) and \(key) both use port \(own.port)")
            }
        }
    }

    /// Creates and closes the task broker's client, to check its secrets and properties.
    private static func checkBroker(_ channel: ChannelConfiguration) async throws(NodeError) {
        var kafka = channel.kafka
        // librdkafka would connect at once.
        kafka.brokers = []
        do throws(BrokerError) {
            switch channel.broker {
            case .kafka: try await Brokers.open(kafka).close()
            case .nats: try await Brokers.open(channel.nats).close()
            case nil: break
            }
        } catch {
            throw .configuration("\(error)")
        }
    }

    /// Why a directory can be neither used nor created.
    private static func directoryFault(_ path: String) -> String? {
        guard unsafe access(path + "/.", W_OK) != 0 else { return nil }
        let (code, parent) = (errno, URL(fileURLWithPath: path).deletingLastPathComponent().path)
        return code == ENOENT && parent.count < URL(fileURLWithPath: path).path.count
            ? directoryFault(parent) : unsafe String(cString: strerror(code))
    }

    /// Parses a host and port, such as `127.0.0.1:9100` or `[::1]:9100`.
    static func address(_ text: String) throws(NodeError) -> (String, Int) {
        guard let colon = text.lastIndex(of: ":"), let port = Int(text[text.index(after: colon)...]),
            0...65_535 ~= port, colon > text.startIndex
        else {
            throw .configuration(
                "telemetry.metrics_bind: found \(text.debugDescription), accepted: ADDRESS:PORT")
        }
        return (text[..<colon].trimmingCharacters(in: ["[", "]"]), port)
    }
}
