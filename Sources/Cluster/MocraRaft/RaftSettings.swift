/// The timing and flow control limits of a `RaftCore`.
package struct RaftSettings: Sendable {
    package var heartbeatMs: Int
    /// A follower starts an election after 1 to 1.4 times this without a message from the leader.
    package var electionTimeoutMs: Int
    /// The entries or commands in one message. A larger entry travels alone.
    package var messageBytesMax = 1 << 20
    /// Unacknowledged append messages per follower.
    package var inFlightMessagesMax = 64
    /// Unacknowledged entries per follower. The last message may exceed it.
    package var inFlightBytesMax = 8 << 20
    /// The leader refuses proposals while it has this much uncommitted.
    package var uncommittedBytesMax = 64 << 20
    /// The committed entries in one `Ready`.
    package var applyBytesMax = 4 << 20

    package init(heartbeatMs: Int, electionTimeoutMs: Int) {
        self.heartbeatMs = heartbeatMs
        self.electionTimeoutMs = electionTimeoutMs
    }
}
