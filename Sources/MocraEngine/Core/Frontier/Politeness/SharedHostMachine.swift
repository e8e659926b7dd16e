import MocraFastPath

/// Gives a host to one run at a time, when several runs crawl it.
///
/// Each run enforces the delay between its own fetches, so only handovers are guarded here. A handover
/// happens when the owner has no fetch in flight, and the delays of both runs have passed. Runs are served in
/// FIFO order.
struct SharedHostMachine: Sendable {
    typealias Run = Int

    private struct Waiting: Sendable {
        let run: Run
        var delayMs: Int
    }

    private var owner: Run?
    private var underWay = 0
    /// When the last fetch ended; nil if there was none.
    private(set) var endedAt: LoopInstant?
    private var owedMs = 0
    /// The longest delay of any run that has asked for the host.
    private var longestDelayMs = 0
    private var waiting: [Waiting] = []
    /// The end of a block that the host asked for, as with Retry-After.
    private(set) var blockedUntil = LoopInstant(nanoseconds: 0)

    /// - Parameter askedAt: The latest time at which the host may have had an unrecorded request.
    init(askedAt: LoopInstant? = nil) { endedAt = askedAt }

    /// Begins a fetch of `run`, whose delay for the host is `delayMs`. Returns false if it must wait.
    mutating func begin(_ run: Run, at now: LoopInstant, delayMs: Int) -> Bool {
        longestDelayMs = max(longestDelayMs, delayMs)
        guard waiting.isEmpty, now >= blockedUntil, owner == run || (underWay == 0 && now >= freeAt(delayMs))
        else { return false }
        owner = run
        underWay += 1
        return true
    }

    /// The time before which no run may fetch. `delayMs` applies only before the first owner, since another
    /// process may have sent a request.
    func refusesUntil(_ delayMs: Int) -> LoopInstant { owner == nil ? freeAt(delayMs) : blockedUntil }

    private func freeAt(_ delayMs: Int) -> LoopInstant {
        guard let endedAt else { return blockedUntil }
        return max(endedAt.advanced(byMs: max(owedMs, delayMs)), blockedUntil)
    }

    /// Queues `run` until `handOver` returns it.
    mutating func wait(_ run: Run, delayMs: Int) {
        if !waiting.contains(where: { $0.run == run }) { waiting.append(Waiting(run: run, delayMs: delayMs)) }
    }

    /// Removes `run` from the queue.
    mutating func gaveUp(_ run: Run) { waiting.removeAll { $0.run == run } }

    /// Ends a fetch. Other runs must wait at least `delayMs`.
    mutating func ended(at now: LoopInstant, delayMs: Int) {
        precondition(underWay > 0, "more fetches of a host ended than began")
        underWay -= 1
        (endedAt, owedMs) = (now, delayMs)
    }

    /// Blocks the host for all runs until `instant`.
    mutating func block(until instant: LoopInstant) { blockedUntil = max(blockedUntil, instant) }

    /// When the first waiting run may take over; nil if none waits or a fetch is in flight.
    var handsOverAt: LoopInstant? {
        guard let first = waiting.first, underWay == 0 else { return nil }
        return freeAt(first.run == owner ? 0 : first.delayMs)
    }

    /// Gives the host to the first waiting run, and begins `count` of its fetches. Do not call it before
    /// `handsOverAt`.
    mutating func handOver(_ count: (Run) -> Int) -> Run {
        precondition(underWay == 0 && !waiting.isEmpty, "a host was taken from its run")
        let next = waiting.removeFirst().run
        owner = next
        underWay = count(next)
        return next
    }

    var isFetching: Bool { underWay > 0 }

    /// Whether no run uses the host, and its delays and blocks ended at least `graceMs` ago.
    func isIdle(at now: LoopInstant, graceMs: Int = SharedHostMachine.graceMs) -> Bool {
        underWay == 0 && waiting.isEmpty && now >= freeAt(longestDelayMs).advanced(byMs: graceMs)
    }

    /// The default limit of Crawl-delay, which a later run may find in robots.txt.
    static let graceMs = 60_000
}
