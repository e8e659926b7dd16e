/// One member of a Raft group, as a pure state machine: time, messages and requests go in, and `Ready` values
/// come out. The driver owns the disk, the network and the clock.
///
/// Each turn of the driver calls `tick`, then any number of `step`, `propose` and `requestRead`, and then
/// `ready` until it returns nil. Batching and timeouts happen in `ready`, so messages that queued up during
/// a stall count before a timeout does.
package struct RaftCore: Sendable {
    /// A learner is a follower.
    package enum Role: Sendable {
        case follower, preCandidate, candidate, leader
    }

    /// The leader's view of a peer.
    package struct PeerStatus: Sendable, Equatable {
        package var matchIndex: UInt64
        /// Whether it is close enough to the leader to be promoted.
        var isCaughtUp: Bool
    }

    package let id: MemberID
    package private(set) var role = Role.follower
    package private(set) var term: UInt64
    package private(set) var leader: MemberID?
    package private(set) var electionsWon = 0
    package private(set) var electionsLost = 0

    private let settings: RaftSettings
    private var nowMs: Int64
    /// The time of the last message from a leader.
    private var leaderContactMs: Int64?
    private var vote: MemberID?
    private var votesGranted: [MemberID] = []
    private var log: RaftLog
    private var outbox: Outbox
    private var timer: ElectionTimer
    private var reads: ReadTickets
    private var leadership: Leadership?
    private var commandsToForward: [[UInt8]] = []

    /// The latest write handed to the driver.
    private var written: (id: UInt64, hardState: HardState, atMs: Int64)
    private var persistedID: UInt64 = 0
    /// The write that holds this candidate's vote for itself.
    private var ownVoteWriteID: UInt64 = 0

    /// The driver has restored its state machine from `stored.snapshot`; later committed entries are handed
    /// out again. `seed` must differ at every start.
    package init(
        id: MemberID, settings: RaftSettings, stored: StoredState, seed: UInt64, nowMs: Int64
    ) throws(RaftError) {
        precondition(settings.heartbeatMs > 0 && settings.electionTimeoutMs > 0)
        self.id = id
        self.settings = settings
        self.nowMs = nowMs
        (term, vote) = (stored.hardState.term, stored.hardState.vote)
        written = (0, stored.hardState, nowMs)
        log = try RaftLog(stored)
        outbox = Outbox(sender: id)
        var random = SplitMix64(state: seed)
        reads = ReadTickets(random: random.next())
        timer = ElectionTimer(timeoutMs: settings.electionTimeoutMs, random: random, nowMs: nowMs)
        // A sole voter has no leader to wait for.
        if !log.membership.hasQuorum(where: { $0 == id }) { timer.reset(nowMs: nowMs) }
    }

    // MARK: Queries

    package var commitIndex: UInt64 { log.commitIndex }
    package var lastIndex: UInt64 { log.lastIndex }
    /// The latest membership in the log, committed or not. A leader keeps sending to a removed member for an
    /// election timeout after the removal commits, so that the member normally learns of it.
    package var membership: Membership { log.membership }
    package var snapshot: SnapshotMetadata { log.snapshot }
    package var logEntries: Int { log.count }
    package var logBytes: Int { log.bytes(after: log.baseIndex, through: log.lastIndex) }

    /// When the driver must call `tick` and `ready` again at the latest.
    package var nextDeadlineMs: Int64 { min(leadership?.heartbeatAtMs ?? timer.deadlineMs, reads.deadlineMs) }

    /// Nil unless this member leads.
    package func status(of peer: MemberID) -> PeerStatus? {
        leadership?.status(of: peer, log: log, nowMs: nowMs)
    }

    /// The metadata for a snapshot of the state machine, once everything handed out is applied.
    package func snapshotMetadata() -> SnapshotMetadata { log.applied }

    // MARK: Requests

    /// Appends the command, or forwards it to the leader. It may be lost without notice, or appended twice:
    /// the caller retries when the leader changes or after a timeout, and deduplicates when it applies.
    package mutating func propose(_ command: [UInt8]) throws(RaftError) {
        guard leader != nil else { throw .noLeader }
        if try leadership?.propose(command, log: &log) == nil { commandsToForward.append(command) }
    }

    /// Starts a linearizable read on any member. The core retries until `Ready.readableTicket` reaches the
    /// returned ticket. Tickets never decrease.
    package mutating func requestRead() -> UInt64 { reads.issue() }

    /// Returns the index of the new entry. The change has succeeded once that index commits with the current
    /// term. A leader that removes itself then hands over.
    @discardableResult
    package mutating func proposeChange(_ change: Membership.Change) throws(RaftError) -> UInt64 {
        guard role == .leader else { throw .notLeader }
        try leadership?.propose(change, log: &log, nowMs: nowMs)
        return log.lastIndex
    }

    /// Hands over to `target`, or to the most up-to-date voter, and returns which. The leader refuses
    /// proposals meanwhile, and gives up after an election timeout.
    @discardableResult
    package mutating func transferLeadership(to target: MemberID?) throws(RaftError) -> MemberID {
        guard let chosen = try leadership?.startTransfer(to: target, log: log, nowMs: nowMs) else {
            throw .notLeader
        }
        return chosen
    }

    /// Drops the entries that a durable snapshot covers, except the last `keepingEntries` for slow followers.
    /// The driver may delete all of them from its disk. Ignored if the core has a newer snapshot.
    package mutating func compact(to snapshot: SnapshotMetadata, keepingEntries: Int) {
        log.compact(to: snapshot, keeping: keepingEntries)
    }

    // MARK: Events

    /// Sets the time, from a monotonic clock.
    package mutating func tick(nowMs: Int64) { self.nowMs = max(self.nowMs, nowMs) }

    /// Handles a message, and ignores a malformed one. The sender need not be in `membership`, which may be
    /// out of date.
    package mutating func step(_ message: Message) {
        guard message.to == id, message.isWellFormed, admit(message) else { return }
        switch message.body {
        case .preVote(let lastIndex, let lastTerm):
            let granted = message.term > term && log.isNoNewer(thanIndex: lastIndex, term: lastTerm)
            outbox.send(
                .preVoteResponse(granted: granted), to: message.from, term: granted ? message.term : term)
        case .vote(let lastIndex, let lastTerm, _):
            handleVote(from: message.from, lastIndex: lastIndex, lastTerm: lastTerm)
        case .preVoteResponse(let granted):
            if granted, role == .preCandidate, message.term == term + 1 { countVote(of: message.from) }
        case .voteResponse(let granted):
            if granted, role == .candidate { countVote(of: message.from) }
        case .append(let previousIndex, let previousTerm, let entries, let commit):
            guard follow(message.from) else { return }
            handleAppend(entries, after: (previousIndex, previousTerm), commit: commit, from: message.from)
        case .heartbeat(let commit, let round):
            guard follow(message.from) else { return }
            // A log that ends in the leader's term is a prefix of the leader's log.
            if log.lastTerm == term { log.commit(through: commit) }
            if round > 0 { outbox.send(.heartbeatResponse(round: round), to: message.from, term: term) }
        case .snapshot(let snapshot):
            if follow(message.from) { handleSnapshot(snapshot, from: message.from) }
        case .readIndexResponse(let ticket, let index):
            reads.confirm(ticket, index: index)
        case .timeoutNow:
            if follow(message.from), log.membership.isVoter(id) { startVote(isTransfer: true) }
        case .appendAccepted, .appendRejected, .heartbeatResponse, .propose, .readIndex:
            leadership?.step(message, log: &log, outbox: &outbox, nowMs: nowMs)
        }
    }

    /// Reports that this write and all earlier ones are stored. Call `ready` afterwards.
    package mutating func didPersist(_ writeID: UInt64) {
        precondition(writeID <= written.id, "no such write was handed out")
        persistedID = max(persistedID, writeID)
        log.didPersist(writeID)
        outbox.release(through: writeID)
        if role == .candidate, persistedID >= ownVoteWriteID { countVote(of: id) }
    }

    /// The driver calls this once for every snapshot message; replication to the peer waits for it.
    package mutating func reportSnapshot(to peer: MemberID, succeeded: Bool) {
        leadership?.snapshotEnded(to: peer, succeeded: succeeded)
    }

    /// Reports dropped messages, so that the leader sends the peer no entries until it responds again.
    package mutating func reportUnreachable(_ peer: MemberID) { leadership?.unreachable(peer) }

    /// The work since the last call, or nil if there is none.
    package mutating func ready() -> Ready? {
        if role != .leader, nowMs >= timer.deadlineMs { electionTimedOut() }
        flushRequests()
        if leadership?.flush(log: &log, outbox: &outbox, reads: &reads, nowMs: nowMs) == false {
            becomeFollower()
        }
        var ready = Ready()
        ready.messages = outbox.take()
        ready.committed = log.takeCommitted(bytesMax: settings.applyBytesMax)
        ready.readableTicket = reads.takeReadable(appliedIndex: log.applied.index)
        ready.write = takeWrite()
        let isEmpty = ready.messages.isEmpty && ready.committed.isEmpty && ready.readableTicket == nil
        return isEmpty && ready.write == nil ? nil : ready
    }

    // MARK: Terms and elections

    /// Applies the rules on terms. Returns false if the message needs no further handling.
    private mutating func admit(_ message: Message) -> Bool {
        if message.term < term {
            switch message.body {
            case .append, .heartbeat, .snapshot:
                // The response tells the stale leader the newer term. With pre-vote, no election would do so.
                outbox.send(.heartbeatResponse(round: 0), to: message.from, term: term)
            case .preVote: outbox.send(.preVoteResponse(granted: false), to: message.from, term: term)
            default: break
            }
            return false
        }
        guard message.term > term else { return true }
        switch message.body {
        case .preVote: return !hasLiveLeader
        case .preVoteResponse(granted: true): return true
        case .vote(_, _, isTransfer: false) where hasLiveLeader: return false
        default:
            becomeFollower()
            (term, vote) = (message.term, nil)
            return true
        }
    }

    /// A member with a live leader ignores candidates (Raft thesis, section 4.2.3).
    private var hasLiveLeader: Bool {
        guard leader != nil, let leaderContactMs else { return role == .leader }
        return role == .leader || nowMs - leaderContactMs < settings.electionTimeoutMs
    }

    private mutating func becomeFollower() {
        if role == .candidate { electionsLost += 1 }
        if role == .leader { timer.reset(nowMs: nowMs) }
        role = .follower
        leader = nil
        leadership = nil
    }

    /// Accepts the sender as this term's leader, unless this member is.
    private mutating func follow(_ sender: MemberID) -> Bool {
        guard role != .leader else { return false }
        if leader != sender {
            becomeFollower()
            leader = sender
            reads.leaderChanged(nowMs: nowMs)
        }
        leaderContactMs = nowMs
        timer.reset(nowMs: nowMs)
        return true
    }

    private mutating func electionTimedOut() {
        becomeFollower()
        guard log.mayCampaign(id) else { return timer.reset(nowMs: nowMs) }
        (role, votesGranted) = (.preCandidate, [])
        timer.startAttempt(nowMs: nowMs)
        for member in log.membership.members where member.isVoter && member.id != id {
            outbox.send(
                .preVote(lastIndex: log.lastIndex, lastTerm: log.lastTerm), to: member.id, term: term + 1)
        }
        countVote(of: id)
    }

    private mutating func startVote(isTransfer: Bool) {
        role = .candidate
        leader = nil
        votesGranted = []
        (term, vote) = (term + 1, id)
        ownVoteWriteID = written.id + 1
        timer.extendAttempt(nowMs: nowMs)
        let request = Message.Body.vote(
            lastIndex: log.lastIndex, lastTerm: log.lastTerm, isTransfer: isTransfer)
        for member in log.membership.members where member.isVoter && member.id != id {
            sendWhenDurable(request, to: member.id)
        }
    }

    private mutating func countVote(of voter: MemberID) {
        if log.membership.isVoter(voter), !votesGranted.contains(voter) { votesGranted.append(voter) }
        guard votesGranted.count >= log.membership.quorum else { return }
        guard role == .candidate else { return startVote(isTransfer: false) }
        // A leader sends before it writes, so its term must be durable first.
        guard persistedID >= ownVoteWriteID else { return }
        (role, leader) = (.leader, id)
        electionsWon += 1
        leadership = Leadership(id: id, term: term, settings: settings, log: &log, nowMs: nowMs)
        reads.leaderChanged(nowMs: nowMs)
    }

    /// A learner votes too: the candidate may know of its promotion before it does.
    private mutating func handleVote(from candidate: MemberID, lastIndex: UInt64, lastTerm: UInt64) {
        let isFree = vote == candidate || (vote == nil && leader == nil)
        guard isFree, log.isNoNewer(thanIndex: lastIndex, term: lastTerm) else {
            return outbox.send(.voteResponse(granted: false), to: candidate, term: term)
        }
        vote = candidate
        timer.reset(nowMs: nowMs)
        sendWhenDurable(.voteResponse(granted: true), to: candidate)
    }

    // MARK: Following

    private mutating func handleAppend(
        _ entries: [Entry], after previous: (index: UInt64, term: UInt64), commit: UInt64,
        from leader: MemberID
    ) {
        guard previous.index <= log.commitIndex || log.term(at: previous.index) == previous.term else {
            let hint = log.lastIndex(upTo: previous.index - 1, withTermUpTo: previous.term) ?? 0
            let rejection = Message.Body.appendRejected(
                previousIndex: previous.index, hintIndex: hint, hintTerm: log.term(at: hint) ?? 0)
            return outbox.send(rejection, to: leader, term: term)
        }
        guard log.merge(entries) else { return }
        let matched = max(previous.index + UInt64(entries.count), log.commitIndex)
        log.commit(through: min(commit, matched))
        sendWhenDurable(.appendAccepted(index: matched), to: leader)
    }

    private mutating func handleSnapshot(_ snapshot: SnapshotMetadata, from leader: MemberID) {
        if snapshot.index <= log.commitIndex || log.term(at: snapshot.index) == snapshot.term {
            // The log may hold acknowledged entries after the snapshot, so it stays.
            log.commit(through: snapshot.index)
        } else {
            log.restore(snapshot)
        }
        sendWhenDurable(.appendAccepted(index: log.commitIndex), to: leader)
    }

    private mutating func flushRequests() {
        if let ticket = reads.takeRequest(nowMs: nowMs, retryMs: settings.heartbeatMs), let leader {
            if leadership?.requestRead(for: id, ticket: ticket) == nil {
                outbox.send(.readIndex(ticket: ticket), to: leader, term: term)
            }
        }
        guard !commandsToForward.isEmpty else { return }
        defer { commandsToForward.removeAll(keepingCapacity: true) }
        guard let leader, leader != id else { return }
        var (batch, bytes) = ([[UInt8]](), 0)
        for command in commandsToForward {
            let size = command.count + Entry.overheadBytes
            if !batch.isEmpty, bytes + size > settings.messageBytesMax {
                outbox.send(.propose(commands: batch), to: leader, term: term)
                (batch, bytes) = ([], 0)
            }
            batch.append(command)
            bytes += size
        }
        outbox.send(.propose(commands: batch), to: leader, term: term)
    }

    // MARK: Writes

    private var needsSync: Bool {
        log.hasUnwritten || term != written.hardState.term || vote != written.hardState.vote
    }

    /// Sends the message once the current term, vote and log are durable.
    private mutating func sendWhenDurable(_ body: Message.Body, to peer: MemberID) {
        let writeID = needsSync ? written.id + 1 : written.id
        if writeID > persistedID {
            outbox.hold(body, to: peer, term: term, until: writeID)
        } else {
            outbox.send(body, to: peer, term: term)
        }
    }

    private mutating func takeWrite() -> Ready.Write? {
        let mustSync = needsSync
        let isCommitDue =
            log.commitIndex > written.hardState.commit && nowMs - written.atMs >= settings.heartbeatMs
        guard mustSync || isCommitDue else { return nil }
        written = (written.id + 1, HardState(term: term, vote: vote, commit: log.commitIndex), nowMs)
        let (snapshot, entries) = log.takeUnwritten(id: written.id)
        return Ready.Write(
            id: written.id, hardState: written.hardState, snapshot: snapshot, entries: entries,
            mustSync: mustSync)
    }
}
