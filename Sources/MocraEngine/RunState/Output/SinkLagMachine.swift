import MocraFastPath

/// Decides whether a sink that works, but more slowly than the crawl, has enough of a backlog.
///
/// A limit in bytes alone would let the crawl run for minutes and then stand still for longer, until its
/// connections have closed.
struct SinkLagMachine: Sendable {
    /// A sink lags from when it takes a page's items this late until it has caught up.
    private static let lagMs: Int = 3_000
    private static let backlogMax: Int = 256

    /// Pages whose items the sink has not taken.
    private var backlog: Int = 0
    private var isLagging: Bool = false

    var isFull: Bool { isLagging && backlog > Self.backlogMax }

    mutating func queued() { backlog += 1 }

    mutating func written(queuedAt: LoopInstant, at now: LoopInstant) {
        backlog -= 1
        isLagging = backlog > 0 && (isLagging || queuedAt.milliseconds(to: now) > Self.lagMs)
    }
}
