// Evaluates each measurement round and sets the next limit. ConcurrencyLimitMachine.swift defines the events
// and the terms "base" and "knee".

/// Tuning constants. Steps and tolerances are fractions.
enum Rounds {
    /// The steady-state limit's margin above the knee.
    static let stepMin = 0.04
    static let stepMax = 0.6
    /// The step after the base proved too low, which held back growth for an unknown time.
    static let stepAfterDrift = 0.24
    /// The largest step that noise can force. Smaller steps cannot be measured on a noisy target.
    static let stepForNoiseMax = 0.3
    /// How far below the knee the base is measured.
    static let descentMin = 0.05
    static let descentMax = 0.5
    static let descentFirst = 0.25
    /// Latency differences below this are ignored.
    static let tolerance = 0.015
    /// Latency this far above what the load explains means that the target has changed.
    static let jump = 0.15
    /// A round ends once its result is significant, or at the latest after these round trips and samples.
    static let roundTripsMax = 4
    static let samplesForNoise = 96
    /// The number of standard errors that makes a result significant.
    static let sure = 3.0
    static let roundTripsBetweenChecks = 12.0
    /// The utilization at which the limit counts as reached.
    static let used = 0.75
    /// The factor applied to the limit after an overload.
    static let decrease = 0.75
    static let risesMax = 3
}

extension ConcurrencyLimitMachine {
    /// Evaluates the round after another round trip. `isLast` forces a decision.
    mutating func judge(isLast: Bool) {
        let round = Round(
            load: sums.load, latency: sums.latency, error: sums.error, samples: Double(sums.count),
            isLast: isLast)
        guard base.isKnown else { return first(round) }
        if isLast { stepForNoise = min(2 * round.error, Rounds.stepForNoiseMax) }
        guard round.load >= Rounds.used * Double(limit) else { return unused(round) }
        switch mode {
        case .probe: probed(round)
        case .check: checked(round)
        }
    }

    /// Lowers the limit after the target reported overload with `load` requests in flight.
    mutating func refused(at load: Int) {
        ceiling = load
        anchor = nil
        let lower = max(configuration.limitMin, Int(Double(load) * Rounds.decrease))
        mode = .probe
        step = stepAtRest
        isFirstStep = true
        knee.set(Double(lower) / (1 + step), error: 0)
        // Applies `lower` itself, because knee × (1 + step) might round differently.
        apply(Double(lower))
    }

    private var stepAtRest: Double { max(Rounds.stepMin, stepForNoise) }

    /// Takes the initial base latency from the first round.
    private mutating func first(_ round: Round) {
        guard round.isLast || round.error <= 0.05 else { return }
        lastLatency = round.latency
        base.update(round.latency, error: round.error)
        guard round.load >= Rounds.used * Double(limit) else { return begin() }
        step = Rounds.stepMax
        apply(knee.value * (1 + step))
    }

    /// Handles a round that did not reach the limit. The limit stays, but low load still measures the base.
    private mutating func unused(_ round: Round) {
        guard round.isLast || round.error < 0.02 else { return }
        lastLatency = round.latency
        if round.load < Rounds.used * knee.value { base.update(round.latency, error: round.error) }
        step = stepAtRest
        isFirstStep = true
        if mode == .check {
            mode = .probe
            descent = Rounds.descentMin
            apply(Double(before.limit))
        } else {
            begin()
        }
    }

    /// Evaluates a round at or above the knee. Latency ÷ base is near `excess` if the knee is unchanged, and
    /// near 1 if it has moved up. The midpoint separates the two cases.
    private mutating func probed(_ round: Round) {
        let ratio = round.latency / base.value
        let excess = round.load / knee.value
        let middle = max((1 + excess) / 2, 1 + Rounds.tolerance)
        guard round.isLast || abs(ratio - middle) >= Rounds.sure * round.error else { return }
        lastLatency = round.latency
        roundTripsSinceCheck += round.samples / Double(limit)
        if ratio > middle {
            queueing(round, ratio, excess)
        } else {
            free(round, ratio)
        }
    }

