internal import Histogram
internal import MocraFastPath

/// Counts requests and their latencies, for the measured time as a whole and for each second of it.
///
/// Guard of `@unchecked Sendable`: every access is on the loop's thread, or after the loop has shut down.
final class FetchMeter: @unchecked Sendable {
    private enum Phase { case warmup, measuring, over }

    /// Four hours, which is longer than any run.
    private static let latencyMaxNs: UInt64 = 14_400_000_000_000

    let begins: LoopInstant
    let ends: LoopInstant
    let created: LoopInstant = .now()
    var tally: FetchTally
    private var phase: Phase = .warmup
    private var latencies: Histogram<UInt64> = Histogram(
        highestTrackableValue: latencyMaxNs, numberOfSignificantValueDigits: .three)
    private var recentLatencies: Histogram<UInt64> = Histogram(
        highestTrackableValue: latencyMaxNs, numberOfSignificantValueDigits: .two)
    private var responses: Int = 0
    private var succeeded: Int = 0
    private var bytes: Int = 0
    private var started: Usage = Usage()
    private var finished: Usage?
    /// When the warm-up, the current second or the measured time ends.
    private var nextEvent: LoopInstant
    private var lastSample: (usage: Usage, succeeded: Int, responses: Int, failed: Int) = (Usage(), 0, 0, 0)
    private var samples: [FetchResult.Sample] = []

    init(warmup: Double, seconds: Double, tally: FetchTally) {
        begins = created.advanced(byMs: Int(warmup * 1_000))
        ends = begins.advanced(byMs: Int(seconds * 1_000))
        nextEvent = begins
        self.tally = tally
        samples.reserveCapacity(Int(seconds) + 1)
    }

    var isRunning: Bool { phase != .over }

    /// Calls `tick` from a timer, so that phases advance even without responses. Call it on the loop's
    /// thread.
    func follow(_ loop: RingLoop) {
        tick(.now())
        if isRunning { _ = loop.schedule(at: nextEvent) { self.follow(loop) } }
    }

    func tick(_ now: LoopInstant) {
        guard now >= nextEvent, isRunning else { return }
        let usage = Usage.now()
        if phase == .warmup {
            phase = .measuring
            started = usage
        } else {
            sample(usage)
        }
        lastSample = (usage, succeeded, responses, tally.failed)
        while nextEvent <= now { nextEvent = nextEvent.advanced(byMs: 1_000) }
        nextEvent = min(nextEvent, ends)
        guard now >= ends else { return }
        phase = .over
        finished = usage
    }

    /// Records a response. Latency covers only successes, because a server refuses faster than it serves. It
    /// includes responses that arrive after the measured time, so that a stall at the end is not lost.
    func count(status: Int, wireBytes: Int, started: LoopInstant, now: LoopInstant) {
        let isSuccess = tally.count(status: status)
        guard phase != .warmup else { return }
        if isSuccess {
            let latency = now.nanoseconds - min(now, started).nanoseconds
            latencies.record(latency)
            recentLatencies.record(latency)
        }
        guard phase == .measuring else { return }
        responses += 1
        bytes += wireBytes
        if isSuccess { succeeded += 1 }
    }

    var result: FetchResult {
        FetchResult(
            requests: responses, succeeded: succeeded, bytes: bytes,
            used: (finished ?? started).since(started),
            percentilesUs: [50, 90, 99, 99.9, 100].map { Double(latencies.valueAtPercentile($0)) / 1_000 },
            tally: tally, samples: samples)
    }

    private func sample(_ usage: Usage) {
        let used = usage.since(lastSample.usage)
        // The remainder of a fractional duration is too short to give a steady rate.
        guard used.seconds >= 0.5 else { return }
        let count = responses - lastSample.responses
        samples.append(
            FetchResult.Sample(
                succeededPerSecond: Double(succeeded - lastSample.succeeded) / used.seconds,
                failedPerSecond: Double(tally.failed - lastSample.failed) / used.seconds,
                cpuUsPerRequest: count > 0 ? (used.userUs + used.systemUs) / Double(count) : 0,
                p50Ms: Double(recentLatencies.valueAtPercentile(50)) / 1e6,
                p99Ms: Double(recentLatencies.valueAtPercentile(99)) / 1e6))
        recentLatencies.reset()
    }
}
