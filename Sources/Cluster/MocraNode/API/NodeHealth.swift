import Foundation
import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import Synchronization

/// A node's health and readiness.
///
/// Isolation: any thread.
final class NodeHealth: Sendable {
    struct Component: Codable, Sendable {
        var status: String
        var error: String?
    }

    struct Report: Codable, Sendable {
        var status: String
        var version: String
        var uptimeSeconds: Int
        var components: [String: Component]
    }

    struct Check: Codable, Sendable {
        var status: String
        var durationMs: Double
        var error: String?
        /// For the warm-up and for a sink, the number of failed attempts.
        var attempts: Int?
    }

    struct Readiness: Codable, Sendable {
        var status: String
        var checks: [String: Check]
    }

    /// The stage of the node's life cycle.
    enum Phase: Sendable {
        case warmingUp, open, stopping
    }

    struct ComponentView: Encodable, Sendable {
        struct Word: Encodable, Sendable {
            var state: String
            var reason: String
            var secsLeft: Int?
        }

        var status: String
        var error: String?
        /// The modules that get no new runs while this check fails.
        var gates: [String]
        var override: Word?
    }

    private struct State {
        var phase = Phase.warmingUp
        var known: (readiness: Readiness, at: LoopInstant)?
        var retiresUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    }

    /// DNS counts as degraded after this many consecutive failed lookups, for `lookupsMs` after the last. The
    /// node makes no test lookups.
    private static let lookupsMax = 3
    private static let lookupsMs = 300_000
    private static let brokerError = "the broker is unavailable: see the log"

    /// Nil without a broker.
    let tasks: TaskQueue?
    let meter = APIMeter()
    private let manager: RunManager
    private let warmup: NodeWarmup
    private let cluster: ClusterMember?
    private let startedAt = LoopInstant.now()
    private let state = Mutex(State())

    init(_ manager: RunManager, _ warmup: NodeWarmup, _ cluster: ClusterMember?, _ tasks: TaskQueue?) {
        self.tasks = tasks
        self.cluster = cluster
        self.manager = manager
        self.warmup = warmup
    }

    func enter(_ phase: Phase) {
        state.withLock { state in
            if state.phase != .stopping { state.phase = phase }
            state.known = nil
        }
    }

    var isStopping: Bool { state.withLock { $0.phase == .stopping } }

    /// Takes no runs or shards for a time, within which the node is removed from its cluster.
    func retire(forMs ms: Int) { state.withLock { $0.retiresUntil = LoopInstant.now().advanced(byMs: ms) } }

    /// Invalidates the cached readiness.
    func changed() { state.withLock { $0.known = nil } }

    /// The health of each component. The route needs no key, so it must name no path or server.
    func report() -> Report {
        var components: [String: Component] = [:]
        if let error = writeFault {
            components["store"] = Component(status: "down", error: error)
        } else if let error = diskFault {
            components["store"] = Component(status: "degraded", error: error)
        } else {
            components["store"] = Component(status: "up")
        }
        func part(_ name: String, isDegraded: Bool, _ error: String) {
            components[name] = Component(
                status: isDegraded ? "degraded" : "up", error: isDegraded ? error : nil)
        }
        let look = manager.pulse.last
        let paused = look.runs.values.count { $0.pause != nil }
        part("queue", isDegraded: paused > 0, "runs waiting for disk space: \(paused)")
        if tasks?.isConnected == false { part("queue", isDegraded: true, Self.brokerError) }
        components.merge(registeredComponents(failingSinks: Array(manager.pulse.failingSinks))) { $1 }
        part("cache", isDegraded: manager.cache.hasFailed, "the response cache is unavailable: see the log")
        let lookups =
            look.totals.failedLookups.map { $1.milliseconds(to: .now()) < Self.lookupsMs ? $0 : 0 } ?? 0
        part(
            "dns", isDegraded: lookups >= Self.lookupsMax,
            "\(lookups) DNS lookups failed since the last response")
        let outage = manager.runtime.outage
        if let outage, outage.part == .resolver { part("dns", isDegraded: true, outage.description) }
        part("network", isDegraded: outage != nil, outage?.description ?? "")
        part(
            "api", isDegraded: meter.isNearConnectionLimit,
            "three quarters of the API's connections are in use: raise the limit of open files")
        if manager.pulse.isCopyingLists.load(ordering: .relaxed) {
            part("job_lists", isDegraded: true, "the node is still copying the lists of jobs")
        }
        components["raft"] = cluster?.report.health ?? Component(status: "not_configured")
        if manager.setup.configuration.cache.backend == .raftRocksDB, cluster?.raft.status.leader == nil {
            part("cache", isDegraded: true, "the shared cache is unavailable without a Raft leader")
        }
        let states = Set(components.values.map(\.status))
        let status = states.contains("down") ? "down" : states.contains("degraded") ? "degraded" : "up"
        return Report(
            status: status, version: Engine.version,
            uptimeSeconds: startedAt.milliseconds(to: .now()) / 1_000, components: components)
    }

