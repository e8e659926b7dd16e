// The time series behind the dashboard's charts. Time arrives as input; nothing here reads a clock.

import MocraEngine

/// Throughput, errors, latency and queue depth over one time range, in fixed steps.
///
/// Complexity: holds at most `spanMs / stepMs` complete samples.
struct MetricsHistory: Sendable {
    enum Range: String, CaseIterable, Sendable {
        case fiveMinutes = "5m"
        case hour = "1h"
        case day = "24h"

        var spanMs: Int {
            switch self {
            case .fiveMinutes: 300_000
            case .hour: 3_600_000
            case .day: 86_400_000
            }
        }

        var stepMs: Int {
            switch self {
            case .fiveMinutes: 2_000
            case .hour: 20_000
            case .day: 300_000
            }
        }
    }

    /// The node's cumulative counters and its queue depth at one instant.
    struct Reading: Sendable {
        /// Monotonic, so that setting the system clock does not distort rates.
        var uptimeMs = 0
        var pages = 0
        var items = 0
        var errors = 0
        var retries = 0
        var queuedURLs = 0
        /// Cumulative bucket counts for `PhaseTimes.boundsUs`, followed by the total.
        var latencies = PhaseTimes().cumulated(.total)
    }

    /// The interval between two readings.
    struct Sample: Encodable, Sendable {
        /// The end of the interval: uptime while stored, Unix time when returned.
        var timeMs: Int
        var pagesPerSecond: Double
        var itemsPerSecond: Double
        var errorsPerSecond: Double
        var retriesPerSecond: Double
        /// Nil if no fetch finished in the interval.
        var latencyP50Ms: Double?
        var latencyP95Ms: Double?
        /// The peak within the interval, so that a short run stays visible in a long range.
        var queuedUrls: Int
    }

    let range: Range
    private var complete: [Sample] = []
    /// The step in progress, which began at `stepStart`.
    private var partial: Sample?
    private var stepStart = Reading()

    init(_ range: Range) { self.range = range }

    mutating func record(_ reading: Reading) {
        let elapsedMs = reading.uptimeMs - stepStart.uptimeMs
        guard elapsedMs > 0 else { return }
        func rate(_ counter: KeyPath<Reading, Int>) -> Double {
            Double(reading[keyPath: counter] - stepStart[keyPath: counter]) * 1_000 / Double(elapsedMs)
        }
        let latencies = zip(reading.latencies, stepStart.latencies).map { $0 - $1 }
        let sample = Sample(
            timeMs: reading.uptimeMs, pagesPerSecond: rate(\.pages), itemsPerSecond: rate(\.items),
            errorsPerSecond: rate(\.errors), retriesPerSecond: rate(\.retries),
            latencyP50Ms: Self.quantileMs(0.5, latencies), latencyP95Ms: Self.quantileMs(0.95, latencies),
            queuedUrls: max(reading.queuedURLs, partial?.queuedUrls ?? 0))
        guard elapsedMs >= range.stepMs else {
            partial = sample
            return
        }
        let expiredMs = reading.uptimeMs - range.spanMs
        complete.removeAll { $0.timeMs <= expiredMs }
        complete.append(sample)
        partial = nil
        stepStart = reading
    }

    /// Oldest first. The last sample may cover less than a step.
    ///
    /// - Parameter startMs: The Unix time at which uptime was zero.
    func samples(startMs: Int) -> [Sample] {
        var samples = complete
        if let partial { samples.append(partial) }
        for index in samples.indices { samples[index].timeMs += startMs }
        return samples
    }

    /// Interpolates within a bucket and stops at the highest bound, like Prometheus's `histogram_quantile`.
    private static func quantileMs(_ quantile: Double, _ counts: [Int]) -> Double? {
        guard let total = counts.last, total > 0 else { return nil }
        let rank = quantile * Double(total)
        var (lowerMs, below) = (0.0, 0.0)
        for (boundUs, count) in zip(PhaseTimes.boundsUs, counts) {
            let (upperMs, upTo) = (Double(boundUs) / 1_000, Double(count))
            if upTo >= rank { return lowerMs + (upperMs - lowerMs) * (rank - below) / (upTo - below) }
            (lowerMs, below) = (upperMs, upTo)
        }
        return lowerMs
    }
}

extension MetricsHistory.Reading {
    init(_ look: NodePulse.Look, uptimeMs: Int) {
        let totals = look.totals
        // Every sink receives every item, so the sink that is furthest ahead has a module's count.
        let items = totals.items.values.compactMap { $0.values.max() }.reduce(0, +)
        let queued = look.runs.values.map(\.progress.ledger.queued).reduce(0, +)
        self.init(
            uptimeMs: uptimeMs, pages: totals.pages, items: items, errors: totals.errors.values.reduce(0, +),
            retries: totals.retries, queuedURLs: queued, latencies: totals.phases.cumulated(.total))
    }
}
