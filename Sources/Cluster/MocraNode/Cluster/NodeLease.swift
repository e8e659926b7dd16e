import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft
import Synchronization

/// Renews this node's lease through the Raft log. The node fetches only while it holds the lease.
final class NodeLease: Sendable {
    private struct State {
        /// When the last confirmed renewal was sent.
        var renewedAt: LoopInstant?
        var validUntil = LoopInstant(nanoseconds: 0)
        var wasAcquired = false
        /// How many renewals gave no lease because the cluster's command version is too old.
        var reports = 0
    }

    private let client: ControlClient
    private let manager: RunManager
    private let state = Mutex(State())

    init(_ client: ControlClient, _ manager: RunManager) {
        self.client = client
        self.manager = manager
    }

    var validUntil: LoopInstant { state.withLock { $0.validUntil } }
    var isValid: Bool { .now() < validUntil }

    /// Whether the node has ever held its lease, which shows that the replica has caught up.
    var wasAcquired: Bool { state.withLock { $0.wasAcquired } }

    /// Renews four times per term, and whenever the node's profile or availability changes.
    ///
    /// Below `CommandVersion.oldest`, a renewal only reports the node's version, and gives it no lease.
    func renewIfDue(acceptsRuns: Bool) async {
        let status = client.raft.status
        guard let member = status.memberID, status.leader != nil else { return }
        let problem = client.replica.read(\.versionProblem)
        let acceptsRuns = acceptsRuns && problem == nil
        let profile = ControlNode.Profile(manager.setup, hasNewFields: problem == nil)
        let known = client.replica.read { $0.nodes[member] }
        let sentAt = LoopInstant.now()
        let ageMs = state.withLock { $0.renewedAt?.milliseconds(to: sentAt) }
        let isCurrent = known?.profile == profile && ageMs != nil
        if isCurrent, known?.acceptsRuns == acceptsRuns, known?.isLive == true, let ageMs,
            ageMs < profile.leaseMs / 4
        {
            return
        }
        let command = ControlCommand.renew(
            member: member, profile: isCurrent ? nil : profile, acceptsRuns: acceptsRuns,
            wallClockMs: WallClockInstant.now().milliseconds)
        // The next tick retries, and health reports the missing lease.
        guard (try? await client.send(command)) == .done else { return }
        if let problem {
            let reports = state.withLock { state in
                state.renewedAt = sentAt
                state.reports += 1
                return state.reports
            }
            // A new cluster has raised its version before the second renewal.
            if reports == 2 { manager.log.warning("\(problem)") }
            return
        }
        // The leader waits a full term from when it applied the renewal. The margin covers clock drift.
        let validUntil = sentAt.advanced(byMs: Int(profile.leaseMs * 8 / 10))
        state.withLock { $0 = State(renewedAt: sentAt, validUntil: validUntil, wasAcquired: true) }
        await manager.extendLease(to: validUntil, of: member, client.replica)
    }

    /// Ends the lease early, so that runs which have not started move at once. No engine may be running.
    func release() async {
        guard let member = client.raft.status.memberID, wasAcquired,
            let renewals = client.replica.read({ $0.nodes[member]?.renewals })
        else { return }
        // If this fails, the lease expires at the end of its term.
        _ = try? await client.send(.expire(member: member, renewals: renewals))
    }
}

extension ControlNode.Profile {
    /// - Parameter hasNewFields: False while older members, which would drop those, may be running.
    fileprivate init(_ setup: NodeSetup, hasNewFields: Bool) {
        self.init(name: setup.nodeID)
        let configuration = setup.configuration
        capacity = configuration.crawler.taskConcurrency
        leaseMs = Int64(configuration.raft.leaseMs)
        graceMs = Int64(configuration.raft.graceMs)
        retentionMs = Int64(configuration.store.runsKeptMs)
        commandVersion = CommandVersion.allowed(by: configuration.raft)
        if configuration.raft.shards > 0 { shards = configuration.raft.shards }
        if hasNewFields {
            suffixList =
                PublicSuffixes.digest.map { String($0, radix: 16) } ?? "libpsl \(PublicSuffixes.builtInTime)"
        }
        for module in setup.modules {
            modules[module.name] = ControlNode.Module(module)
            if module.traits.locksPerAccount, hasNewFields {
                modules[module.name]?.locksPerAccount = true
            }
        }
    }
}

extension ControlNode.Module {
    init(_ module: NodeModule) {
        self.init(version: module.version)
        definition = module.definition
        cron = module.cron
        isLocked = module.traits.isLocked || module.traits.locksPerAccount
        hasRateLimit = module.traits.hasRateLimit
        seedDomains = module.traits.seedDomains
    }
}
