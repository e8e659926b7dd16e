import Foundation
import HummingbirdCore
import Logging
import MocraBrokers
import MocraCluster
public import MocraEngine
import MocraFastPath
import NIOCore
import NIOPosix
public import ServiceLifecycle
import Synchronization

/// A node. It runs modules on request or on their schedules, and stores each run until it has finished.
///
/// ```swift
/// var layers = ConfigurationLayers()
/// layers.read(file: "mocra.toml")
/// let node = try NodeService(layers, modules: [NodeModule(Quotes(), cron: "0 3 * * *")])
/// try await node.run()                                     // or a service among others of a ServiceGroup
/// ```
/// Isolation: any thread.
public final class NodeService: Service {
    private enum End: Sendable {
        case asked
        case failed(NodeError)
    }

    private struct State {
        var port: Int?
        var isCancelled = false
        var manager: RunManager?
        var runIndex: RunIndex?
        var shards: ShardHost?
        var server: APIServer?
        var certificate: APICertificate?
        /// Where `reload()` reads the settings and modules.
        var source: Source?
        /// Whether the node accepts work; nil while it is starting.
        var isOpen: Bool?
        var waiting: [CheckedContinuation<Bool, Never>] = []
    }

    /// Reads the node's settings and modules again.
    public typealias Source = @Sendable () async throws -> (ConfigurationLayers, [NodeModule])

    private let name: String
    private let middleware: [String: any Middleware]
    private let setup: NodeSetup
    private let log: NodeLog
    private let backups: NodeBackups?
    private let sinkClients = BrokerClients()
    private let state = Mutex(State())
    private let ends: AsyncStream<End>
    private let end: AsyncStream<End>.Continuation

    /// Creates a node with these settings. `modules` are added to those of the file.
    ///
    /// - Parameter middleware: Applies to the runs of all modules. The keys are its names in
    ///   `/config/middlewares`.
    ///
    /// Errors: `FileFaults`, `NodeError.configuration`.
    public init(
        _ layers: ConfigurationLayers, modules: [NodeModule], middleware: [String: any Middleware] = [:],
        log: NodeLog? = nil
    ) throws {
        self.middleware = middleware
        (name, setup) = try NodeValidation.read(layers, modules, sinkClients)
        self.log = log ?? NodeLog(setup.configuration.logger)
        backups = try NodeBackups(setup, self.log.logger)
        (ends, end) = AsyncStream.makeStream()
    }

    private var configuration: EngineConfiguration { setup.configuration }

    /// The API's port; nil until it listens, or if the node has no API.
    public var port: Int? { state.withLock { $0.port } }

    /// Returns once the node accepts work, or false if it has stopped before that.
    public func isReady() async -> Bool {
        await withCheckedContinuation { continuation in
            let isOpen = state.withLock { state in
                if state.isOpen == nil { state.waiting.append(continuation) }
                return state.isOpen
            }
            if let isOpen { continuation.resume(returning: isOpen) }
        }
    }

    private func opened(_ isOpen: Bool) {
        let waiting = state.withLock { state in
            state.isOpen = isOpen
            defer { state.waiting = [] }
            return state.waiting
        }
        for continuation in waiting { continuation.resume(returning: isOpen) }
    }

    /// Runs until `stop`, a graceful shutdown of its service group, or a failure.
    ///
    /// Errors: `NodeError`.
    public func run() async throws {
        defer { opened(false) }
        let path = configuration.node.dataDirectory
        let lock: Int32
        do throws(StoreError) {
            try DataDirectory.make(path)
            lock = try StoreDirectory(path).lock()
        } catch {
            throw NodeError.store(error)
        }
        defer { StoreDirectory.unlock(lock) }
        for warning in try NodeValidation.checkFiles(of: name, setup) { log.logger.warning("\(warning)") }
        let runtime: CrawlRuntime
        do throws(StoreError) {
            let raft = configuration.raft.isEnabled ? configuration.raft.dataDirectory : nil
            try DataDirectory.prepareNode(path, raft: raft, configuration.encryption)
            // RocksDB accepts no write after a failed one, so only a new process can continue.
            runtime = try CrawlRuntime(configuration) { [end] in end.yield(.failed(.store($0))) }
        } catch {
            throw NodeError.store(error)
        }
        do {
            try await serve(on: runtime)
        } catch {
            await runtime.close()
            throw error
        }
        await runtime.close()
    }

