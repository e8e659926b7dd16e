/// The state and the duties of a leader during one term.
struct Leadership {
    private typealias Read = (member: MemberID, ticket: UInt64)

    private let id: MemberID
    private let term: UInt64
    private let settings: RaftSettings
    private let electedAtMs: Int64
    /// The index of this term's first entry.
    private let firstIndex: UInt64
    private var peers: [Progress] = []
    private(set) var heartbeatAtMs: Int64
    /// The commit index at the last two heartbeats. A learner that has the older one has caught up.
    private var recentCommits: (older: UInt64, newer: UInt64)
    private var transfer: (target: MemberID, deadlineMs: Int64, isSent: Bool)?

    /// Heartbeats carry this number. It increases whenever a batch of reads needs a confirmation.
    private var round: UInt64 = 1
    private var roundIndex: UInt64 = 0
    private var roundReads: [Read] = []
    private var waitingReads: [Read] = []

    init(id: MemberID, term: UInt64, settings: RaftSettings, log: inout RaftLog, nowMs: Int64) {
        self.id = id
        self.term = term
        self.settings = settings
        electedAtMs = nowMs
        heartbeatAtMs = nowMs + Int64(settings.heartbeatMs)
        firstIndex = log.lastIndex + 1
        recentCommits = (log.commitIndex, log.commitIndex)
        addPeers(of: log.membership, lastIndex: log.lastIndex)
        log.append(Entry(term: term, index: firstIndex, payload: .empty))
    }

    // MARK: Requests

    func propose(_ command: [UInt8], log: inout RaftLog) throws(RaftError) {
        guard transfer == nil else { throw .transferInProgress }
        guard log.bytes(after: log.commitIndex, through: log.lastIndex) < settings.uncommittedBytesMax else {
            throw .overloaded
        }
        log.append(Entry(term: term, index: log.lastIndex + 1, payload: .command(command)))
    }

    mutating func propose(_ change: Membership.Change, log: inout RaftLog, nowMs: Int64) throws(RaftError) {
        guard transfer == nil else { throw .transferInProgress }
        // Until an entry of this term commits, an earlier leader's unseen change could still win, and the
        // majorities of the two changes need not overlap (Ongaro, raft-dev, July 2015).
        guard log.isMembershipCommitted, log.commitIndex >= firstIndex else { throw .changeInProgress }
        let new = try log.membership.applying(change)
        if case .promote(let peer) = change, status(of: peer, log: log, nowMs: nowMs)?.isCaughtUp == false {
            throw .notCaughtUp(peer)
        }
        guard new.hasQuorum(where: { isReachable($0, nowMs: nowMs) }) else { throw .wouldLoseQuorum }
        addPeers(of: new, lastIndex: log.lastIndex)
        log.append(Entry(term: term, index: log.lastIndex + 1, payload: .membership(new)))
    }

    mutating func startTransfer(to wanted: MemberID?, log: RaftLog, nowMs: Int64) throws(RaftError)
        -> MemberID
    {
        guard let target = wanted ?? successor(log: log, nowMs: nowMs) else { throw .lastVoter }
        guard let member = log.membership[target] else { throw .unknownMember(target) }
        guard member.isVoter else { throw .notVoter(target) }
        guard transfer == nil || transfer?.target == target else { throw .transferInProgress }
        if transfer == nil, target != id {
            transfer = (target, nowMs + Int64(settings.electionTimeoutMs), false)
        }
        return target
    }

    mutating func requestRead(for member: MemberID, ticket: UInt64) {
        waitingReads.removeAll { $0.member == member }
        waitingReads.append((member, ticket))
    }

    // MARK: Events

    /// Handles a message of this term.
    mutating func step(_ message: Message, log: inout RaftLog, outbox: inout Outbox, nowMs: Int64) {
        guard let at = position(of: message.from) else { return }
        switch message.body {
        case .appendAccepted(let index):
            peers[at].accepted(index, log: log)
        case .appendRejected(let index, let hintIndex, let hintTerm):
            if peers[at].rejected(index, hintIndex: hintIndex, hintTerm: hintTerm, log: log) {
                outbox.send(.snapshot(log.snapshot), to: message.from, term: term)
            }
        case .heartbeatResponse(let acknowledged):
            guard acknowledged <= round else { return }
            peers[at].acknowledgedRound = max(peers[at].acknowledgedRound, acknowledged)
        case .propose(let commands):
            // The proposer retries a refused command, as it does a lost one.
            for command in commands { try? propose(command, log: &log) }
            return
        case .readIndex(let ticket):
            return requestRead(for: message.from, ticket: ticket)
        case .preVote, .preVoteResponse, .vote, .voteResponse, .append, .heartbeat, .snapshot,
            .readIndexResponse, .timeoutNow:
            return
        }
        // Only a response shows that the peer also hears this leader.
        peers[at].lastContactMs = nowMs
    }

    mutating func snapshotEnded(to peer: MemberID, succeeded: Bool) {
        if let at = position(of: peer) { peers[at].snapshotEnded(succeeded: succeeded) }
    }

    mutating func unreachable(_ peer: MemberID) {
        if let at = position(of: peer) { peers[at].unreachable() }
    }

