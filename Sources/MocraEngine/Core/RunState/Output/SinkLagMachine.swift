import MocraFastPath

/// Decides when the backlog of a sink that is slower than the crawl must pause the lanes.
///
/// A limit in bytes alone would let the crawl run for minutes and then stand still for longer, until its
/// connections have closed.
struct SinkLagMachine: Sendable {
    /// A sink counts as lagging once a page's items have waited this long, and until its backlog is empty.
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