    private mutating func free(_ round: Round, _ measured: Double) {
        var ratio = measured
        if ratio + 3 * round.error < 1 - Rounds.tolerance {
            // The target became faster.
            base.update(round.latency, error: round.error)
            ratio = 1
        }
        anchor = Reference(round, limit)
        let reached = Double(limit) / max(ratio, 1)
        if round.error >= 0.02 {
            knee.set(max(knee.value, reached), error: round.error)
        } else if ratio < 1 + Rounds.tolerance {
            knee.set(reached, error: round.error)
        } else {
            knee.set(round.load / ratio, error: round.error)
        }
        step = min((isFirstStep ? 2 : 3) * step, max(Rounds.stepMax, step))
        isFirstStep = false
        var next = max(knee.value * (1 + step), Double(limit + 1))
        step = min(max(step, next / knee.value - 1), Rounds.stepMax)
        if let ceiling {
            if limit > ceiling {
                self.ceiling = nil
            } else {
                next = min(next, max(Double(ceiling - 1), Double(limit + 1), Double(limit) * 1.04))
            }
        }
        apply(next)
    }

    private mutating func queueing(_ round: Round, _ ratio: Double, _ excess: Double) {
        if ratio > excess * (1 + Rounds.jump) + 3 * round.error {
            anchor = nil
            return check(round, at: round.load / ratio * (1 + Rounds.stepMin))
        }
        if let anchor, round.load < anchor.load * (1 - max(0.2, 1.5 * round.error)) {
            // The load has fallen gradually. Check whether the latency fell with it.
            self.anchor = Reference(round, limit)
            let middle = followed(anchor, round)
            if round.latency > middle, round.latency <= anchor.latency * (1.03 + 2 * round.error) {
                base.update(round.latency, error: round.error)
                let estimated = anchor.load * base.value / anchor.latency
                knee.update(min(max(round.load, estimated), anchor.load), error: round.error)
                roundTripsSinceCheck = 0
                return rest(atLeast: Rounds.stepAfterDrift)
            }
        } else if anchor == nil || round.load >= anchor!.load {
            anchor = Reference(round, limit)
        }
        knee.update(round.load / ratio, error: round.error)
        // The limit cannot go lower, so this latency is the base.
        if limit <= configuration.limitMin { base.update(round.latency, error: round.error) }
        if roundTripsSinceCheck >= Rounds.roundTripsBetweenChecks, excess < 1.2 {
            return check(round, at: knee.value * (1 - max(descent, round.error)))
        }
        rest()
    }

    /// Evaluates a check round, which ran at a lower limit than the previous round.
    private mutating func checked(_ round: Round) {
        let (reference, isSteady) = settledReference(round)
        let middle = followed(reference, round)
        let ratio = round.latency / base.value
        let rose = round.latency > reference.latency * (1.03 + 2 * round.error)
        if ratio > 1 + Rounds.jump + 3 * round.error, rose || !isSteady, rises < Rounds.risesMax {
            // Latency is far above the base despite the lower limit, so the round can end early.
            return checkAgain(round, ratio)
        }
        guard round.isLast || abs(round.latency - middle) >= Rounds.sure * round.error * round.latency else {
            return
        }
        // Higher latency at lower load suggests that the target is changing, so keep measuring.
        let mayRise = round.latency > reference.latency * (1 + Rounds.tolerance)
        guard round.isLast || !mayRise || ratio < 1 + Rounds.tolerance else { return }
        lastLatency = round.latency
        roundTripsSinceCheck = 0
        if ratio > 1 + Rounds.tolerance, rose || !isSteady, rises < Rounds.risesMax {
            return checkAgain(round, ratio)
        }
        let fell = reference.latency - round.latency
        let proportional = reference.latency * (1 - round.load / reference.load)
        if ratio + round.error < 1 - 2 * Rounds.tolerance, fell > 0.85 * proportional {
            // Requests are still queueing, so the base estimate was too high.
            base.update(round.latency, error: round.error)
            descent = min(2 * descent, Rounds.descentMax)
            return check(round, at: round.load * (1 - descent))
        }
        descent = Rounds.descentMin
        if round.latency > middle || ratio < 1 + Rounds.tolerance + round.error {
            let isStale = ratio > 1 + Rounds.tolerance + round.error && round.latency > middle
            base.update(round.latency, error: round.error)
            let estimated = reference.load * base.value / reference.latency
            knee.update(
                min(max(round.load, estimated), max(round.load, reference.load)), error: round.error)
            if isStale { return rest(atLeast: Rounds.stepAfterDrift) }
        } else {
            knee.update(round.load / ratio, error: round.error)
            if ratio > 1 + Rounds.jump + 2 * round.error {
                return check(round, at: round.load / ratio * (1 + Rounds.stepMin))
            }
        }
        rest()
    }

