import Logging
import MocraBrokers
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// Brings back a shard whose journal has lost records, by rewriting the journal from a node's copy.
///
/// That happens by itself only from an intact copy. Any other copy needs an operator's consent.
struct JournalRepair: Sendable {
    let index: Int
    let context: ShardContext

    /// This node's copy of the shard. Nil if there is none, or if the cache cannot be read, which the next
    /// replay reports.
    var copy: ShardCopy? { try? context.table?.copy(of: index, in: context.cache) }

    /// Takes the shard from an owner that has not opened it. This node's copy must be intact.
    func claim(as member: MemberID) async throws {
        guard let copy, copy.isIntact else { return }
        // From here on, no node can mistake the shortened journal for the whole one.
        try await context.report([.init(shard: index, epoch: copy.epoch, sequence: copy.sequence)])
        try await context.client.send(
            .journal(.assign(shard: index, member: member, epoch: nil, isForced: false)))
    }

    /// Rewrites the journal as its owner. Returns whether the shard can be opened now.
    ///
    /// - Parameter watch: Gets the journal, so that the caller can cancel it.
    func rewrite(as member: MemberID, watch: (ShardJournal) -> Void) async throws -> Bool {
        if let copy, copy.isIntact {
            try await context.report([.init(shard: index, epoch: copy.epoch, sequence: copy.sequence)])
        }
        let result = try await context.client.send(.shards(.acquire(shard: index, member: member)))
        // The replica now has everything that earlier owners reported.
        guard case .acquired(let epoch) = result, let table = context.table else { return false }
        let (state, isIntact) = (table.shards[index], copy?.isIntact == true)
        guard isIntact || state.isRecoveryForced == true else { return false }
        let journal = try await context.openJournal(index, in: table, isFollower: false)
        watch(journal)
        let rewrite = try await BlockingCall.complete { () throws(JournalError) in
            try JournalRewrite(journal, epoch: epoch, history: state.history)
        }
        let restart = JournalCommand.restart(
            shard: index, rewrite.restart, sequence: rewrite.sequence, mayLackCommits: !isIntact)
        guard try await context.client.send(.journal(restart)) == .done else { return false }
        try await BlockingCall.complete { () throws(JournalError) in try rewrite.finish() }
        let outcome =
            isIntact
            ? "was rewritten from this node's copy, and nothing is missing"
            : "continues from this node's copy, and later work is lost"
        context.log.warning(
            "the journal of shard \(index) had lost records. It \(outcome). \(Self.durabilityAdvice)")
        return true
    }

    /// Logs and records that this node's copy had commits which the shard's later owners never saw.
    func reportLoss() async {
        context.log.error(
            """
            the journal of shard \(index) lost its last records, and another node continued without them: \
            pages may be missing. \(Self.durabilityAdvice)
            """)
        // The log has the error in any case.
        _ = try? await context.client.send(.journal(.noteLoss(shard: index)))
    }

    private static let durabilityAdvice: String =
        "Make the broker store what it acknowledges: on NATS, set sync_interval: always"
}