    /// Why the data directory cannot be written. Nil if it can.
    private var writeFault: String? { NodeResources.writeFault(at: manager.files.path) }

    /// Why the disk counts as low. Nil if it does not.
    var diskFault: String? { NodeResources.diskFault(at: manager.files.path, manager.setup.configuration) }

    /// The state of each enabled sink, by name. A sink that is down does not make the node unready, because
    /// its items wait on disk.
    var sinkChecks: [String: Check] {
        let (failing, unreached) = (manager.pulse.failingSinks, warmup.unreached)
        let isWarmingUp = state.withLock { $0.phase == .warmingUp }
        var checks: [String: Check] = [:]
        for (name, _) in manager.setup.usedSinks {
            let (attempts, durationMs) = (unreached[.sink(name)], warmup.durationMs(of: .sink(name)))
            let isDown = attempts != nil || failing.contains(name)
            checks[name] = Check(
                status: isDown ? "degraded" : isWarmingUp && durationMs == nil ? "checking" : "ok",
                durationMs: Double(durationMs ?? 0),
                error: isDown ? "cannot deliver items: see the log" : nil,
                attempts: attempts)
        }
        return checks
    }

    /// The health of the sinks, and of the downloaders if the node has any.
    private func registeredComponents(failingSinks: [String]) -> [String: Component] {
        var (sinks, downloaders) = (Set(failingSinks), Set<String>())
        for component in warmup.unreached.keys {
            switch component {
            case .sink(let name): sinks.insert(name)
            case .downloader(let name): downloaders.insert(name)
            }
        }
        func health(_ failing: Set<String>, _ effect: String) -> Component {
            guard !failing.isEmpty else { return Component(status: "up") }
            let names = failing.sorted().joined(separator: ", ")
            return Component(status: "degraded", error: "\(effect) \(names): see the log")
        }
        var components = ["sinks": health(sinks, "cannot deliver items to")]
        if !manager.setup.checkedDownloaders.isEmpty {
            components["downloaders"] = health(downloaders, "cannot fetch with")
        }
        return components
    }

    /// The readiness checks, cached for `limits.readiness_cache_ms`.
    func readiness() async -> Readiness {
        let now = LoopInstant.now()
        let cacheMs = manager.setup.configuration.limits.readinessCacheMs
        if let known = state.withLock({ $0.known }), known.at.milliseconds(to: now) < cacheMs {
            return known.readiness
        }
        return await GlobalPool.run { await checkReadiness(at: now) }
    }

