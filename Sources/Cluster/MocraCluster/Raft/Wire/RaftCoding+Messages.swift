// The encoding of the Raft core's values. The fuzzer compiles this folder and the core as one module.

#if canImport(MocraRaft)
import MocraRaft
#endif

extension RaftEncoder {
    mutating func membership(_ membership: Membership) {
        count(membership.members.count)
        for member in membership.members {
            number(member.id)
            text(member.name)
            text(member.address)
            flag(member.isVoter)
        }
    }

    mutating func metadata(_ metadata: SnapshotMetadata) {
        number(metadata.index)
        number(metadata.term)
        membership(metadata.membership)
    }

    /// Omits the index, which follows from the entry's position or key.
    mutating func entry(_ entry: Entry) {
        number(entry.term)
        switch entry.payload {
        case .empty:
            byte(0)
        case .command(let command):
            byte(1)
            blob(command)
        case .membership(let value):
            byte(2)
            membership(value)
        }
    }

    mutating func body(_ body: Message.Body) {
        switch body {
        case .preVote(let lastIndex, let lastTerm): tag(1, lastIndex, lastTerm)
        case .preVoteResponse(let granted): tag(2, granted ? 1 : 0)
        case .vote(let lastIndex, let lastTerm, let isTransfer):
            tag(3, lastIndex, lastTerm, isTransfer ? 1 : 0)
        case .voteResponse(let granted): tag(4, granted ? 1 : 0)
        case .append(let previousIndex, let previousTerm, let entries, let commit):
            tag(5, previousIndex, previousTerm, commit, UInt64(entries.count))
            for value in entries { entry(value) }
        case .appendAccepted(let index): tag(6, index)
        case .appendRejected(let previousIndex, let hintIndex, let hintTerm):
            tag(7, previousIndex, hintIndex, hintTerm)
        case .heartbeat(let commit, let round): tag(8, commit, round)
        case .heartbeatResponse(let round): tag(9, round)
        case .propose(let commands):
            tag(10, UInt64(commands.count))
            for command in commands { blob(command) }
        case .readIndex(let ticket): tag(11, ticket)
        case .readIndexResponse(let ticket, let index): tag(12, ticket, index)
        case .timeoutNow: tag(13)
        case .snapshot: preconditionFailure("snapshots travel as chunks")
        }
    }
}

extension RaftDecoder {
    static let membersMax = 128
    /// More than fit into one message under the core's size limit.
    private static let entriesMax = 1 << 20

    mutating func membership() throws(RaftDecodingError) -> Membership {
        let members = try list(max: Self.membersMax) { decoder throws(RaftDecodingError) in
            try Membership.Member(
                id: decoder.number(), name: decoder.text(), address: decoder.text(), isVoter: decoder.flag())
        }
        return Membership(members: members)
    }

    mutating func metadata() throws(RaftDecodingError) -> SnapshotMetadata {
        try SnapshotMetadata(index: number(), term: number(), membership: membership())
    }

    mutating func entry(index: UInt64) throws(RaftDecodingError) -> Entry {
        let term = try number()
        switch try byte() {
        case 0: return Entry(term: term, index: index, payload: .empty)
        case 1: return Entry(term: term, index: index, payload: .command(try blob()))
        case 2: return Entry(term: term, index: index, payload: .membership(try membership()))
        case let type: throw .init("unknown entry type \(type)")
        }
    }

    mutating func body() throws(RaftDecodingError) -> Message.Body {
        switch try byte() {
        case 1: return try .preVote(lastIndex: number(), lastTerm: number())
        case 2: return try .preVoteResponse(granted: flag())
        case 3: return try .vote(lastIndex: number(), lastTerm: number(), isTransfer: flag())
        case 4: return try .voteResponse(granted: flag())
        case 5:
            let (previousIndex, previousTerm, commit) = try (number(), number(), number())
            var index = previousIndex
            let entries = try list(max: Self.entriesMax) { decoder throws(RaftDecodingError) in
                index &+= 1
                return try decoder.entry(index: index)
            }
            return .append(
                previousIndex: previousIndex, previousTerm: previousTerm, entries: entries, commit: commit)
        case 6: return try .appendAccepted(index: number())
        case 7: return try .appendRejected(previousIndex: number(), hintIndex: number(), hintTerm: number())
        case 8: return try .heartbeat(commit: number(), round: number())
        case 9: return try .heartbeatResponse(round: number())
        case 10:
            let commands = try list(max: Self.entriesMax) { decoder throws(RaftDecodingError) in
                try decoder.blob()
            }
            return .propose(commands: commands)
        case 11: return try .readIndex(ticket: number())
        case 12: return try .readIndexResponse(ticket: number(), index: number())
        case 13: return .timeoutNow
        case let type: throw .init("unknown message type \(type)")
        }
    }
}
