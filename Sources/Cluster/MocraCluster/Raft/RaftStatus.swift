package import MocraEngine
package import MocraRaft

/// One node's view of its Raft group.
package struct RaftStatus: Sendable {
    package struct Member: Sendable, Equatable {
        package var id: MemberID
        package var name: String
        package var address: String
        package var isVoter: Bool
        /// The time since this node last heard from the member. Nil for itself, and before any contact.
        package var lastContactMs: Int?
        /// Known to the leader only.
        package var matchIndex: UInt64?
        /// The member is this node, or is connected and was heard from within two election timeouts.
        package var isHealthy: Bool
    }

    package enum Role: String, Sendable { case unjoined, follower, candidate, leader, learner }

    package var clusterID: String?
    package var generation: UInt64 = 0
    package var memberID: MemberID?
    package var role = Role.unjoined
    package var term: UInt64 = 0
    package var commitIndex: UInt64 = 0
    package var appliedIndex: UInt64 = 0
    package var leader: MemberID?
    package var members: [Member] = []
    /// Why the node cannot join, was removed or has stopped working.
    package var error: String?
    package var warnings: [String] = []
    /// The entries appended to this node's log since it started, and their size. Both only grow.
    package var logEntries = 0
    package var logBytes = 0
    package var electionsWon = 0
    package var electionsLost = 0
    /// The time from `propose` to the local apply, for this node's proposals.
    package var commitDurations = DurationHistogram()

    package init() {}
}