    private func checkReadiness(at now: LoopInstant) async -> Readiness {
        let phase = state.withLock { $0.phase }
        var checks: [String: Check] = [:]
        func check(_ name: String, _ fault: () -> String?) {
            let began = LoopInstant.now()
            let error = fault()
            checks[name] = Check(
                status: error == nil ? "ok" : "failed",
                durationMs: Double(LoopInstant.now().nanoseconds - began.nanoseconds) / 1_000_000,
                error: error)
        }
        let subjects = tasks == nil ? "sinks" : "sinks and its broker"
        check("warmup") { phase == .warmingUp ? "the node is checking its \(subjects): see the log" : nil }
        if phase == .warmingUp {
            checks["warmup"]?.attempts = max(warmup.unreached.values.max() ?? 0, tasks?.failedAttempts ?? 0)
        }
        check("disk") { writeFault }
        if let word = manager.gates.all(at: .now())["disk"] {
            checks["disk"]?.status = word.isReady ? "ok" : "failed"
            checks["disk"]?.error = word.isReady ? nil : "operator override: \(word.reason)"
        }
        check("disk_space") { diskFault }
        check("memory") { NodeResources.memoryFault(manager.setup.configuration) }
        if let tasks { check("queue") { tasks.isConnected ? nil : Self.brokerError } }
        if let cluster { check("raft") { cluster.report.notReadyReason } }
        let isPaused = await manager.table.paused.contains(.node)
        check("pause") { isPaused ? "the node is paused: POST /control/resume" : nil }
        let streams = await streamCheck()
        if streams?.status == "failed" { checks["streams"] = streams }
        let status =
            switch phase {
            case .warmingUp: "warming_up"
            case .stopping: "stopping"
            case .open where isPaused: "paused"
            case .open: checks.values.contains { $0.error != nil } ? "not_ready" : "ready"
            }
        for (name, check) in sinkChecks { checks["sink:" + name] = check }
        checks["streams"] = streams
        let readiness = Readiness(status: status, checks: checks)
        state.withLock { state in
            if state.phase == phase { state.known = (readiness, now) }
        }
        return readiness
    }

    /// Nil without a stream module. One stream's trouble does not make the node unready for the others.
    private func streamCheck() async -> Check? {
        guard manager.setup.modules.contains(where: { $0.traits.stream != nil }) else { return nil }
        let (failed, all) = await manager.read { table in
            (table.standingRuns.count { table.hasFailed(standingRun: $0.id) }, table.standingRuns.count)
        }
        guard case let refusing = max(failed, manager.intakeRefusals.count), refusing > 0 else {
            return Check(status: "ok", durationMs: 0)
        }
        return Check(
            status: failed > 0 && failed == all ? "failed" : "degraded", durationMs: 0,
            error: "streams that take no tasks: \(refusing); see the log")
    }

    /// Whether the cluster may place runs on this node.
    func acceptsRuns() async -> Bool {
        guard state.withLock({ $0.phase == .open && $0.retiresUntil <= .now() }),
            await !manager.ownPauses.contains(.node),
            await !manager.table.isBackingOff(at: .now())
        else {
            return false
        }
        return diskFault == nil && writeFault == nil && manager.gates.refusal(of: [], at: .now()) == nil
    }

    /// Whether the broker or a sharded run may still bring work to a node that has none.
    @Sendable func expectsWork() async -> Bool {
        if cluster?.shards?.hasWork == true { return true }
        return await tasks?.isIdle() == false
    }

    // MARK: Gates and overrides

    /// Why new runs of these modules are refused, if they are. A pause only keeps runs queued.
    func refusal(of modules: [String]) async -> String? {
        if let reason = manager.gates.refusal(of: modules, at: .now()) { return reason }
        let checks = await readiness().checks
        // The first warm-up attempt is brief, so a run is accepted and waits for it.
        if let warmup = checks["warmup"], warmup.attempts ?? 0 > 0 { return warmup.error }
        return checks["disk"]?.error
    }

    /// Every check, with the modules that depend on it.
    func components() async -> [String: ComponentView] {
        let now = WallClockInstant.now()
        let words = manager.gates.all(at: now)
        let modules = manager.setup.modules.map(\.name)
        func word(_ name: String) -> ComponentView.Word? {
            words[name].map { word in
                .init(
                    state: word.isReady ? "ready" : "not_ready", reason: word.reason,
                    secsLeft: word.untilMs.map { Int($0 - now.milliseconds) / 1_000 })
            }
        }
        var all: [String: ComponentView] = [:]
        for (name, check) in await readiness().checks {
            all[name] = ComponentView(
                status: check.status, error: check.error,
                gates: ["warmup", "disk", "raft"].contains(name) ? modules : [],
                override: word(name))
        }
        let breakers = await manager.table.breakers
        for module in modules {
            let name = "module:" + module
            var error = manager.gates.refusal(of: [module], at: now)
            if error == nil, let until = breakers[module]?.opensAt(after: now) {
                error = "recent runs failed: circuit breaker open until \(until) (limits.breaker_open_ms)"
            }
            all[name] = ComponentView(
                status: error == nil ? "ok" : "failed", error: error, gates: [module], override: word(name))
        }
        return all
    }
}
