// Which messages of a stream are done: a cursor below which all are, and the gaps above it.
// Must not know the store; it says what is to be written.

import MocraStore

/// The acknowledgements of one stream of numbered messages.
///
/// Moving a cursor row costs one small write a commit, however many messages it passes. Only a message that
/// is done before one in front of it has its row deleted by itself.
struct AcknowledgementMachine: Sendable, Equatable {
    /// What the next commit has to write.
    struct Changes: Sendable, Equatable {
        var acknowledgedBelow: UInt64
        var deliveredBelow: UInt64
        /// Rows to be deleted one by one.
        var gaps: [UInt64]
        /// Rows that the cursor has passed since the last time, to be deleted as a range; nil: too few yet.
        var trimmed: Range<UInt64>?
    }

    /// Rows that are worth a range.
    static let trimMin: UInt64 = 8_192

    /// All below are done.
    private(set) var acknowledgedBelow: UInt64
    /// All below were handed out at least once.
    private(set) var deliveredBelow: UInt64
    /// Rows below are gone.
    private var trimmedBelow: UInt64
    /// Done, above the cursor.
    private var ahead: Set<UInt64> = []
    /// Of those, the ones whose rows are still there.
    private var gaps: [UInt64] = []
    private var isChanged = false

    /// A stream as it was read; rows below the cursor may still be there.
    init(acknowledgedBelow: UInt64 = 0, deliveredBelow: UInt64 = 0) {
        self.acknowledgedBelow = acknowledgedBelow
        self.deliveredBelow = max(acknowledgedBelow, deliveredBelow)
        trimmedBelow = 0
    }

    /// A message whose row was not there any more when the stream was read: it is done, and nothing is to be
    /// written of it.
    mutating func acknowledgedBefore(_ sequence: UInt64) {
        let wasChanged = isChanged
        acknowledge(sequence)
        if gaps.last == sequence { gaps.removeLast() }
        isChanged = wasChanged
    }

    /// The message is handed out for the first time.
    mutating func delivered(_ sequence: UInt64) {
        guard sequence >= deliveredBelow else { return }
        deliveredBelow = sequence + 1
        isChanged = true
    }

    /// The message is done.
    mutating func acknowledge(_ sequence: UInt64) {
        precondition(sequence >= acknowledgedBelow, "a message is done once")
        isChanged = true
        guard sequence == acknowledgedBelow else {
            ahead.insert(sequence)
            gaps.append(sequence)
            return
        }
        acknowledgedBelow += 1
        while !ahead.isEmpty, ahead.remove(acknowledgedBelow) != nil { acknowledgedBelow += 1 }
        deliveredBelow = max(deliveredBelow, acknowledgedBelow)
    }

    /// What is to be written now; nil: nothing. Its owner writes it, or never anything again.
    mutating func take() -> Changes? {
        guard isChanged else { return nil }
        isChanged = false
        // What the cursor has passed by now needs no delete of its own.
        let left = gaps.filter { $0 >= acknowledgedBelow }
        gaps.removeAll(keepingCapacity: true)
        var trimmed: Range<UInt64>?
        if acknowledgedBelow - trimmedBelow >= Self.trimMin {
            trimmed = trimmedBelow..<acknowledgedBelow
            trimmedBelow = acknowledgedBelow
        }
        return Changes(
            acknowledgedBelow: acknowledgedBelow, deliveredBelow: deliveredBelow, gaps: left,
            trimmed: trimmed)
    }
}