    private func serve(on runtime: CrawlRuntime) async throws {
        try RegionRules.claimDataDirectory(configuration)
        let logger = log.logger
        let pulse = NodePulse(logger, loops: runtime.loops)
        let files = NodeFiles(path: configuration.node.dataDirectory)
        let traces = try NodeTraces(setup, logger)
        let link = try ClusterLink(name: name, setup, logger) { [end] in end.yield(.failed($0)) }
        link?.client.raft.tracer.callback = traces.tracer?.raftSpans
        let manager = try RunManager(
            setup, files, runtime, pulse, logger, middleware: middleware, tracer: traces.tracer,
            sharedCache: try link?.replicatedCache(configuration.cache) ?? localCache(files),
            grants: link.map { RunGrants(onChange: $0.wake) }
        ) { [end] in end.yield(.failed(.stuck($0))) }
        state.withLock { $0.manager = manager }
        let cluster = try link.map { link in
            try ClusterMember(name: name, link, manager) { [end] in end.yield(.failed($0)) }
        }
        let schedules =
            cluster == nil ? try NodeSchedules(setup.modules, manager, files.schedules, logger) : nil
        let warmup = NodeWarmup(manager, logger)
        let gate = AccountGate(manager, cluster?.control)
        state.withLock { ($0.runIndex, $0.shards) = (gate.runIndex, cluster?.shards) }
        let tasks = try TaskQueue(name: name, manager, gate, cluster?.shards, logger)
        let health = NodeHealth(manager, warmup, cluster, tasks)
        var listeners: [APIListener] = []
        do {
            try await openAPI(manager, cluster, schedules, gate, health, &listeners)
            try await cluster?.start(health)
        } catch {
            await tasks?.close()
            await link?.close()
            for listener in listeners { await listener.close() }
            await traces.finish()
            throw error
        }
        let beat = Task { await Self.monitor(pulse, OutageLog(runtime: runtime, log: logger)) }
        let times = Task { [end] in
            // A node whose scheduler has failed would look healthy while doing nothing.
            if let error = await schedules?.run() { end.yield(.failed(error)) }
        }
        if let warning = files.ownerWarning { logger.warning("\(warning)") }
        let opening = Task { await self.open(manager, cluster?.control ?? manager, warmup, health) }
        backups?.start()
        let uploads = CancelledUploads.start(manager)
        let keeping = keepJobs(manager, cluster, gate)
        let reason = await waitForEnd()
        for task in [keeping, opening, uploads] { task.cancel() }
        health.enter(.stopping)
        logger.info("the node is stopping")
        schedules?.stop()
        await tasks?.drain()
        async let handingOver: Void? = cluster?.shards?.handOver()
        await manager.stop()
        await handingOver
        await tasks?.close()
        await cluster?.stop()
        // Awaited only after the runs have drained, because a sink's DNS lookup may ignore cancellation.
        await opening.value
        await sinkClients.close()
        await times.value
        await backups?.stop()
        await uploads.value
        beat.cancel()
        await beat.value
        for listener in listeners { await listener.close() }
        await manager.records.flush()
        await traces.finish()
        if case .failed(let error) = reason { throw error }
    }

    /// Looks after the lists and the schedules of jobs, until it is cancelled.
    private func keepJobs(_ manager: RunManager, _ cluster: ClusterMember?, _ gate: AccountGate)
        -> Task<Void, Never>
    {
        let keeper = configuration.jobs.isEnabled ? JobListKeeper(manager, cluster, gate.runIndex) : nil
        return Task {
            guard let keeper else { return }
            async let scheduling: Void = JobSchedules(manager, cluster, gate).run()
            await keeper.run()
            await scheduling
        }
    }

    private static func monitor(_ pulse: NodePulse, _ outages: OutageLog) async {
        async let logged: Void = outages.follow()
        await pulse.beat()
        await logged
    }

    private func localCache(_ files: NodeFiles) throws -> SharedCache {
        try SharedCache.local(configuration.cache, directory: files.sharedCache)
    }

    /// Warms up and starts accepting work. It then retries failed checks and watches for the idle stop.
    private func open(
        _ manager: RunManager, _ dispatcher: any RunDispatcher, _ warmup: NodeWarmup, _ health: NodeHealth
    ) async {
        async let connecting: Void? = health.tasks?.warmUp()
        await warmup.warmUp()
        await connecting
        if Task.isCancelled { return }
        await manager.open()
        do throws(NodeError) {
            try await startOnce(dispatcher)
        } catch {
            end.yield(.failed(error))
        }
        if Task.isCancelled { return }
        health.enter(.open)
        health.tasks?.setOpen(true)
        opened(true)
        // A member is ready only once it holds its lease, which it logs itself.
        log.logger.info("the node \(name) \(dispatcher.isReplicated ? "has started" : "is ready")")
        async let trying: Void = warmup.keepTrying()
        if await manager.idlesTooLong(unless: health.expectsWork) { end.yield(.asked) }
        await trying
    }

    private func waitForEnd() async -> End {
        await withTaskCancellationHandler {
            await withGracefulShutdownHandler {
                for await reason in ends { return reason }
                return .asked
            } onGracefulShutdown: {
                self.stop()
            }
        } onCancel: {
            stop()
        }
    }

    /// Starts no more work, gives runs up to 25 s to finish their fetches, and then lets `run` return.
    /// Unfinished runs resume in the next process.
    public func stop() { end.yield(.asked) }