    /// Repeats the check at a lower limit, because the target changed since the reference round. `risesMax`
    /// bounds the repeats: latency that keeps rising as the load falls is drift.
    private mutating func checkAgain(_ round: Round, _ ratio: Double) {
        rises += 1
        anchor = nil
        lastLatency = round.latency
        roundTripsSinceCheck = 0
        let lower = min(round.load / ratio * (1 + Rounds.stepMin), round.load * (1 - Rounds.descentMin))
        check(round, at: lower)
    }

    /// The geometric mean of the reference latency and the latency expected if it followed the load.
    private func followed(_ reference: Reference, _ round: Round) -> Double {
        let ifFollowed = max(base.value, reference.latency * round.load / reference.load)
        return (reference.latency * ifFollowed).squareRoot()
    }

    /// The previous round, corrected by its late responses, and whether those agree with it.
    private func settledReference(_ round: Round) -> (Reference, isSteady: Bool) {
        let late = Double(skipped.count)
        guard late >= max(before.load / 4, 4) else { return (before, true) }
        var reference = before
        let off = abs(skipped.latency / before.latency - 1)
        let error = (round.error * round.error * (1 + round.samples / late)).squareRoot()
        if off < 2 * error + 0.02 {
            reference.latency =
                (before.latency * before.samples + skipped.latency * late) / (before.samples + late)
        } else {
            reference.latency = skipped.latency
        }
        return (reference, off < 0.05 + 3 * error)
    }

    /// Lowers the limit to test whether the latency follows.
    private mutating func check(_ round: Round, at lower: Double) {
        guard limit > configuration.limitMin else {
            base.update(round.latency, error: 0.05)
            knee.set(Double(limit), error: round.error)
            roundTripsSinceCheck = 0
            return rest()
        }
        mode = .check
        before = Reference(round, limit)
        apply(min(lower, Double(limit - 1)))
    }

    /// Returns to the steady-state limit just above the knee. `least` widens the step if the knee is
    /// uncertain.
    private mutating func rest(atLeast least: Double = 0) {
        let bounded = min(max(knee.value, Double(configuration.limitMin)), Double(configuration.limitMax))
        if bounded != knee.value { knee.set(bounded, error: 0) }
        mode = .probe
        rises = 0
        step = max(stepAtRest, least)
        isFirstStep = true
        apply(knee.value * (1 + step))
    }

    /// Sets the limit and starts a round.
    private mutating func apply(_ wanted: Double) {
        // The 1e-6 absorbs floating-point error before truncation.
        let bounded = min(max(wanted + 1e-6, Double(configuration.limitMin)), Double(configuration.limitMax))
        let next = Int(bounded)
        if next != limit {
            limit = next
            skipped = Sums()
            toSkip = inFlight
            changes &+= 1
        }
        begin()
    }

    private mutating func begin() {
        sums = Sums()
    }
}

/// A round's measurements. `isLast` means that it must be decided now.
struct Round {
    let load: Double
    let latency: Double
    /// The standard error of the latency, relative to it.
    let error: Double
    let samples: Double
    let isLast: Bool
}

extension ConcurrencyLimitMachine.Reference {
    init(_ round: Round, _ limit: Int) {
        self.init(load: round.load, latency: round.latency, samples: round.samples, limit: limit)
    }
}
