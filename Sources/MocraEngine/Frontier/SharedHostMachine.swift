// Whose turn it is at a host that several runs crawl at the same time.
// Pure: must not know a clock, a fetch or a task.

import MocraFastPath

/// One host as several runs see it: one of them has it at a time.
///
/// A run keeps the distance between its own fetches, so only the change from one run to another is guarded
/// here. It comes when nothing of the run that has the host is under way, and what either of them owes the
/// host has passed. Runs follow one another in the order in which they asked.
struct SharedHostMachine: Sendable {
    typealias Run = Int

    private struct Waiting: Sendable {
        let run: Run
        var delayMs: Int
    }

    private var owner: Run?
    private var underWay = 0
    /// Nil: nobody has asked the host.
    private(set) var endedAt: LoopInstant?
    private var owedMs = 0
    /// The longest delay of any run that has asked for the host.
    private var longestDelayMs = 0
    private var waiting: [Waiting] = []
    /// The host said how long nobody is to ask it.
    private(set) var blockedUntil = LoopInstant(nanoseconds: 0)

    /// - Parameter askedAt: When somebody may have asked the host of whom nothing else is known.
    init(askedAt: LoopInstant? = nil) { endedAt = askedAt }

    /// A fetch of `run` wants to begin at `now`, with that delay to any other one. False: it has to wait.
    mutating func begin(_ run: Run, at now: LoopInstant, delayMs: Int) -> Bool {
        longestDelayMs = max(longestDelayMs, delayMs)
        guard waiting.isEmpty, now >= blockedUntil, owner == run || (underWay == 0 && now >= freeAt(delayMs))
        else { return false }
        owner = run
        underWay += 1
        return true
    }

    /// Until when nobody may ask at all, whoever's turn it is. `delayMs` counts where no run has had the
    /// host, and another process may have asked it.
    func refusesUntil(_ delayMs: Int) -> LoopInstant { owner == nil ? freeAt(delayMs) : blockedUntil }

    private func freeAt(_ delayMs: Int) -> LoopInstant {
        guard let endedAt else { return blockedUntil }
        return max(endedAt.advanced(byMs: max(owedMs, delayMs)), blockedUntil)
    }

    /// A fetch of `run` waits, until `handOver` names the run.
    mutating func wait(_ run: Run, delayMs: Int) {
        if !waiting.contains(where: { $0.run == run }) { waiting.append(Waiting(run: run, delayMs: delayMs)) }
    }

    /// No fetch of `run` waits any more.
    mutating func gaveUp(_ run: Run) { waiting.removeAll { $0.run == run } }

    /// A fetch is over. Another run keeps away for so long.
    mutating func ended(at now: LoopInstant, delayMs: Int) {
        precondition(underWay > 0, "more fetches of a host ended than began")
        underWay -= 1
        (endedAt, owedMs) = (now, delayMs)
    }

    /// Nobody asks before then.
    mutating func block(until instant: LoopInstant) { blockedUntil = max(blockedUntil, instant) }

    /// When the first run that waits may have the host; nil while none waits, or something is under way.
    var handsOverAt: LoopInstant? {
        guard let first = waiting.first, underWay == 0 else { return nil }
        return freeAt(first.run == owner ? 0 : first.delayMs)
    }

    /// Gives the host to the run that waits first, `count` of whose fetches begin. Not before `handsOverAt`.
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
