/// Divides the fetches of one loop among runs. A run may use whatever is free. When fetches wait, each freed
/// slot goes to the run with the fewest in flight.
struct FetchShareMachine: Sendable {
    private let capacity: Int
    private var total = 0
    /// By run; runs without a fetch have no entry.
    private var inFlight: [Int: Int] = [:]
    /// Tickets by run, oldest first.
    private var waiting: [Int: [Int]] = [:]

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
        return true
    }

    /// Queues a fetch that `start` refused. Tickets must increase.
    mutating func wait(_ run: Int, ticket: Int) { waiting[run, default: []].append(ticket) }

    /// Returns whether the ticket was still waiting.
    mutating func cancel(_ run: Int, ticket: Int) -> Bool {
        guard let index = waiting[run]?.firstIndex(of: ticket) else { return false }
        waiting[run]?.remove(at: index)
        if waiting[run]?.isEmpty == true { waiting[run] = nil }
        return true
    }

    /// Frees a slot, and returns the ticket that takes it.
    ///
    /// Complexity: O(runs that wait).
    mutating func end(_ run: Int) -> Int? {
        total -= 1
        inFlight[run] = inFlight[run].flatMap { $0 > 1 ? $0 - 1 : nil }
        let next = waiting.min { first, second in
            (inFlight[first.key] ?? 0, first.value[0]) < (inFlight[second.key] ?? 0, second.value[0])
        }
        guard let (run, tickets) = next, start(run) else { return nil }
        _ = cancel(run, ticket: tickets[0])
        return tickets[0]
    }
}