    /// Applies new settings. The API's keys and limits and the log change at once. Everything else, including
    /// modules, applies to runs that start or resume from now on.
    ///
    /// Errors: as `init`, and `NodeError.keys`. The node then keeps its old settings.
    public func reload(_ layers: ConfigurationLayers, modules: [NodeModule]) async throws -> NodeReload {
        var (name, setup) = try NodeValidation.read(layers, modules, sinkClients)
        let keys = try APIKeys(setup.configuration.api)
        for warning in [keys.warning].compactMap(\.self) + setup.usedSinks.flatMap(\.sink.common.warnings) {
            log.logger.warning("\(warning)")
        }
        try NodeLog.check(setup.configuration.logger)
        for warning in try NodeValidation.checkIdentity(setup.configuration) {
            log.logger.warning("\(warning)")
        }
        guard
            case (let manager?, let server, let certificate) = state.withLock({
                ($0.manager, $0.server, $0.certificate)
            })
        else { throw NodeError.state("the node has not started yet") }
        try await RegionRules.checkReload(from: manager.setup, to: setup, state.withLock { $0.runIndex })
        try certificate?.read(again: setup.configuration.api)
        var result = NodeReload(from: manager.setup, to: &setup)
        if name != self.name { result.needsRestart.append("name") }
        if server?.take(keys, setup.configuration.api) == true { result.applied.append("the API's keys") }
        log.take(setup.configuration.logger)
        await manager.take(setup)
        if !result.applied.isEmpty { await NodeStreams.restart(on: manager, state.withLock { $0.shards }) }
        log.logger.info("configuration reloaded; \(result)")
        return result
    }

    /// Reloads from the source that `reloads(from:)` has set, as `POST /control/reload` does.
    public func reload() async throws -> NodeReload {
        guard let source = state.withLock({ $0.source }) else {
            throw NodeError.configuration("the program that embeds this node does not support reloading")
        }
        let (layers, modules) = try await source()
        return try await reload(layers, modules: modules)
    }

    /// Sets where `reload()` reads the settings and modules.
    public func reloads(from source: @escaping Source) { state.withLock { $0.source = source } }

    /// After `stop`, aborts the remaining fetches.
    public func cancel() async { await state.withLock { $0.manager }?.breakOff() }

    /// Without an API or a broker, nothing can dispatch runs, so each unscheduled module runs once.
    private func startOnce(_ dispatcher: any RunDispatcher) async throws(NodeError) {
        guard configuration.api.port == nil, configuration.channel.broker == nil else { return }
        for module in setup.modules where module.cron == nil && module.traits.stream == nil {
            guard module.ownRoutes == nil else { continue }
            var order = RunOrder(modules: [module.name], origin: .start)
            order.idempotencyKey = "start \(module.name) \(module.digest)"
            while !Task.isCancelled {
                do {
                    _ = try await dispatcher.dispatch(order)
                    break
                } catch {
                    guard case .clusterUnavailable = error else { throw error }
                    // The cluster may still be forming. Cancellation ends the loop.
                    try? await Task.sleep(for: .milliseconds(250))
                }
            }
        }
    }

    private func openAPI(
        _ manager: RunManager, _ cluster: ClusterMember?, _ schedules: NodeSchedules?, _ gate: AccountGate,
        _ health: NodeHealth, _ listeners: inout [APIListener]
    ) async throws {
        let logger = manager.log
        let keys = try APIKeys(configuration.api)
        let certificate = try APICertificate(configuration.api)
        let meter = health.meter
        let node = NodeContext(
            name: name, manager: manager, cluster: cluster, schedules: schedules, gate: gate, health: health,
            log: log, certificate: certificate, backups: backups,
            startedAt: Date.now.timeIntervalSince1970,
            reload: { [weak self] in
                guard let self else { throw NodeError.stopping }
                return try await self.reload()
            })
        let routes = RouteTable(node)
        let audit = AuditLog(path: manager.files.audit, logger)
        if let text = configuration.telemetry.metricsBind {
            let (bind, port) = try NodeValidation.address(text)
            let server = APIServer(routes.probes, keys, meter, configuration.api, audit, logger)
            let listener = try await APIListener(server, bind: bind, port: port, nil, logger)
            listeners.append(listener)
            logger.info("metrics are at http://\(bind):\(listener.port)/metrics")
        }
        // Peers forward requests to this node even if it has no API of its own.
        let lists = JobListKeeper(manager, cluster, gate.runIndex).peerRoute
        cluster?.peers.serve(
            routes.local + [lists, MemberRemoval(node: node).peerRoute], cluster?.shards, logger)
        guard let port = configuration.api.port else { return }
        let server = APIServer(routes.all, keys, meter, configuration.api, audit, logger)
        let api = try await APIListener(server, bind: configuration.api.bind, port: port, certificate, logger)
        state.withLock { ($0.port, $0.server, $0.certificate) = (api.port, server, certificate) }
        let scheme = certificate == nil ? "http" : "https"
        logger.info("the API listens at \(scheme)://\(configuration.api.bind):\(api.port)")
        listeners.append(api)
    }
}
