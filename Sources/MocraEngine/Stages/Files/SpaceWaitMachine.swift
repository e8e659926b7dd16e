import MocraFastPath

/// Decides how long the bodies of a run wait for disk space: while the run has other work, and for its
/// patience after that.
struct SpaceWaitMachine: Sendable {
    enum Action: Sendable, Equatable {
        case measure(afterMs: Int)
        case fail
    }

    static let defaultPatienceMs: Int = 30_000
    private static let pauseMs: ClosedRange<Int> = 1_000...5_000
    /// After a failure, bodies do not wait for this long. Each batch of a long queue would otherwise get its
    /// own patience.
    private static let failingMs: Int = 60_000

    private let patienceMs: Int
    private var idleMs: Int = 0
    private var measuredAt: LoopInstant?
    private var failsUntil: LoopInstant = LoopInstant(nanoseconds: 0)

    init(patienceMs: Int?) { self.patienceMs = patienceMs ?? Self.defaultPatienceMs }

    /// A body does not fit.
    ///
    /// - Parameters:
    ///   - since: When it first did not.
    ///   - hasProgressed: Whether the run has done other work since the last call.
    mutating func lacksSpace(since: LoopInstant, hasProgressed: Bool, at now: LoopInstant) -> Action {
        // A longer gap is a pause of the whole run, after which its other pages need time to continue.
        let gapMs: Int = min(measuredAt?.milliseconds(to: now) ?? 0, 2 * Self.pauseMs.upperBound)
        measuredAt = now
        idleMs = hasProgressed ? 0 : idleMs + gapMs
        guard idleMs < patienceMs, now >= failsUntil else {
            failsUntil = now.advanced(byMs: Self.failingMs)
            return .fail
        }
        let pauseMs: Int = since.milliseconds(to: now) / 4
        return .measure(afterMs: min(max(pauseMs, Self.pauseMs.lowerBound), Self.pauseMs.upperBound))
    }
}
