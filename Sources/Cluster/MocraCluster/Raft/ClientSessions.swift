/// A command as it appears in the log, with what makes it apply only once.
struct Proposal: Equatable {
    private static let version: UInt8 = 1

    /// The proposer's id, which is random for each start of a node.
    var client: UInt64
    var sequence: UInt64
    /// The client has stopped waiting for all lower sequence numbers.
    var floor: UInt64
    var command: [UInt8]

    var bytes: [UInt8] {
        var encoder = RaftEncoder()
        encoder.bytes.reserveCapacity(command.count + 31)
        encoder.byte(Self.version)
        encoder.number(client)
        encoder.number(sequence)
        encoder.number(floor)
        encoder.bytes += command
        return encoder.bytes
    }
}

extension Proposal {
    init(bytes: [UInt8]) throws(RaftDecodingError) {
        var decoder = RaftDecoder(bytes)
        let version = try decoder.byte()
        guard version == Self.version else { throw .init("unknown proposal version \(version)") }
        try self.init(
            client: decoder.number(), sequence: decoder.number(), floor: decoder.number(),
            command: decoder.rest())
    }
}

/// The replicated record of which proposals were applied, so that a retry is skipped.
///
/// Source: Ongaro, "Consensus: Bridging Theory and Practice", section 6.3. Responses are not stored, because
/// a proposer gets its result from its own state machine.
struct ClientSessions: Sendable, Equatable {
    private struct Session: Equatable {
        /// Lower sequence numbers were applied or abandoned.
        var floor: UInt64 = 0
        /// The applied sequence numbers above the floor.
        var applied: Set<UInt64> = []
        var lastIndex: UInt64 = 0
    }

    /// A session is evicted only after this many newer node starts, far more than occur during a retry.
    static let sessionsMax = 1_024

    private var sessions: [UInt64: Session] = [:]

    init() {}

    /// Records the proposal at a log index. Returns false if it must not be applied.
    mutating func admit(_ proposal: Proposal, at index: UInt64) -> Bool {
        let isNew = Self.admit(proposal, at: index, to: &sessions[proposal.client, default: Session()])
        if sessions.count > Self.sessionsMax,
            let oldest = sessions.min(by: { $0.value.lastIndex < $1.value.lastIndex })?.key
        {
            sessions[oldest] = nil
        }
        return isNew
    }

    private static func admit(_ proposal: Proposal, at index: UInt64, to session: inout Session) -> Bool {
        session.lastIndex = index
        if proposal.floor > session.floor {
            session.floor = proposal.floor
            session.applied = session.applied.filter { $0 >= proposal.floor }
        }
        let isNew: Bool
        if proposal.sequence == session.floor, session.applied.isEmpty {
            session.floor &+= 1
            isNew = true
        } else {
            isNew = proposal.sequence >= session.floor && session.applied.insert(proposal.sequence).inserted
        }
        while !session.applied.isEmpty, session.applied.remove(session.floor) != nil { session.floor &+= 1 }
        return isNew
    }

    func encode(to encoder: inout RaftEncoder) {
        encoder.count(sessions.count)
        for (client, session) in sessions.sorted(by: { $0.key < $1.key }) {
            encoder.number(client)
            encoder.number(session.floor)
            encoder.number(session.lastIndex)
            encoder.count(session.applied.count)
            for sequence in session.applied.sorted() { encoder.number(sequence) }
        }
    }

    init(from decoder: inout RaftDecoder) throws(RaftDecodingError) {
        for _ in 0..<(try decoder.count(max: Self.sessionsMax)) {
            let (client, floor, lastIndex) = try (decoder.number(), decoder.number(), decoder.number())
            let applied = try decoder.list(max: .max) { decoder throws(RaftDecodingError) in
                try decoder.number()
            }
            sessions[client] = Session(floor: floor, applied: Set(applied), lastIndex: lastIndex)
        }
    }
}
