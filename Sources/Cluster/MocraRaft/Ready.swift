/// The work that `RaftCore` has for its driver.
///
/// Nothing in a `Ready` waits for its `write`: the core holds back whatever depends on a write until
/// `didPersist`. Send `messages` first, so that the followers' fsync overlaps the leader's.
///
///     while let ready = core.ready() {
///         send(ready.messages)
///         apply(ready.committed)
///         if let ticket = ready.readableTicket { serveReads(through: ticket) }
///         if let write = ready.write { store(write); core.didPersist(write.id) }
///     }
///
/// The driver may instead store writes on another thread, in order, and keep using the core meanwhile.
package struct Ready: Sendable, Equatable {
    /// One atomic write to stable storage.
    package struct Write: Sendable, Equatable {
        package var id: UInt64
        package var hardState: HardState
        /// A received snapshot, which replaces the entire stored log before `entries` are added. The driver
        /// also restores its state machine from it before it calls `didPersist`.
        package var snapshot: SnapshotMetadata?
        /// These replace every stored entry from the first one's index on.
        package var entries: [Entry]
        /// False if only the commit index changed. That happens at most once per heartbeat interval.
        package var mustSync: Bool

        package init(
            id: UInt64, hardState: HardState, snapshot: SnapshotMetadata?, entries: [Entry], mustSync: Bool
        ) {
            self.id = id
            self.hardState = hardState
            self.snapshot = snapshot
            self.entries = entries
            self.mustSync = mustSync
        }
    }

    package var messages: [Message] = []
    /// Entries to apply, in order. Each is handed out once, and is already durable on this member.
    package var committed: [Entry] = []
    /// Once `committed` is applied, local reads are linearizable for all tickets up to this one.
    package var readableTicket: UInt64?
    package var write: Write?

    package init() {}
}