    /// Acts on everything since the last call, in one batch. Returns false if the leader must step down.
    mutating func flush(
        log: inout RaftLog, outbox: inout Outbox, reads: inout ReadTickets, nowMs: Int64
    ) -> Bool {
        let matched = log.membership.quorumValue { $0 == id ? log.durableIndex : matchIndex(of: $0) }
        // Counting replicas commits only entries of this term (Raft paper, figure 8).
        if matched >= firstIndex { log.commit(through: matched) }

        let isHeartbeatDue = nowMs >= heartbeatAtMs
        if isHeartbeatDue {
            guard hasRecentQuorum(log: log, nowMs: nowMs) else { return false }
            heartbeatElapsed(log: log, nowMs: nowMs)
        }
        let isNewRound = advanceReads(log: log, outbox: &outbox, reads: &reads)
        for at in peers.indices {
            let peer = peers[at].id
            while let append = peers[at].nextAppend(log: log, settings: settings) {
                outbox.send(append, to: peer, term: term)
            }
            let needsResponse = isHeartbeatDue || (isNewRound && log.membership.isVoter(peer))
            if peers[at].takeCommitNotice(log.commitIndex) || needsResponse {
                let heartbeat = Message.Body.heartbeat(
                    commit: log.commitIndex, round: needsResponse ? round : 0)
                outbox.send(heartbeat, to: peer, term: term)
            }
        }
        return advanceTransfer(log: log, outbox: &outbox, nowMs: nowMs)
    }

    // MARK: Queries

    func status(of peer: MemberID, log: RaftLog, nowMs: Int64) -> RaftCore.PeerStatus? {
        guard let at = position(of: peer) else { return nil }
        let progress = peers[at]
        let hasLog = progress.matchIndex >= max(recentCommits.older, log.membershipIndex)
        return RaftCore.PeerStatus(
            matchIndex: progress.matchIndex,
            isCaughtUp: hasLog && progress.mode == .replicate && isReachable(peer, nowMs: nowMs))
    }

    // MARK: Helpers

    private func position(of peer: MemberID) -> Int? { peers.indices.first { peers[$0].id == peer } }

    private func matchIndex(of peer: MemberID) -> UInt64 {
        position(of: peer).map { peers[$0].matchIndex } ?? 0
    }

    private func isReachable(_ member: MemberID, nowMs: Int64) -> Bool {
        guard let at = position(of: member), let contactMs = peers[at].lastContactMs else {
            return member == id
        }
        return nowMs - contactMs < settings.electionTimeoutMs
    }

    /// Check-quorum (Raft thesis, section 6.2).
    private func hasRecentQuorum(log: RaftLog, nowMs: Int64) -> Bool {
        nowMs - electedAtMs < settings.electionTimeoutMs
            || log.membership.hasQuorum { isReachable($0, nowMs: nowMs) }
    }

    /// The voter that can take over soonest.
    private func successor(log: RaftLog, nowMs: Int64) -> MemberID? {
        func rank(_ peer: Progress) -> (Int, UInt64, Int64) {
            (isReachable(peer.id, nowMs: nowMs) ? 1 : 0, peer.matchIndex, peer.lastContactMs ?? .min)
        }
        return peers.filter { log.membership.isVoter($0.id) }.max { rank($0) < rank($1) }?.id
    }

    private mutating func addPeers(of membership: Membership, lastIndex: UInt64) {
        for member in membership.members where member.id != id {
            if let at = position(of: member.id) {
                peers[at].dropAtMs = nil
            } else {
                peers.append(Progress(id: member.id, lastIndex: lastIndex))
            }
        }
    }

    private mutating func heartbeatElapsed(log: RaftLog, nowMs: Int64) {
        heartbeatAtMs = nowMs + Int64(settings.heartbeatMs)
        recentCommits = (recentCommits.newer, log.commitIndex)
        transfer?.isSent = false
        for at in peers.indices {
            peers[at].heartbeatElapsed()
            if peers[at].dropAtMs == nil, log.isMembershipCommitted, log.membership[peers[at].id] == nil {
                peers[at].dropAtMs = nowMs + Int64(settings.electionTimeoutMs)
            }
        }
        peers.removeAll { nowMs >= $0.dropAtMs ?? .max }
    }

    /// Read index (Raft thesis, section 6.4). One round is in flight, and reads that arrive meanwhile share
    /// the next. Returns true if a round has started that needs heartbeats.
    private mutating func advanceReads(log: RaftLog, outbox: inout Outbox, reads: inout ReadTickets) -> Bool {
        finishRound(log: log, outbox: &outbox, reads: &reads)
        guard roundReads.isEmpty, !waitingReads.isEmpty, log.commitIndex >= firstIndex else { return false }
        round += 1
        roundIndex = log.commitIndex
        swap(&roundReads, &waitingReads)
        // A sole voter is its own quorum.
        finishRound(log: log, outbox: &outbox, reads: &reads)
        return !roundReads.isEmpty
    }

    private mutating func finishRound(log: RaftLog, outbox: inout Outbox, reads: inout ReadTickets) {
        guard !roundReads.isEmpty else { return }
        let isConfirmed = log.membership.hasQuorum { member in
            member == id || position(of: member).map { peers[$0].acknowledgedRound == round } == true
        }
        guard isConfirmed else { return }
        for (member, ticket) in roundReads {
            if member == id {
                reads.confirm(ticket, index: roundIndex)
            } else {
                outbox.send(.readIndexResponse(ticket: ticket, index: roundIndex), to: member, term: term)
            }
        }
        roundReads.removeAll(keepingCapacity: true)
    }

    /// Returns false once a removed leader has handed over, or has failed to.
    private mutating func advanceTransfer(log: RaftLog, outbox: inout Outbox, nowMs: Int64) -> Bool {
        let isRemoved = log.isMembershipCommitted && !log.membership.isVoter(id)
        if isRemoved, transfer == nil { _ = try? startTransfer(to: nil, log: log, nowMs: nowMs) }
        guard let (target, deadlineMs, isSent) = transfer else { return !isRemoved }
        if nowMs >= deadlineMs {
            transfer = nil
        } else if !isSent, matchIndex(of: target) == log.lastIndex {
            outbox.send(.timeoutNow, to: target, term: term)
            transfer?.isSent = true
        } else {
            return true
        }
        return !isRemoved
    }
}
