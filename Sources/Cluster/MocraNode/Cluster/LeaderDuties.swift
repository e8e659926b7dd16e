import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// What only the Raft leader does: it expires leases, drops removed nodes, raises the command version and
/// fires cron schedules. Every command is conditional, so a deposed leader that still sends one does no harm.
actor LeaderDuties {
    /// How long a new leader waits before it hands over because of its clock. The members' clock offsets are
    /// outdated until each has renewed its lease.
    private static let settleMs = 10_000
    /// The minimum interval between eviction warnings, since a busy cluster evicts a run for each one that
    /// ends.
    private static let evictionWarningMs = 600_000

    private let client: ControlClient
    private let schedules: ClusterSchedules
    private let log: Logger
    private let ownVersion: UInt8
    private var leadership: (term: UInt64, since: LoopInstant)?
    /// The last renewal seen of each live node, on this node's monotonic clock.
    private var seen: [MemberID: (renewals: UInt64, at: LoopInstant)] = [:]
    private var evictionsSeen = 0
    private var warnedAt: LoopInstant?

    init(_ client: ControlClient, _ schedules: ClusterSchedules, _ log: Logger, ownVersion: UInt8) {
        self.ownVersion = ownVersion
        self.client = client
        self.schedules = schedules
        self.log = log
    }

    func perform() async {
        let status = client.raft.status
        guard status.role == .leader, let member = status.memberID else { return }
        if leadership?.term != status.term {
            // Nobody could renew without a leader, so every node gets a full term from now.
            leadership = (status.term, .now())
            seen = [:]
        }
        warnOfEvictions()
        do throws(ClusterError) {
            try await expireLeases(status)
            try await raiseCommandVersion(status)
            if ClusterReport.clockSkewMs(of: member, client.replica) == nil {
                try await schedules.fireDue()
            } else if let since = leadership?.since, since.milliseconds(to: .now()) > Self.settleMs {
                log.error("this node's clock differs from the other nodes': handing over leadership")
                leadership?.since = .now()
                try await client.raft.transferLeadership(to: nil)
            }
        } catch {
            log.debug("a leader task will be retried: \(error)")
        }
    }

    private func warnOfEvictions() {
        let evictions = client.replica.read(\.runs.evictions)
        guard warnedAt?.milliseconds(to: .now()) ?? .max >= Self.evictionWarningMs,
            case let count = evictions.count - exchange(&evictionsSeen, with: evictions.count), count > 0
        else { return }
        warnedAt = .now()
        let owner = evictions.lastAccount.map { ", the last from account \($0.debugDescription)" } ?? ""
        log.warning(
            "the cluster holds too many finished runs: evicted \(count) before store.retention.runs\(owner)")
    }

    private func raiseCommandVersion(_ status: RaftStatus) async throws(ClusterError) {
        let members = status.members.map(\.id)
        let (used, understood) = client.replica.read {
            ($0.commandVersion, $0.commandVersion(understoodBy: members))
        }
        // This node's report is outdated if it has just restarted with an older build or a limit.
        let version = min(understood, ownVersion)
        guard version > used else { return }
        // A replica that lags may not know an older member yet. `send` checks the members again.
        try await client.raft.readBarrier()
        guard try await client.send(.raiseVersion(to: version)) == .done else { return }
        log.info("all nodes understand command version \(version), and the cluster now uses it")
    }

    private func expireLeases(_ status: RaftStatus) async throws(ClusterError) {
        let nodes = client.replica.read(\.nodes)
        let now = LoopInstant.now()
        seen = seen.filter { nodes[$0.key]?.renewals == $0.value.renewals }
        for (member, node) in nodes {
            guard node.isLive else {
                if !status.members.contains(where: { $0.id == member }) {
                    try await client.send(.forget(member: member))
                }
                continue
            }
            guard let last = seen[member] else {
                seen[member] = (node.renewals, now)
                continue
            }
            guard last.at.milliseconds(to: now) >= node.profile.leaseMs,
                try await client.send(.expire(member: member, renewals: last.renewals)) == .done
            else { continue }
            let effect =
                node.profile.shards == nil
                ? "its runs move unless it returns within raft.grace_ms" : "its shards move to other nodes"
            log.warning("the lease of node \(node.profile.name) expired: \(effect)")
        }
    }
}
