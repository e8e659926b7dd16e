import MocraFastPath

/// Lowers the number of a lane's pages in flight while its loop cannot keep up.
///
/// Pages beyond those that keep the loop busy only wait in its queue. They take memory, and they delay
/// everything else that the loop has to do, such as a stop.
struct WorkerLimitMachine {
    struct Policy {
        /// A shard must stop and resume quickly.
        static let shard: Policy = Policy(lagMsMax: 100, limitMin: 32)

        /// A job that waits longer for the loop shows that there are too many pages.
        let lagMsMax: Int
        let limitMin: Int

        /// Saves memory where a run has several lanes. A lower limit would cost CPU, as commits get smaller.
        static func run(lanes: Int) -> Policy { Policy(lagMsMax: 25, limitMin: max(512, 2_400 / lanes)) }
    }

    /// The limit doubles if no page is late for this long, because slow hosts may hold all workers.
    private static let quietMs: Int = 2_000

    /// When to call `tick`.
    private(set) var doublesAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private let limitMax: Int
    private let policy: Policy
    /// The current limit, in halves of a worker.
    private var halves: Int

    init(limitMax: Int, _ policy: Policy) {
        (self.limitMax, self.policy, halves) = (limitMax, policy, 2 * limitMax)
    }

    /// Nil while the lane may use all its workers.
    var limit: Int? { halves < 2 * limitMax ? halves / 2 : nil }

    /// Adjusts the limit by how long a worker took to resume after its page's commit. If all pages are late,
    /// the limit halves in the time of one page. If none is, it grows by half.
    mutating func pageEnded(
        committedAt: LoopInstant, running: Int, isDuringHandover: Bool, at now: LoopInstant
    ) {
        guard committedAt.milliseconds(to: now) > policy.lagMsMax else {
            // The few pages of a handover are on time, which says nothing about the loop's capacity.
            if !isDuringHandover { halves = min(2 * limitMax, halves + 1) }
            return
        }
        // A limit far above the running workers has no effect, so it falls faster.
        let step = 1 + max(0, halves - 2 * running) / 32
        halves = min(halves, max(2 * policy.limitMin, halves - step))
        doublesAt = now.advanced(byMs: Self.quietMs)
    }

    mutating func tick(at now: LoopInstant) {
        guard now >= doublesAt else { return }
        (halves, doublesAt) = (min(2 * limitMax, 2 * halves), now.advanced(byMs: Self.quietMs))
    }
}
