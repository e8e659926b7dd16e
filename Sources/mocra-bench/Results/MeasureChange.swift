internal import Glibc

/// How one measure differs between two results, and whether the difference exceeds the noise.
struct MeasureChange {
    enum Verdict: String {
        case equal, better, worse, noise
        case unknown = "no spread"
    }

    private static let roundsMax: Int = 99

    let before: Double
    let after: Double
    /// Nil unless both means are positive.
    let ratio: Double?
    /// The 95% confidence interval of the ratio.
    let interval: ClosedRange<Double>?
    let verdict: Verdict
    /// Whether a regression beyond the threshold is neither shown nor ruled out.
    let isUndecided: Bool
    /// About how many rounds would decide it, if the means and the spread stay. Nil for too many.
    private(set) var roundsNeeded: Int?

    /// - Parameters:
    ///   - intervals: The number of measures that are judged together.
    ///   - threshold: The relative difference up to which the two count as equal.
    init(from old: Measure, to new: Measure, error: Uncertainty?, intervals: Int, threshold: Double) {
        let margin = error?.margin(intervals: intervals)
        before = old.mean
        after = new.mean
        ratio = before > 0 && after > 0 ? after / before : nil
        let difference = ratio.map { log($0) } ?? new.mean - old.mean
        interval = ratio == nil ? nil : margin.map { exp(difference - $0)...exp(difference + $0) }
        // How far the mean is on the good side of the threshold, on the scale of the margin.
        let sign: Double = old.better == .higher ? 1 : -1
        let limit: Double = ratio == nil ? -sign * threshold * abs(before) : log(1 - sign * threshold)
        let slack: Double = sign * (difference - limit)
        guard let error, let margin else {
            verdict = .unknown
            isUndecided = slack < 0
            return
        }
        let isSmall = abs(after - before) <= threshold * abs(before)
        func decides(_ error: Uncertainty) -> Bool {
            if isSmall || slack >= 0 { return error.oneSidedMargin <= max(0, slack) }
            return error.margin(intervals: intervals) < abs(difference)
        }
        // A result that is compared with itself has no noise.
        isUndecided = old.rounds != new.rounds && !decides(error)
        if isSmall {
            verdict = isUndecided ? .noise : .equal
        } else if abs(difference) <= margin {
            verdict = .noise
        } else {
            verdict = (after > before) == (old.better == .higher) ? .better : .worse
        }
        guard isUndecided else { return }
        let rounds = max(1, min(old.rounds.count, new.rounds.count))
        roundsNeeded = stride(from: rounds + 1, through: Self.roundsMax, by: 1).first {
            decides(error.withRounds(times: Double($0) / Double(rounds)))
        }
    }
}

/// The standard error of the difference between two results' means, as in Welch's t-test.
struct Uncertainty {
    /// Whether both means are positive. The error is then that of the logarithm of their ratio.
    let isRelative: Bool
    private var variance: Double
    private var degreesOfFreedom: Double

    /// Nil if either has only one value. A single round takes its spread from its per-second samples.
    init?(_ baseline: Measure, _ candidate: Measure) {
        let isRelative = baseline.mean > 0 && candidate.mean > 0
        var total = 0.0
        var weights = 0.0
        for side in [baseline, candidate] {
            let values = side.rounds.count > 1 ? side.rounds : side.samples?.first ?? []
            guard values.count > 1 else { return nil }
            let count = Double(values.count)
            let center = values.reduce(0, +) / count
            let squares: Double = values.reduce(0) { $0 + ($1 - center) * ($1 - center) }
            let scale: Double = isRelative ? side.mean : 1
            let part: Double = squares / (count - 1) / count / scale / scale
            total += part
            weights += part * part / (count - 1)
        }
        self.isRelative = isRelative
        variance = total
        degreesOfFreedom = weights > 0 && weights.isFinite ? total * total / weights : 1
    }

    /// Raises the variance to the median of `all`, this measure's uncertainties in every series, and sums
    /// their degrees of freedom. A few rounds alone can agree by chance.
    func pooled(with all: [Uncertainty]) -> Uncertainty {
        guard isRelative else { return self }
        let peers = all.filter(\.isRelative)
        var pooled = self
        pooled.variance = max(variance, RoundFigures(peers.map(\.variance)).median)
        pooled.degreesOfFreedom = peers.map(\.degreesOfFreedom).reduce(0, +)
        return pooled
    }

    /// Half the width of the confidence interval, widened so that `intervals` of them hold together with 95%
    /// confidence (Bonferroni).
    func margin(intervals: Int) -> Double { margin(confidence: 1 - 0.05 / Double(intervals)) }

    /// The distance to a one-sided 95% bound. A pass needs every measure's bound, so more measures do not
    /// make a false pass likelier, and it is not widened.
    var oneSidedMargin: Double { margin(confidence: 0.9) }

    func withRounds(times factor: Double) -> Uncertainty {
        var scaled = self
        scaled.variance /= factor
        scaled.degreesOfFreedom *= factor
        return scaled
    }

    private func margin(confidence: Double) -> Double {
        let freedom = Int(min(100, max(1, degreesOfFreedom.rounded())))
        return Self.quantile(confidence: confidence, freedom: freedom) * variance.squareRoot()
    }

    /// The two-sided quantile of Student's t. With t = √freedom × tan(angle), its density is a power of the
    /// angle's cosine.
    private static func quantile(confidence: Double, freedom: Int) -> Double {
        func integral(to angle: Double) -> Double {
            let isOdd = freedom % 2 == 1
            var sum: Double = isOdd ? angle : sin(angle)
            for power in stride(from: isOdd ? 2.0 : 3.0, to: Double(freedom), by: 2) {
                let term: Double = pow(cos(angle), power - 1) * sin(angle)
                sum = (term + (power - 1) * sum) / power
            }
            return sum
        }
        var low: Double = 0
        var high: Double = .pi / 2
        let goal = confidence * integral(to: high)
        for _ in 0..<40 {
            let middle = (low + high) / 2
            if integral(to: middle) < goal { low = middle } else { high = middle }
        }
        return Double(freedom).squareRoot() * tan(low)
    }
}
