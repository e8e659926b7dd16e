import MocraCluster
import MocraEngine
import MocraRaft

/// The cluster as this node sees it, for status, health and metrics.
struct ClusterReport: Sendable {
    struct Summary: Encodable, Sendable {
        struct Node: Encodable, Sendable {
            var id: String
            var name: String
            var address: String
            var role: String
            var healthy: Bool
            var lastContactMs: Int?
            var matchIndex: UInt64?
            /// Whether it holds a lease.
            var live: Bool
            var runs: Int
            var shards: Int?
            var modules: [String: Int]
            /// Nil until the node has reported.
            var commandVersion: UInt8?
            var fault: ControlNode.Fault?
        }

        var clusterId: String?
        var generation: UInt64
        var node: String
        var role: String
        var term: UInt64
        var commitIndex: UInt64
        var appliedIndex: UInt64
        var leader: String?
        var votersWanted: Int
        var commandVersion: UInt8
        var warnings: [String]
        var nodes: [Node]
        /// Both are nil in a cluster without shards.
        var shards: Int?
        var handovers: Int?
    }

    /// A clock that is further from the others' median is reported, and its node fires no schedule.
    private static let skewMsMax: Int64 = 30_000

    private let status: RaftStatus
    private let setup: NodeSetup
    private let hasLease: Bool
    /// This node's current fault, which the control state may not have yet.
    private let fault: ControlNode.Fault?
    private let unsuitable: [MemberID: String]
    private let commandVersion: UInt8
    private let versionProblem: String?
    private let nodes: [MemberID: ControlNode]
    private let activeRuns: [MemberID: Int]
    private let unplacedRuns: Int
    private let shards: ShardTable?
    private let skewsMs: [MemberID: Int64]

    init(_ client: ControlClient, _ setup: NodeSetup, hasLease: Bool, fault: ControlNode.Fault?) {
        status = client.raft.status
        self.setup = setup
        (self.hasLease, self.fault) = (hasLease, fault)
        unsuitable = client.replica.read { ShardCandidates($0).unsuitable }
        let (nodes, open) = client.replica.read { ($0.nodes, $0.runs.open) }
        self.nodes = nodes
        (shards, commandVersion) = client.replica.read { ($0.shards, $0.commandVersion) }
        versionProblem = client.replica.read(\.versionProblem)
        let owners = open.filter { $0.phase == .active }.compactMap(\.owner)
        activeRuns = Dictionary(owners.map { ($0, 1) }, uniquingKeysWith: +)
        unplacedRuns = open.count { $0.phase == .queued }
        skewsMs = client.replica.read { state in
            let live = nodes.filter(\.value.isLive).map { member, node in
                (member, state.clockSkewMs(of: member, offsetMs: node.clockOffsetMs))
            }
            return Dictionary(uniqueKeysWithValues: live.filter { abs($0.1) > Self.skewMsMax })
        }
    }

    /// How far this node's wall clock is off right now; nil if it is within the limit.
    static func clockSkewMs(of member: MemberID, _ replica: ControlReplica) -> Int64? {
        let offsetMs = WallClockInstant.now().milliseconds - replica.clusterTimeMs
        let skewMs = replica.read { $0.clockSkewMs(of: member, offsetMs: offsetMs) }
        return abs(skewMs) > skewMsMax ? skewMs : nil
    }

    var summary: Summary {
        let clocks = skewsMs.sorted { $0.key < $1.key }.map { member, skewMs in
            "the clock of node \(nodes[member]?.profile.name ?? "") is \(abs(skewMs) / 1_000) s"
                + " \(skewMs > 0 ? "ahead of" : "behind") the other nodes: check its time synchronization"
        }
        let unsharded = nodes.values.filter { shards != nil && $0.isLive && $0.profile.shards == nil }.map {
            "node \($0.profile.name) takes no shards: set raft.shards = \(shards?.shards.count ?? 0) on it"
        }
        let raft: [String] = [status.error].compactMap(\.self) + status.warnings.filter { $0 != status.error }
        return Summary(
            clusterId: status.clusterID, generation: status.generation, node: setup.nodeID,
            role: status.role.rawValue, term: status.term, commitIndex: status.commitIndex,
            appliedIndex: status.appliedIndex, leader: status.members.first { $0.id == status.leader }?.name,
            votersWanted: setup.configuration.raft.voters, commandVersion: commandVersion,
            warnings: raft + clocks + unsharded.sorted() + faultWarnings + versionWarnings + suffixWarnings,
            nodes: status.members.sorted { $0.name < $1.name }.map(node), shards: shards?.shards.count,
            handovers: shards?.handovers)
    }

    private var faultWarnings: [String] {
        status.members.sorted { $0.name < $1.name }.compactMap { member in
            if let fault = fault(of: member) { return "node \(member.name) \(fault.effect)" }
            return unsuitable[member.id].map {
                "node \(member.name) takes no shards while other nodes have the module version of run \($0)"
            }
        }
    }

    /// Nodes with different lists disagree on which hosts share a budget, a weight and cookies.
    private var suffixWarnings: [String] {
        let profiles = nodes.values.filter { $0.isLive && $0.profile.suffixList != nil }.map(\.profile)
        let groups = Dictionary(grouping: profiles, by: \.suffixList).values.map { group in
            group.map(\.name).sorted().joined(separator: ", ")
        }
        guard groups.count > 1 else { return [] }
        return [
            "the nodes have different public suffix lists (\(groups.sorted().joined(separator: " | "))):"
                + " give them all the same file in MOCRA_PUBLIC_SUFFIX_LIST"
        ]
    }

