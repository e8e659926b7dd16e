internal import Glibc

/// How one measure differs between two results, and whether the difference exceeds the noise.
struct MeasureChange {
    enum Verdict: String {
        case equal, better, worse, noise
        case unknown = "no spread"
    }

    let before: Double
    let after: Double
    /// Nil unless both means are positive.
    let ratio: Double?
    /// The 95% confidence interval of the ratio.
    let interval: ClosedRange<Double>?
    let verdict: Verdict

    /// - Parameters:
    ///   - margin: Half of the confidence interval, on the logarithmic scale if there is a ratio.
    ///   - threshold: The relative difference up to which the two count as equal.
    init(from old: Measure, to new: Measure, margin: Double?, threshold: Double) {
        before = old.mean
        after = new.mean
        ratio = before > 0 && after > 0 ? after / before : nil
        let difference = ratio.map { log($0) } ?? new.mean - old.mean
        interval = ratio == nil ? nil : margin.map { exp(difference - $0)...exp(difference + $0) }
        guard let margin else {
            verdict = .unknown
            return
        }
        if abs(after - before) <= threshold * abs(before) {
            verdict = .equal
        } else if abs(difference) <= margin {
            verdict = .noise
        } else {
            verdict = (after > before) == (old.better == .higher) ? .better : .worse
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
    func margin(intervals: Int) -> Double {
        let freedom = Int(min(100, max(1, degreesOfFreedom.rounded())))
        return Self.quantile(confidence: 1 - 0.05 / Double(intervals), freedom: freedom)
            * variance.squareRoot()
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
