internal import Glibc

/// How one measure differs between two results, and whether the difference exceeds the noise.
struct MeasureChange {
    enum Verdict: String {
        case equal, better, worse, noise
        case unknown = "no spread"
    }

    /// A mean and its uncertainty.
    private struct Estimate {
        let mean: Double
        /// The squared standard error of the mean. Nil if there is only one value.
        let variance: Double?
        let degreesOfFreedom: Double

        /// A single round takes its spread from its per-second samples.
        init(_ measure: Measure) {
            mean = measure.rounds.reduce(0, +) / Double(measure.rounds.count)
            let values = measure.rounds.count > 1 ? measure.rounds : measure.samples?.first ?? []
            let count = Double(values.count)
            let center = values.reduce(0, +) / count
            let squares = values.reduce(0) { $0 + ($1 - center) * ($1 - center) }
            variance = count > 1 ? squares / (count - 1) / count : nil
            degreesOfFreedom = count - 1
        }
    }

    /// Student's t for a two-sided 95% interval, by degrees of freedom.
    private static let quantiles: [Double] = [12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23]

    let before: Double
    let after: Double
    /// Nil unless both means are positive.
    let ratio: Double?
    /// The 95% confidence interval of the ratio.
    let interval: ClosedRange<Double>?
    let verdict: Verdict

    /// - Parameter threshold: The relative difference up to which the two count as equal.
    init(from baseline: Measure, to candidate: Measure, better: Measure.Direction, threshold: Double) {
        let old = Estimate(baseline)
        let new = Estimate(candidate)
        before = old.mean
        after = new.mean
        ratio = before > 0 && after > 0 ? after / before : nil
        // A ratio is tested on the logarithmic scale, where each standard error is relative to its mean.
        let difference = ratio.map { log($0) } ?? new.mean - old.mean
        let margin = Self.margin(old, new, isRelative: ratio != nil)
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
            verdict = (after > before) == (better == .higher) ? .better : .worse
        }
    }

    /// Half of the confidence interval of the difference, by Welch's t-test.
    private static func margin(_ old: Estimate, _ new: Estimate, isRelative: Bool) -> Double? {
        var total = 0.0
        var weights = 0.0
        for side in [old, new] {
            guard let absolute = side.variance else { return nil }
            let variance = isRelative ? absolute / side.mean / side.mean : absolute
            total += variance
            weights += variance * variance / side.degreesOfFreedom
        }
        guard weights.isFinite else { return .infinity }
        guard weights > 0 else { return 0 }
        let freedom = max(1, (total * total / weights).rounded())
        let quantile = freedom <= 10 ? quantiles[Int(freedom) - 1] : 1.96 + 2.6 / freedom
        return quantile * total.squareRoot()
    }
}
