/// What the leader knows about one peer's log, and the flow control of appends to it.
struct Progress {
    enum Mode {
        /// Looks for the last matching entry, with one empty append at a time.
        case probe
        /// Sends entries without waiting for acknowledgements, up to the in-flight limits.
        case replicate
        /// Waits while the driver streams a snapshot.
        case snapshot
    }

    let id: MemberID
    private(set) var mode = Mode.replicate
    private(set) var matchIndex: UInt64 = 0
    /// The previous index of the next append.
    private var sentIndex: UInt64
    private var inFlight: [(lastIndex: UInt64, bytes: Int)] = []
    private var inFlightBytes = 0
    private var isProbeDue = false
    private var hasAdvancedSinceHeartbeat = true
    private var sentCommit: UInt64 = 0

    var lastContactMs: Int64?
    var acknowledgedRound: UInt64 = 0
    /// When the leader stops sending to this peer, which has been removed.
    var dropAtMs: Int64?

    /// Assumes that the peer has the log through `lastIndex`; a rejection corrects that.
    init(id: MemberID, lastIndex: UInt64) {
        self.id = id
        sentIndex = lastIndex
    }

    // MARK: Events

    mutating func accepted(_ index: UInt64, log: RaftLog) {
        guard index >= matchIndex, index <= log.lastIndex else { return }
        if index > matchIndex { hasAdvancedSinceHeartbeat = true }
        matchIndex = index
        if mode == .replicate {
            let count = inFlight.firstIndex { $0.lastIndex > index } ?? inFlight.count
            for message in inFlight[..<count] { inFlightBytes -= message.bytes }
            inFlight.removeFirst(count)
            sentIndex = max(sentIndex, index)
        } else if index >= log.baseIndex {
            enter(.replicate, at: index)
        }
    }

    /// Returns true if the peer needs a snapshot.
    mutating func rejected(_ index: UInt64, hintIndex: UInt64, hintTerm: UInt64, log: RaftLog) -> Bool {
        let isCurrent = mode == .probe ? index == sentIndex : mode == .replicate && index <= sentIndex
        guard isCurrent, index > matchIndex else { return false }
        let guess = log.lastIndex(upTo: min(hintIndex, index - 1), withTermUpTo: hintTerm) ?? 0
        guard max(guess, matchIndex) >= log.baseIndex else {
            enter(.snapshot, at: log.snapshot.index)
            return true
        }
        enter(.probe, at: max(guess, matchIndex))
        isProbeDue = true
        return false
    }

    /// After a failure the probe waits for the next heartbeat, which paces the retries.
    mutating func snapshotEnded(succeeded: Bool) {
        guard mode == .snapshot else { return }
        enter(.probe, at: sentIndex)
        isProbeDue = succeeded
    }

    mutating func unreachable() {
        if mode == .replicate, matchIndex < sentIndex { enter(.probe, at: sentIndex) }
    }

    /// Schedules an empty append if the peer is stalled. The response reveals what was lost.
    mutating func heartbeatElapsed() {
        isProbeDue = mode == .probe || (matchIndex < sentIndex && !hasAdvancedSinceHeartbeat)
        hasAdvancedSinceHeartbeat = false
    }

    // MARK: Messages

    /// The next append that the peer should get now, if any.
    mutating func nextAppend(log: RaftLog, settings: RaftSettings) -> Message.Body? {
        guard mode != .snapshot else { return nil }
        if sentIndex < log.baseIndex {
            // Only a rejection starts a snapshot, so none is sent to a peer that is down.
            enter(.probe, at: log.baseIndex)
            isProbeDue = true
        }
        let hasCapacity =
            inFlight.count < settings.inFlightMessagesMax && inFlightBytes < settings.inFlightBytesMax
        let sendsEntries = mode == .replicate && sentIndex < log.lastIndex && hasCapacity
        let previous = sentIndex
        guard sendsEntries || isProbeDue, let previousTerm = log.term(at: previous) else { return nil }
        var entries: [Entry] = []
        if sendsEntries {
            entries = log.entries(after: previous, through: log.lastIndex, bytesMax: settings.messageBytesMax)
            sentIndex += UInt64(entries.count)
            let bytes = log.bytes(after: previous, through: sentIndex)
            inFlight.append((sentIndex, bytes))
            inFlightBytes += bytes
        }
        isProbeDue = false
        sentCommit = min(log.commitIndex, sentIndex)
        return .append(
            previousIndex: previous, previousTerm: previousTerm, entries: entries, commit: log.commitIndex)
    }

    /// Whether the peer must be told that entries it was sent have committed. If so, the caller must tell it.
    mutating func takeCommitNotice(_ commitIndex: UInt64) -> Bool {
        guard mode == .replicate, sentCommit < min(commitIndex, sentIndex) else { return false }
        sentCommit = min(commitIndex, sentIndex)
        return true
    }

    private mutating func enter(_ new: Mode, at index: UInt64) {
        mode = new
        sentIndex = index
        isProbeDue = false
        inFlight.removeAll(keepingCapacity: true)
        inFlightBytes = 0
    }
}
