/// The deterministic state machine that a `RaftNode` replicates.
///
/// Isolation: the node calls these methods one at a time and in log order, on the Raft thread once it has
/// started. They must not block.
package protocol ReplicatedState: AnyObject, Sendable {
    /// Applies a committed command. Throwing, as for an unknown command version, stops the member.
    func apply(_ command: [UInt8], index: UInt64) throws(ClusterError) -> [UInt8]
    /// Captures the current state cheaply. The closure encodes it on another thread.
    func snapshot() -> @Sendable () -> [UInt8]
    /// Replaces the state with an encoded snapshot.
    func restore(_ snapshot: [UInt8]) throws(ClusterError)
}
