/// A member's own linearizable reads. A ticket stands for all the reads requested between two `Ready` values.
///
/// The leader confirms a ticket with a log index. That also confirms all earlier tickets, so a lost request
/// is repaired by asking for the latest one.
struct ReadTickets {
    private var issued: UInt64
    /// No further read may join this ticket, because the leader may already have been asked.
    private var sealed: UInt64
    private var confirmed: UInt64
    private var retryAtMs = Int64.min
    private var awaitingApply: [(ticket: UInt64, index: UInt64)] = []

    /// The first ticket is random, so that a response from before a restart confirms nothing.
    init(random: UInt64) {
        issued = random >> 2
        (sealed, confirmed) = (issued, issued)
    }

    var deadlineMs: Int64 { confirmed < sealed ? retryAtMs : .max }

    mutating func issue() -> UInt64 {
        if issued == sealed { issued += 1 }
        return issued
    }

    /// The ticket to ask the leader about now, if any.
    mutating func takeRequest(nowMs: Int64, retryMs: Int) -> UInt64? {
        guard issued > sealed || nowMs >= deadlineMs else { return nil }
        sealed = issued
        retryAtMs = nowMs + Int64(retryMs)
        return sealed
    }

    mutating func leaderChanged(nowMs: Int64) { retryAtMs = nowMs }

    mutating func confirm(_ ticket: UInt64, index: UInt64) {
        guard ticket > confirmed, ticket <= sealed else { return }
        confirmed = ticket
        awaitingApply.append((ticket, index))
    }

    mutating func takeReadable(appliedIndex: UInt64) -> UInt64? {
        guard let last = awaitingApply.lastIndex(where: { $0.index <= appliedIndex }) else { return nil }
        defer { awaitingApply.removeFirst(last + 1) }
        return awaitingApply[last].ticket
    }
}
