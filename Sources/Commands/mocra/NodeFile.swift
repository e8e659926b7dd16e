internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode
internal import MocraWorkers

/// A configuration file with the environment and flags, as `mocra run` and `mocra config check` read it.
struct NodeFile {
    private(set) var layers: ConfigurationLayers
    private(set) var modules: [DeclaredModule] = []

    /// Reads the configuration and its modules, and prints the warnings about seed lists.
    ///
    /// - Parameter runsCode: Whether the spiders that the file names are loaded, which runs their code.
    init(
        _ file: String, flags: [(key: String, value: String?, flag: String)] = [], set: [String],
        runsCode: Bool = false
    ) throws(ExitError) {
        layers = ConfigurationLayers(file: file)
        do throws(ConfigurationError) {
            // The standard OpenTelemetry variables apply to keys that nothing else sets.
            for (variable, key) in [
                ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "telemetry.otlp_endpoint"),
                ("OTEL_EXPORTER_OTLP_ENDPOINT", "telemetry.otlp_endpoint"),
                ("OTEL_SERVICE_NAME", "telemetry.service_name"),
            ] where layers.source(of: key) == .builtIn {
                let value = ProcessInfo.processInfo.environment[variable] ?? ""
                if value.hasSuffix(":4317") {
                    Terminal.printError(
                        "mocra: tracing is disabled: \(variable) uses the gRPC port; use 4318 for HTTP")
                } else if !value.isEmpty {
                    try layers.set(key, value, flag: variable)
                }
            }
            for (key, value, flag) in flags {
                if let value { try layers.set(key, value, flag: flag) }
            }
        } catch {
            throw ExitError(ExitError.wrongUse, error.description)
        }
        try layers.set(set)
        let spiders = SpiderKeys(file: file, runsCode: runsCode) { Terminal.printError("warning: \($0)") }
        do throws(FileFaults) {
            if layers.hasModules {
                modules = try DeclaredModule.read(try ConfigurationFile(path: file), codeLoader: spiders.load)
            }
        } catch {
            throw ExitError(ExitError.wrongUse, error.description)
        }
        for warning in modules.filter(\.isEnabled).flatMap(\.seedWarnings) {
            Terminal.printError("warning: \(warning)")
        }
    }

    var enabledModules: [NodeModule] { modules.filter(\.isEnabled).map { NodeModule($0) } }

    /// False for a file that has only what `mocra crawl` reads.
    var isForNode: Bool {
        let sections = [
            "api.", "raft.", "limits.", "warmup.", "channel_config.kafka.", "channel_config.nats.",
        ]
        return layers.name != nil || layers.proxy != nil || !layers.configuredSinks.isEmpty
            || EngineConfiguration.keys.contains { key in
                sections.contains(where: key.name.hasPrefix) && layers.source(of: key.name) != .builtIn
            }
    }
}
