// `mocra run`: the flags, signals and exit codes of a node. MocraNode implements the service.
import ArgumentParser
internal import Dispatch
internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode
internal import Synchronization

struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Start a node that runs modules as a service.",
        discussion: """
            The node starts runs on their schedules and on API requests. It persists all state in \
            node.data_dir and resumes after a crash or restart.

            If api.port is set, the node serves the API, metrics and dashboard on that port. Otherwise, \
            modules without a `cron` schedule run once.

            SIGTERM waits up to 25 s for in-flight requests; a second SIGTERM aborts them. SIGHUP reloads \
            the file: API keys, limits and logging change immediately, and other settings apply to new \
            runs.

            Example: mocra run mocra.toml
            Example: MOCRA_API__API_KEY=… mocra run mocra.toml --set api.port=8080
            """)

    @Argument(help: ArgumentHelp("Configuration file (TOML or YAML).", valueName: "file"))
    var file: String
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Override a configuration key, such as api.port=8080. Repeatable.", valueName: "key=value"))
    var set: [String] = []
    @Option(help: ArgumentHelp("Directory for persistent state (node.data_dir).", valueName: "directory"))
    var dataDir: String?
    @Option(help: ArgumentHelp("Identifier of this node (crawler.node_id).", valueName: "name"))
    var nodeId: String?
    @Option(help: ArgumentHelp("Address that the API listens on (api.bind).", valueName: "address"))
    var bind: String?
    @Option(
        help: ArgumentHelp(
            "Raft addresses of cluster members to join, separated by commas (raft.peers).",
            valueName: "addresses"))
    var peers: String?
    @Option(help: ArgumentHelp("Minimum level to log (logger.level).", valueName: "level"))
    var logLevel: String?

    func run() async throws { try await Self.serve(read: { try read() }) }

    /// Runs a node until a signal stops it.
    ///
    /// - Parameter onReady: Called once the node accepts work.
    static func serve(
        read: @escaping @Sendable () throws -> (ConfigurationLayers, [NodeModule]),
        onReady: @escaping @Sendable (NodeService) async -> Void = { _ in }
    ) async throws {
        let (layers, modules) = try read()
        let node: NodeService
        do {
            node = try NodeService(layers, modules: modules)
        } catch {
            throw Self.refusal(error)
        }
        node.reloads {
            do {
                return try read()
            } catch let ending as ExitError {
                throw NodeError.configuration(ending.message ?? "the configuration is invalid")
            }
        }
        let isAsked = Flag()
        let signals = Signals { count in
            isAsked.isSet = true
            SystemdNotifier.tell("STOPPING=1")

            switch count {
            case 1: node.stop()
            case 2:
                Task { await node.cancel() }
                DispatchQueue.global().asyncAfter(deadline: .now() + .seconds(5)) { _exit(ExitError.forced) }
            default: _exit(ExitError.forced)
            }
        }
        let hangups = Signals([SIGHUP]) { _ in Task { await reload(node) } }
        defer { withExtendedLifetime((signals, hangups)) {} }
        let readiness = Task {
            guard await node.isReady() else { return }
            SystemdNotifier.tell("READY=1")
            await onReady(node)
        }
        defer { readiness.cancel() }
        do {
            try await node.run()
        } catch let error as NodeError {
            throw ExitError(error.exitCode, error.description)
        }
        if isAsked.isSet { throw ExitError(ExitError.interrupted) }
    }

    /// A failed reload is reported, and leaves the configuration unchanged.
    private static func reload(_ node: NodeService) async {
        do {
            _ = try await node.reload()
        } catch {
            let message = (error as? ExitError ?? Self.refusal(error)).message ?? ""
            Terminal.printError("mocra: reload failed, configuration unchanged: \(message)")
        }
    }

    private static func refusal(_ error: any Error) -> ExitError {
        switch error {
        case let error as FileFaults: ExitError(ExitError.wrongUse, error.description)
        case let error as NodeError: ExitError(ExitError.wrongUse, error.description)
        default: ExitError(ExitError.failed, "\(error)")
        }
    }

    /// Reads the configuration file, with the flags that override it.
    private func read() throws -> (ConfigurationLayers, [NodeModule]) {
        let flags = [
            ("node.data_dir", dataDir, "--data-dir"), ("crawler.node_id", nodeId, "--node-id"),
            ("api.bind", bind, "--bind"), ("raft.peers", peers, "--peers"),
            ("logger.level", logLevel, "--log-level"),
        ]
        let node = try NodeFile(file, flags: flags, set: set, runsCode: true)
        return (node.layers, node.enabledModules)
    }

    /// Whether a signal was received.
    private final class Flag: Sendable {
        private let value = Atomic(false)

        var isSet: Bool {
            get { value.load(ordering: .relaxed) }
            set { value.store(newValue, ordering: .relaxed) }
        }
    }
}

extension NodeError {
    fileprivate var exitCode: Int32 {
        switch self {
        case .configuration, .keys: ExitError.wrongUse
        case .store(let error): error.exitCode
        case .damaged: ExitError.disk
        case .address, .stuck, .noModule, .noRun, .state, .full, .tooOften, .stopping, .clusterUnavailable:
            ExitError.failed
        }
    }
}
