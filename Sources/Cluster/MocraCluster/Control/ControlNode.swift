/// A node as the control state records it: what it can run, and its lease.
package struct ControlNode: Codable, Sendable, Equatable {
    /// What placement and cron need to know about a module.
    package struct Module: Codable, Sendable, Equatable {
        package var version: Int
        /// A digest of a declared module with its seed lists, which can differ within one version.
        package var definition: String?
        package var cron: String?
        package var isLocked = false
        /// True if each account has its own lock. Nil before `CommandVersion.isolation`.
        package var locksPerAccount: Bool?
        package var hasRateLimit = false
        package var seedDomains: [String] = []

        package init(version: Int) { self.version = version }
    }

    /// The part of a node's configuration that the cluster acts on.
    package struct Profile: Codable, Sendable, Equatable {
        package var name: String
        package var modules: [String: Module] = [:]
        /// Maximum concurrent runs.
        package var capacity = 8
        package var leaseMs: Int64 = 10_000
        /// How long started runs wait for the node after its lease has expired.
        package var graceMs: Int64 = 30_000
        /// How long finished runs are retained.
        package var retentionMs: Int64 = 2_592_000_000
        /// `raft.shards`. Nil for a node that takes no shards.
        package var shards: Int?
        /// The newest `CommandVersion` that the node understands and is configured to allow.
        package var commandVersion = CommandVersion.supported
        /// Identifies the node's public suffix list. Nil before `CommandVersion.votes`.
        package var suffixList: String?

        package init(name: String) { self.name = name }
    }

    /// Why a node with a lease cannot work. The names are part of the Raft log's format.
    package enum Fault: String, Codable, Sendable {
        case broker, disk, network
    }

    package var profile: Profile
    /// Counts lease renewals, so that an expiry applies only if no renewal overtook it.
    package var renewals: UInt64 = 0
    /// When the lease expired, in cluster time; nil while it is valid.
    package var expiredAtMs: Int64?
    /// False while the node is warming up, paused or stopping.
    package var acceptsRuns = false
    /// The rate-limited sharded runs for which this node has work. The nodes that list a run share its
    /// limits.
    package var busyRuns: [String]?
    /// The node's wall clock minus cluster time, at its last renewal.
    package var clockOffsetMs: Int64 = 0
    /// When `profile` last changed, in cluster time.
    package var changedAtMs: Int64 = 0

    package var fault: Fault?
    /// When `fault` was last set or cleared, in cluster time.
    package var faultChangedAtMs: Int64?

    /// Whether it has been without a fault for a whole lease term. Nodes recover from a common fault at
    /// different moments, and the first one must not attract the others' work.
    package func isProven(atMs nowMs: Int64) -> Bool {
        fault == nil && faultChangedAtMs.map { nowMs - $0 >= profile.leaseMs } != false
    }

    package var isLive: Bool { expiredAtMs == nil }
}