    private func fault(of member: RaftStatus.Member) -> ControlNode.Fault? {
        if member.id == status.memberID { return fault }
        return nodes[member.id].flatMap { $0.isLive ? $0.fault : nil }
    }

    /// Warnings about members that may not understand the cluster's command version: unreachable ones that
    /// never reported a version, and those that report a lower one.
    private var versionWarnings: [String] {
        let uses = "the cluster uses command version \(commandVersion)"
        return status.members.sorted { $0.name < $1.name }.compactMap { member in
            guard let reported = nodes[member.id]?.profile.commandVersion else {
                guard commandVersion > CommandVersion.initial, !member.isHealthy else { return nil }
                return "node \(member.name) has never reported, and \(uses): upgrade the node or remove it"
            }
            if let versionProblem, reported < CommandVersion.oldest, nodes[member.id]?.isLive == true {
                return "node \(member.name) reports command version \(reported): \(versionProblem)"
            }
            guard reported < commandVersion else { return nil }
            return "node \(member.name) reports command version \(reported), but \(uses) and cannot go back"
        }
    }

    /// Why the cluster makes this node unready, or nil. `/ready` shows it without an API key, so it names no
    /// node or address.
    var notReadyReason: String? {
        // The disk has its own check.
        membershipProblem ?? fault.flatMap { $0 == .broker ? "this node \($0.effect)" : nil }
    }

    private var membershipProblem: String? {
        if status.role == .unjoined {
            return "this node is not a member of a cluster: see mocra cluster status"
        }
        if status.leader == nil { return "the cluster has no leader, or this node cannot reach it" }
        return hasLease ? nil : versionProblem ?? "this node does not hold its lease"
    }

    var health: NodeHealth.Component {
        if let reason = membershipProblem { return .init(status: "down", error: reason) }
        if let fault { return .init(status: "degraded", error: "this node \(fault.effect)") }
        let faulty = status.members.count { fault(of: $0) != nil }
        if faulty > 0 {
            return .init(status: "degraded", error: "\(faulty) of \(status.members.count) nodes cannot work")
        }
        let missing = status.members.count { !$0.isHealthy }
        if missing > 0 {
            return .init(
                status: "degraded", error: "\(missing) of \(status.members.count) nodes are unreachable")
        }
        guard skewsMs.isEmpty else { return .init(status: "degraded", error: "the nodes' clocks differ") }
        return .init(status: "up")
    }

    func writeMetrics(_ writer: inout MetricsWriter) {
        let peers = status.members.filter { $0.id != status.memberID }
        let gauges: [(String, String, Int)] = [
            ("raft_term", "Current Raft term.", Int(clamping: status.term)),
            ("raft_commit_index", "Highest committed log index.", Int(clamping: status.commitIndex)),
            ("raft_applied_index", "Highest applied log index.", Int(clamping: status.appliedIndex)),
            ("raft_is_leader", "1 if this node is the leader.", status.role == .leader ? 1 : 0),
            ("raft_has_leader", "1 if this node knows a leader.", status.leader == nil ? 0 : 1),
            ("raft_voters", "Voting members.", status.members.count(where: \.isVoter)),
            ("raft_peers", "Other members, including learners.", peers.count),
            ("raft_peers_healthy", "Other members that are reachable.", peers.count(where: \.isHealthy)),
            ("cluster_nodes_live", "Nodes that hold a lease.", nodes.values.count(where: \.isLive)),
            ("cluster_node_fault", "1 if this node has lost its broker or its disk.", fault == nil ? 0 : 1),
            ("cluster_runs_unplaced", "Queued runs that wait for a node.", unplacedRuns),
        ]
        for (name, help, value) in gauges { writer.single("mocra_" + name, .gauge, help, Double(value)) }
        writer.single(
            "mocra_raft_log_entries_total", .counter, "Entries written to the Raft log.",
            Double(status.logEntries))
        writer.single(
            "mocra_raft_log_bytes_total", .counter, "Bytes written to the Raft log.", Double(status.logBytes))
        writer.family("mocra_raft_elections_total", .counter, "Elections that this node started, by result.")
        writer.sample(status.electionsWon, ["result": "won"])
        writer.sample(status.electionsLost, ["result": "lost"])
        writer.family("mocra_raft_commit_seconds", .histogram, "Latency of this node's proposals.")
        writer.histogram(status.commitDurations, [:])
    }

    private func node(_ member: RaftStatus.Member) -> Summary.Node {
        Summary.Node(
            id: "\(member.id)", name: member.name, address: member.address,
            role: member.id == status.leader ? "leader" : member.isVoter ? "voter" : "learner",
            healthy: member.isHealthy && fault(of: member) == nil, lastContactMs: member.lastContactMs,
            matchIndex: member.matchIndex,
            live: nodes[member.id]?.isLive ?? false, runs: activeRuns[member.id] ?? 0,
            shards: shards?.shards.count { $0.owner == member.id },
            modules: nodes[member.id]?.profile.modules.mapValues(\.version) ?? [:],
            commandVersion: nodes[member.id]?.profile.commandVersion, fault: fault(of: member))
    }
}
