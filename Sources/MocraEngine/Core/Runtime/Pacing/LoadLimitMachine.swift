import MocraFastPath

/// Lowers the number of a lane's pages in flight while more would only wait in a queue.
///
/// In the loop's queue, they take memory and delay everything else, such as a stop. A queue that all
/// responses share, as in a busy proxy, slows every host alike, so that important ones cannot get their
/// share.
struct LoadLimitMachine {
    struct Policy {
        /// A shard must stop and resume quickly.
        static let shard: Policy = Policy(lagMsMax: 100, limitMin: 32)

        /// A job that waits longer for the loop shows that there are too many pages.
        let lagMsMax: Int
        let limitMin: Double

        /// Saves memory where a run has several lanes. A lower limit would cost CPU, as commits get smaller.
        static func run(lanes: Int) -> Policy {
            Policy(lagMsMax: 25, limitMin: max(512, 2_400 / Double(lanes)))
        }
    }

    /// Without a sign of a queue, the limit doubles this often, because slow hosts may hold all workers.
    private static let quietMs: Int = 2_000
    /// A shared queue shows in that even the fastest response of an interval is slow.
    private static let interval: (ms: Int, responses: Int) = (500, 32)
    private static let sharedLimitMin: Double = 64

    let limitMax: Int
    /// `cpu` for the loop's queue, `link` for a shared one, and nil without a limit.
    private(set) var cause: Bottleneck?
    private let policy: Policy
    private var level: Double
    private var quietSince: LoopInstant = LoopInstant(nanoseconds: 0)
    private var intervalStart: LoopInstant = LoopInstant(nanoseconds: 0)
    private var responses: Int = 0
    private var fastestMs: Int = .max
    /// The fastest response without a queue.
    private var baseMs: Int = .max
    /// The load and the fastest response when the shared queue was at its longest.
    private var peak: (running: Int, fastestMs: Int)?

    init(limitMax: Int, _ policy: Policy) {
        self.limitMax = limitMax
        self.policy = policy
        level = Double(limitMax)
    }

    /// Adjusts the limit by how long a worker took to resume after its page's commit. If all pages are late,
    /// the limit halves in the time of one page. If none is, it grows by half.
    mutating func pageEnded(
        committedAt: LoopInstant, running: Int, isDuringHandover: Bool, at now: LoopInstant
    ) {
        relax(at: now)
        if committedAt.milliseconds(to: now) > policy.lagMsMax {
            // A limit far above the running workers has no effect, so it falls faster.
            let step = 0.5 + (max(0, level - Double(running)) / 16).rounded(.down) / 2
            lower(to: max(policy.limitMin, level - step), for: .cpu, at: now)
        } else if cause == .cpu, !isDuringHandover {
            // The few pages of a handover are on time, which says nothing about the loop's capacity.
            raise(to: level + 0.5)
        }
    }

    mutating func responded(firstByteMs: Int, running: Int, at now: LoopInstant) {
        responses += 1
        fastestMs = min(fastestMs, firstByteMs)
        guard responses >= Self.interval.responses, intervalStart.milliseconds(to: now) >= Self.interval.ms
        else { return }
        let fastest = exchange(&fastestMs, with: .max)
        intervalStart = now
        responses = 0
        baseMs = min(baseMs, fastest)
        relax(at: now)
        guard fastest > 2 * baseMs + 100 else {
            peak = nil
            guard cause == .link else { return }
            quietSince = now
            return raise(to: level * 1.125)
        }
        if fastest > peak?.fastestMs ?? 0, running >= peak?.running ?? 0 { peak = (running, fastest) }
        let isUnrelieved = peak.map { 3 * running <= $0.running && 5 * fastest >= 4 * $0.fastestMs }
        guard isUnrelieved == true || max(level, Double(running)) <= Self.sharedLimitMin else {
            return lower(
                to: max(Self.sharedLimitMin, 0.75 * min(level, Double(running))), for: .link, at: now)
        }
        // Less load did not help, so the hosts themselves are slow.
        baseMs = fastest
        peak = nil
        if cause == .link { raise(to: .infinity) }
    }

    /// The limit, and when it next grows by itself. Nil while the lane may use all its workers.
    func limit(at now: LoopInstant) -> (workers: Int, until: LoopInstant)? {
        var relaxed = self
        relaxed.relax(at: now)
        return relaxed.cause == nil
            ? nil : (Int(relaxed.level), relaxed.quietSince.advanced(byMs: Self.quietMs))
    }

    private mutating func relax(at now: LoopInstant) {
        while cause != nil, now >= quietSince.advanced(byMs: Self.quietMs) {
            quietSince = quietSince.advanced(byMs: Self.quietMs)
            raise(to: 2 * level)
        }
    }

    private mutating func lower(to new: Double, for reason: Bottleneck, at now: LoopInstant) {
        guard new <= level, new < Double(limitMax) else { return }
        level = new
        cause = reason
        quietSince = now
    }

    private mutating func raise(to new: Double) {
        level = min(new, Double(limitMax))
        if level == Double(limitMax) { cause = nil }
    }
}
