import MocraFastPath

/// Finds the interval between requests that keeps a host, or a group of hosts, just under its rate limit.
///
/// A *round* lasts until refusals pile up and a later request is served. The next round starts a little below
/// the rate at which that one was served, and then speeds up, slowly at first.
///
/// Each slowdown is an experiment. A real limit serves at about the same rate in every round. If scattered
/// refusals go on well below a rate that was served, they do not depend on it: the interval is dropped, and
/// that share of refusals is tolerated for some thousand responses.
struct RateSearchMachine: Sendable, Equatable {
    private struct Round: Sendable, Equatable {
        var served: Double = 0
        var refused: Double = 0
        /// Series of refusals in a row.
        var series: Double = 0
        /// Without the time in which nothing was requested.
        var busyMs: Double = 0

        var msPerPage: Double { busyMs / max(served, 1) }
        var isScattered: Bool { 2 * series > refused && refused < 0.55 * served }
    }

    /// The share of refusals that never ends a round.
    private static let freeShare: Double = 0.02
    private static let excessMax: Double = 2.5
    /// The interval first shrinks by a fifth in at least this time and this many pages.
    private static let step: (ms: Double, pages: Double) = (8_000, 30)
    /// A slowdown has not helped if this many requests at its rate are all refused.
    private static let unansweredMax: Int = 8

    /// 0 for none.
    private(set) var intervalMs: Double = 0
    /// The interval with which the round began.
    private var firstMs: Double = 0
    /// Whether that rests on so few pages that the rate grows quickly.
    private var isGuess: Bool = false
    /// A limit that has refused for long counts over a long window, which a step must outlast.
    private var stepMs: Double = RateSearchMachine.step.ms
    private var round: Round = Round()
    private var beganAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var heardAt: LoopInstant?
    private var wasRefused: Bool = false
    /// The recent refusals beyond the tolerated share.
    private var excess: Double = 0
    private var toleratedShare: Double = 0
    /// When the refusals piled up, the interval at that time, and the requests refused since.
    private var overAt: LoopInstant?
    private var overMs: Double = 0
    private var unanswered: Int = 0
    /// The pace of the fastest of several rounds with scattered refusals, and their decaying sum.
    private var trialMs: Double = .infinity
    private var trial: Round = Round()

    /// - Parameter askedMs: The delay that applies without any refusal.
    mutating func refused(startedAt: LoopInstant, at now: LoopInstant, askedMs: Int = 0) {
        advance(to: now, askedMs: askedMs)
        // A request of an earlier round says nothing about this one's rate.
        guard startedAt >= beganAt else { return }
        round.refused += 1
        if !exchange(&wasRefused, with: true) { round.series += 1 }
        excess += 1
        if let overAt {
            if startedAt > overAt { unanswered += 1 }
        } else {
            guard excess >= (toleratedShare > 0 ? 8 : Self.excessMax) else { return }
            overAt = now
            overMs = max(intervalMs, Double(askedMs))
        }
        intervalMs = estimateMs(at: now)
        if stepMs > Self.step.ms, Double((overAt ?? now).milliseconds(to: now)) < 2 * stepMs {
            // A long window refuses at any rate until it has moved on.
            intervalMs = max(intervalMs, min(intervalMs * Double(1 << min(unanswered / 2, 16)), stepMs / 16))
        } else if unanswered >= Self.unansweredMax {
            intervalMs = 0
        }
    }

    mutating func served(startedAt: LoopInstant, at now: LoopInstant, askedMs: Int = 0) {
        notePause(before: startedAt, askedMs: askedMs)
        advance(to: now, askedMs: askedMs)
        wasRefused = false
        round.served += 1
        if let overAt {
            intervalMs = estimateMs(at: now)
            if startedAt > overAt { beginRound(refusedMs: Double(overAt.milliseconds(to: now)), at: now) }
            return
        }
        excess = max(0, excess - Self.freeShare - 2 * toleratedShare)
        toleratedShare = toleratedShare > Self.freeShare / 4 ? toleratedShare * 0.9998 : 0
        guard firstMs > 0 else { return }
        let steps = isGuess ? round.served / 8 : min(round.busyMs / stepMs, round.served / Self.step.pages)
        let growth = 1 + (0.15 * steps + 0.05 * steps * steps * steps) / 4
        intervalMs = firstMs / (growth * growth * growth * growth)
        if intervalMs < 0.5 { (intervalMs, firstMs) = (0, 0) }
    }

    /// A pause after each refusal keeps them from piling up, and costs far more than a lower rate would.
    private mutating func notePause(before start: LoopInstant, askedMs: Int) {
        guard wasRefused, overAt == nil, toleratedShare == 0, let heardAt, start > heardAt else { return }
        let usualMs = max(intervalMs, Double(askedMs))
        guard Double(heardAt.milliseconds(to: start)) >= max(900, 1.5 * usualMs) else { return }
        excess += 1
        if firstMs > 0 || excess >= Self.excessMax { (overAt, overMs) = (heardAt, usualMs) }
    }

    private mutating func advance(to now: LoopInstant, askedMs: Int) {
        // Lanes may report slightly out of order.
        let last = heardAt ?? now
        heardAt = max(last, now)
        let gapMs = Double(max(last, now).nanoseconds - last.nanoseconds) / 1e6
        round.busyMs += min(gapMs, wasRefused ? 60_000 : max(1_000, 2 * intervalMs, 2 * Double(askedMs)))
    }

    private func estimateMs(at now: LoopInstant) -> Double {
        // A burst is refused at once, but most limits count a second.
        let busyMs = round.refused > round.served ? max(round.busyMs, 1_000) : round.busyMs
        let measured = busyMs / max(round.served, firstMs > 0 ? 1 : 5) * (round.isScattered ? 1.25 : 1.05)
        // An interval that has worked for a whole step was nearly right, unless the limit has a long window.
        let wasClose =
            firstMs > 0 && round.served >= Self.step.pages && round.busyMs >= stepMs
            && (overAt ?? now).milliseconds(to: now) < 3_000
        let factorMax: Double = round.refused < max(overMs < 1_000 ? 0 : 4, 0.55 * round.served) ? 1.5 : 4
        let baseMs = firstMs > 0 ? firstMs : 250
        return min(measured, wasClose ? 1.3 * overMs : factorMax * max(overMs, baseMs), 60_000)
    }

    private mutating func judgeSlowdown() {
        trial.served = 0.8 * trial.served + round.served
        trial.refused = 0.8 * trial.refused + round.refused
        trial.series = 0.8 * trial.series + round.series
        if trial.isScattered, overMs >= 1.2 * trialMs {
            toleratedShare = trial.refused / trial.served
            intervalMs = 0
        }
        // A round that something else has slowed, such as a full link, must not justify ever longer
        // intervals.
        trialMs = min(trialMs, round.msPerPage, 1.5 * max(overMs, 1_000))
    }

    private mutating func beginRound(refusedMs: Double, at now: LoopInstant) {
        // A round without an interval may have spent a burst allowance, so its rate is no baseline.
        if firstMs > 0 { judgeSlowdown() }
        if firstMs == 0 || !trial.isScattered { (trialMs, trial) = (.infinity, Round()) }
        isGuess = round.served < 8 && firstMs == 0
        firstMs = intervalMs
        stepMs = min(max(Self.step.ms, 0.95 * stepMs, refusedMs), 120_000)
        round = Round()
        beganAt = now
        overAt = nil
        unanswered = 0
        excess = 0
    }
}
