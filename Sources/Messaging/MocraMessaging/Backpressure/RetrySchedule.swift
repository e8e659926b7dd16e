/// The waits between attempts.
///
/// Source: M. Brooker, "Exponential Backoff And Jitter" (AWS Architecture Blog, 2015), for full jitter.
public enum RetrySchedule: Sendable, Equatable {
    /// No wait.
    case none
    /// `stepMs`, 2 × `stepMs`, 3 × `stepMs` …, at most `maxMs`.
    case linear(stepMs: Int, maxMs: Int)
    /// `baseMs`, 2 × `baseMs`, 4 × `baseMs` …, at most `maxMs`.
    case exponential(baseMs: Int, maxMs: Int)
    /// A uniform random delay between 0 and that of `exponential`, so that clients do not retry in step.
    case fullJitter(baseMs: Int, maxMs: Int)

    /// The delay before a retry.
    ///
    /// - Parameters:
    ///   - retry: The retry's number, from 0. Negative values count as 0, and large ones do not overflow.
    ///   - random: A uniformly distributed random value.
    /// - Units: milliseconds.
    public func waitMs(retry: Int, random: UInt64) -> Int {
        switch self {
        case .none:
            return 0
        case .linear(let stepMs, let maxMs):
            let number = max(retry, 0)
            let (sum, overflow) = max(stepMs, 0).multipliedReportingOverflow(by: number)
            guard !overflow else { return max(maxMs, 0) }
            let (wait, wrapped) = sum.addingReportingOverflow(max(stepMs, 0))
            return wrapped ? max(maxMs, 0) : min(wait, max(maxMs, 0))
        case .exponential(let baseMs, let maxMs):
            return Self.doubled(baseMs, retry, maxMs)
        case .fullJitter(let baseMs, let maxMs):
            let ceiling = UInt64(Self.doubled(baseMs, retry, maxMs))
            return Int(random.multipliedFullWidth(by: ceiling + 1).high)
        }
    }

    private static func doubled(_ baseMs: Int, _ retry: Int, _ maxMs: Int) -> Int {
        let (base, most) = (max(baseMs, 0), max(maxMs, 0))
        // `base` can double once per leading zero bit, excluding the sign bit, without overflow.
        let times = max(retry, 0)
        guard times < base.leadingZeroBitCount else { return base == 0 ? 0 : most }
        return min(base << times, most)
    }
}
