import HeapModule

/// Divides the fetches of one loop among runs. A run may use whatever is free. When fetches wait, each freed
/// slot goes to the run with the fewest in flight.
struct FetchShareMachine: Sendable {
    /// A waiting run's claim to the next slot. It is stale once the run's count or first ticket has changed.
    private struct Claim: Comparable {
        let inFlight: Int
        let ticket: Int
        let run: Int

        static func < (left: Claim, right: Claim) -> Bool {
            (left.inFlight, left.ticket) < (right.inFlight, right.ticket)
        }
    }

    private let capacity: Int
    private var total = 0
    /// By run; runs without a fetch have no entry.
    private var inFlight: [Int: Int] = [:]
    /// Tickets by run, oldest first.
    private var waiting: [Int: [Int]] = [:]
    private var claims = Heap<Claim>()

    init(capacity: Int) { self.capacity = capacity }

    /// Slots beyond the capacity for runs that have little in flight, so that they need not wait for another
    /// run's slow hosts.
    var reserve: Int { max(min(capacity, 4), capacity / 8) }

    /// Takes a slot if the run may have one now.
    mutating func start(_ run: Int) -> Bool {
        // Half of the reserve is only for a run's first fetch.
        let count = inFlight[run, default: 0]
        let extra = count == 0 ? reserve : count < reserve / 2 ? reserve / 2 : 0
        guard total < capacity + extra else { return false }
        total += 1
        inFlight[run, default: 0] += 1
        renewClaim(of: run)
        return true
    }

    /// Queues a fetch that `start` refused. Tickets must increase.
    mutating func wait(_ run: Int, ticket: Int) {
        waiting[run, default: []].append(ticket)
        if waiting[run]?.count == 1 { renewClaim(of: run) }
    }

    /// Returns whether the ticket was still waiting.
    mutating func cancel(_ run: Int, ticket: Int) -> Bool {
        guard let index = waiting[run]?.firstIndex(of: ticket) else { return false }
        waiting[run]?.remove(at: index)
        if waiting[run]?.isEmpty == true { waiting[run] = nil }
        if index == 0 { renewClaim(of: run) }
        return true
    }

    /// Frees a slot, and returns the ticket that takes it.
    ///
    /// Complexity: O(log of the runs that wait), amortised.
    mutating func end(_ run: Int) -> Int? {
        total -= 1
        inFlight[run] = inFlight[run].flatMap { $0 > 1 ? $0 - 1 : nil }
        renewClaim(of: run)
        while let first = claims.min, first != claim(of: first.run) { _ = claims.popMin() }
        guard let next = claims.min, start(next.run) else { return nil }
        _ = cancel(next.run, ticket: next.ticket)
        return next.ticket
    }

    private func claim(of run: Int) -> Claim? {
        waiting[run].map { Claim(inFlight: inFlight[run] ?? 0, ticket: $0[0], run: run) }
    }

    private mutating func renewClaim(of run: Int) {
        guard !waiting.isEmpty, let claim = claim(of: run) else { return }
        guard claims.count > 2 * waiting.count + 16 else { return claims.insert(claim) }
        claims = Heap()
        for claim in waiting.keys.compactMap(self.claim) { claims.insert(claim) }
    }
}
