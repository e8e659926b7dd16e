/// A scalar Kalman filter that follows sudden changes.
///
/// Each measurement has a relative standard error. A noisy one is averaged in. One that has no noise, or is
/// more than three standard deviations off, replaces the value.
///
/// Source: R. Kalman, "A New Approach to Linear Filtering and Prediction Problems" (1960), for one constant
/// that drifts; the jump at three standard deviations is the usual gate on the innovation.
struct Estimate: Sendable, Equatable {
    private(set) var value = 0.0
    private var variance = 0.0
    /// How far the truth may drift between two measurements, relative to the value.
    let drift: Double

    init(drift: Double) {
        self.drift = drift
    }

    var isKnown: Bool { value > 0 }

    mutating func set(_ measured: Double, error: Double) {
        value = measured
        variance = (error * measured) * (error * measured)
    }

    mutating func update(_ measured: Double, error: Double) {
        guard isKnown else { return set(measured, error: error) }
        let noise = (error * measured) * (error * measured)
        variance += (drift * value) * (drift * value)
        let off = measured - value
        guard off * off <= 9 * (variance + noise) else { return set(measured, error: error) }
        let gain = variance / (variance + noise)
        value += gain * off
        variance *= 1 - gain
    }

    /// Raises the variance after a long gap, so that the next measurement has more weight.
    mutating func doubt() {
        variance += (value / 2) * (value / 2)
    }
}
