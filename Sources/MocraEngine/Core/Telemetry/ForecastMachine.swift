/// An estimate of a run's remaining time.
package enum Forecast: Sendable, Equatable {
    /// Approximately this time. Units: milliseconds.
    case about(ms: Int)
    /// More than this time, since the queued URLs alone take that long. Units: milliseconds.
    case over(ms: Int)
}

extension Forecast: CustomStringConvertible {
    /// For example `about 3 min left`, rounded to the estimate's precision.
    package var description: String {
        switch self {
        case .about(let ms): "about \(Self.rough(ms, rounds: true)) left"
        case .over(let ms): "over \(Self.rough(ms, rounds: false)) left"
        }
    }

    private static func rough(_ ms: Int, rounds: Bool) -> String {
        // A unit is used up to twice the next one, so that rounding never halves the value.
        let units = [(1_000, 120, 10, "s"), (60_000, 120, 1, "min"), (3_600_000, 48, 1, "h")]
        for (unitMs, below, step, name) in units where ms < below * unitMs {
            let stepMs = unitMs * step
            return "\(max(1, (ms + (rounds ? stepMs / 2 : 0)) / stepMs) * step) \(name)"
        }
        return "\((ms + (rounds ? 43_200_000 : 0)) / 86_400_000) days"
    }
}

/// Estimates the remaining time from the recent rates of discovery and completion.
///
/// The lower bound is the time that the queued URLs take at the current rate. The upper bound is the time
/// until the frontier is empty at the rate at which it shrinks. If they are close, the result is an estimate.
/// A growing frontier has only the lower bound, unless the run has a limit. The host with the longest queue
/// raises both, since most crawls end with one slow host.
package struct ForecastMachine: Sendable {
    private struct Sample {
        var atMs: Int
        var settled: Int
        var waiting: Int
    }

    /// The longest window for rates. A young run changes faster, and uses a quarter of its age. Units:
    /// milliseconds.
    static let windowMs = 60_000
    /// The shortest window, once the run is that old. Units: milliseconds.
    static let windowMsMin = 10_000
    /// There is no estimate from a shorter span. Units: milliseconds.
    static let spanMsMin = 5_000
    /// A smaller lower bound is not reported. Units: milliseconds.
    static let overMsMin = 60_000

    /// A growing frontier is assumed to take at least this many times as long as its current queue.
    private static let growthMax = 10.0

    /// `frontier.max_pages`.
    private let pagesMax: Int?
    /// `RunOptions.maxTimeMs`.
    private let maxTimeMs: Int?
    /// Oldest first, a second apart.
    private var samples: [Sample] = []

    /// Creates an estimator.
    ///
    /// - Parameters:
    ///   - pagesMax: The run's page limit, if it has one.
    ///   - maxTimeMs: The run's time limit, if it has one. Units: milliseconds.
    package init(pagesMax: Int? = nil, maxTimeMs: Int? = nil) {
        self.pagesMax = pagesMax
        self.maxTimeMs = maxTimeMs
    }

    /// Takes a snapshot of the progress, and returns the current estimate, if there is one.
    package mutating func observed(_ progress: RunProgress) -> Forecast? {
        guard progress.pause == nil, progress.outage == nil, progress.bottleneck?.isFailure != true else {
            // Samples from before a pause would distort the rate after it.
            samples = []
            return nil
        }
        let ledger = progress.ledger
        let now = Sample(
            atMs: progress.elapsedMs, settled: ledger.done + ledger.dead,
            waiting: ledger.queued + ledger.leased)
        while samples.count > 1, samples[1].atMs <= now.atMs - Self.windowMs { samples.removeFirst() }
        defer {
            if samples.last.map({ now.atMs - $0.atMs >= 1_000 }) ?? true { samples.append(now) }
        }
        let from = now.atMs - min(Self.windowMs, max(Self.windowMsMin, now.atMs / 4))
        guard let first = samples.last(where: { $0.atMs <= from }) ?? samples.first,
            now.atMs - first.atMs >= Self.spanMsMin
        else { return nil }
        return forecast(from: first, to: now, hostMs: Double(progress.longestHostMs))
    }

    private func forecast(from first: Sample, to now: Sample, hostMs: Double) -> Forecast? {
        let spanMs = Double(now.atMs - first.atMs)
        let settled = Double(now.settled - first.settled)
        let shrunk = Double(first.waiting - now.waiting)
        guard settled > 0, now.waiting > 0 else { return nil }
        // The time until the first limit is reached. Units: milliseconds.
        var limit = maxTimeMs.map { Double(max(0, $0 - now.atMs)) } ?? .infinity
        if let pagesMax { limit = min(limit, Double(max(0, pagesMax - now.settled)) * spanMs / settled) }
        let waitingMs = min(limit, max(hostMs, Double(now.waiting) * spanMs / settled))
        let emptyMs = shrunk > 0 ? max(hostMs, Double(now.waiting) * spanMs / shrunk) : .infinity
        let atMost = min(limit, emptyMs)
        // A growing frontier will reach a near limit, but not necessarily a distant one.
        let atLeast = shrunk > 0 ? waitingMs : min(limit, Self.growthMax * waitingMs)
        if atMost.isFinite, atMost <= 2 * atLeast { return .about(ms: Int((atLeast + atMost) / 2)) }
        guard waitingMs >= Double(Self.overMsMin), waitingMs < 1e15 else { return nil }
        return .over(ms: Int(waitingMs))
    }
}
