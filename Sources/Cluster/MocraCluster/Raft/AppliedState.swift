import MocraRaft

/// Everything that the committed log determines: the application's state, the sessions and the membership.
struct AppliedState {
    private static let snapshotVersion: UInt8 = 1

    private let state: any ReplicatedState
    private var sessions = ClientSessions()
    private(set) var membership = Membership()
    private(set) var index: UInt64 = 0

    init(_ state: any ReplicatedState) { self.state = state }

    /// Returns the proposal and its result if the entry is a command that was not applied before.
    mutating func apply(_ entry: Entry) throws(ClusterError) -> (proposal: Proposal, result: [UInt8])? {
        index = entry.index
        switch entry.payload {
        case .empty:
            return nil
        case .membership(let latest):
            membership = latest
            return nil
        case .command(let bytes):
            let proposal: Proposal
            do throws(RaftDecodingError) {
                proposal = try Proposal(bytes: bytes)
            } catch {
                throw .storage("Raft entry \(entry.index) cannot be applied (\(error)): upgrade this node")
            }
            guard sessions.admit(proposal, at: entry.index) else { return nil }
            return (proposal, try state.apply(proposal.command, index: entry.index))
        }
    }

    /// Captures a snapshot. The closure encodes it on any thread.
    func capture() -> @Sendable () -> [UInt8] {
        let encodeState = state.snapshot()
        return { [sessions] in
            var encoder = RaftEncoder()
            encoder.byte(Self.snapshotVersion)
            sessions.encode(to: &encoder)
            return encoder.bytes + encodeState()
        }
    }

    mutating func restore(_ data: [UInt8], _ metadata: SnapshotMetadata) throws(ClusterError) {
        var decoder = RaftDecoder(data)
        do throws(RaftDecodingError) {
            let version = try decoder.byte()
            guard version == Self.snapshotVersion else { throw .init("unknown snapshot version \(version)") }
            sessions = try ClientSessions(from: &decoder)
        } catch {
            throw .storage("the Raft snapshot cannot be read (\(error)): upgrade this node")
        }
        try state.restore(decoder.rest())
        membership = metadata.membership
        index = metadata.index
    }
}
