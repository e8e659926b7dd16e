/// What the control state knows about a shard's journal. It shows whether the broker has lost records.
package struct JournalHistory: Sendable, Equatable {
    /// Where a journal was rewritten. Earlier records, and copies from earlier epochs, are invalid.
    package struct Restart: Codable, Sendable, Equatable {
        package var epoch: FencingToken
        /// The offset of the new snapshot's first record.
        package var offset: Int64

        package init(epoch: FencingToken, offset: Int64) { (self.epoch, self.offset) = (epoch, offset) }
    }

    /// The journal has at least this many records.
    package var sequence: UInt64
    /// The latest epoch in which an owner has written. Nil if no owner has reported one.
    package var epoch: FencingToken?
    package var restart: Restart?

    package init(sequence: UInt64, epoch: FencingToken? = nil, restart: Restart? = nil) {
        self.sequence = sequence
        self.epoch = epoch
        self.restart = restart
    }

    func isReached(by position: JournalPosition) -> Bool {
        guard let epoch else { return position.sequence >= sequence }
        return position.epoch.map { ($0, position.sequence) >= (epoch, sequence) } ?? false
    }
}
