internal import CAllocationCount
internal import Glibc
internal import MocraFastPath

/// What the process has used up to a point.
struct Usage {
    var at = LoopInstant(nanoseconds: 0)
    var userUs = 0.0
    var systemUs = 0.0
    var allocations: UInt64 = 0

    static func now() -> Usage {
        var usage = rusage()
        unsafe getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
        return Usage(
            at: LoopInstant.now(),
            userUs: Double(usage.ru_utime.tv_sec) * 1e6 + Double(usage.ru_utime.tv_usec),
            systemUs: Double(usage.ru_stime.tv_sec) * 1e6 + Double(usage.ru_stime.tv_usec),
            allocations: mocra_allocation_count())
    }

    func since(_ earlier: Usage) -> (seconds: Double, userUs: Double, systemUs: Double, allocations: UInt64) {
        (
            Double(at.nanoseconds - earlier.at.nanoseconds) / 1e9, userUs - earlier.userUs,
            systemUs - earlier.systemUs, allocations - earlier.allocations
        )
    }
}

/// The ways to drive a loop with requests.
struct FetchBench {
    /// How long after the measured time a request that is behind its schedule may still start.
    private static let catchUpMs: Int = 2_000

    let loop: RingLoop
    let requests: [FetchRequest]
    /// Requests in flight at once.
    let inFlight: Int
    let meter: FetchMeter

    /// Drives the batch interface, replacing each finished fetch with a new one in the same loop iteration.
    func runBatch(_ prepared: [PreparedFetch]) async {
        let state = BatchState(count: inFlight, prepared: prepared)
        await loop.runBatch { [loop, meter] batch in
            let now = LoopInstant.now()
            meter.tick(now)
            if state.isFirst {
                state.isFirst = false
                meter.follow(loop)
                for tag in 0..<UInt32(state.starts.count) { state.start(tag, meter, now, &batch) }
                return
            }
            while let done = batch.next() {
                let tag = done.tag
                if let error = done.error {
                    meter.tally.count(error)
                } else {
                    meter.count(
                        status: done.status, wireBytes: done.wireBytes, started: state.starts[Int(tag)],
                        now: now)
                }
                _ = consume done
                if meter.isRunning { state.start(tag, meter, now, &batch) }
            }
        }
    }

    /// Drives the async interface, with one long-lived task for each request in flight.
    func runAsync() async {
        await runWorkers { [self] sequence in
            while meter.isRunning { await send(sequence.take(), started: .now()) }
        }
    }

    /// Sends requests at a fixed rate: request N is due N / `rate` seconds after the start, regardless of
    /// earlier ones. Its latency counts from then, so it includes any wait behind a stalled server.
    func run(rate: Double) async {
        let total = Int(
            (Double(meter.ends.nanoseconds - meter.created.nanoseconds) / 1e9 * rate).rounded(.up))
        let deadline = meter.ends.advanced(byMs: Self.catchUpMs)
        await runWorkers { [self] sequence in
            while sequence.next < total {
                guard .now() < deadline else {
                    meter.tally.count(unsent: total - sequence.next)
                    sequence.next = total
                    break
                }
                let index = sequence.take()
                let due = LoopInstant(
                    nanoseconds: meter.created.nanoseconds + UInt64(Double(index) / rate * 1e9))
                await sleep(until: due)
                await send(index, started: due)
            }
            await sleep(until: meter.ends)
            meter.tick(.now())
        }
    }

    private func runWorkers(_ work: @escaping @Sendable (RequestSequence) async -> Void) async {
        let sequence = RequestSequence()
        loop.post { [loop, meter] in meter.follow(loop) }
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<inFlight {
                group.addTask(executorPreference: loop.taskExecutor) { await work(sequence) }
            }
        }
    }

    private func send(_ index: Int, started: LoopInstant) async {
        do throws(FetchError) {
            let response = try await loop.fetch(requests[index % requests.count])
            let now = LoopInstant.now()
            meter.tick(now)
            meter.count(status: response.status, wireBytes: response.wireBytes, started: started, now: now)
        } catch {
            meter.tick(.now())
            meter.tally.count(error)
        }
    }

    private func sleep(until time: LoopInstant) async {
        guard .now() < time else { return }
        await withCheckedContinuation { continuation in _ = loop.schedule(at: time) { continuation.resume() }
        }
    }
}

/// Numbers the requests of all workers.
///
/// Guard of `@unchecked Sendable`: used on the loop's thread only.
private final class RequestSequence: @unchecked Sendable {
    var next: Int = 0

    func take() -> Int {
        defer { next += 1 }
        return next
    }
}

/// When each request in flight began.
///
/// Guard of `@unchecked Sendable`: used on the loop's thread only.
private final class BatchState: @unchecked Sendable {
    var isFirst: Bool = true
    var starts: [LoopInstant]
    private let prepared: [PreparedFetch]
    private var next: Int = 0

    init(count: Int, prepared: [PreparedFetch]) {
        starts = Array(repeating: LoopInstant(nanoseconds: 0), count: count)
        self.prepared = prepared
    }

    func start(_ tag: UInt32, _ meter: FetchMeter, _ now: LoopInstant, _ batch: inout FetchBatch) {
        starts[Int(tag)] = now
        next = next + 1 == prepared.count ? 0 : next + 1
        do throws(FetchError) {
            try batch.submit(prepared[next], tag: tag)
        } catch {
            meter.tally.count(error)
        }
    }
}

/// Sends N copies of a request at once, and tallies their outcomes.
///
/// Guard of `@unchecked Sendable`: used on the loop's thread only, or when it is done.
final class FetchWave: @unchecked Sendable {
    private var left: Int
    private var tally: FetchTally

    private init(count: Int, tally: FetchTally) {
        left = count
        self.tally = tally
    }

    static func run(_ count: Int, of prepared: PreparedFetch, on loop: RingLoop, adding tally: FetchTally)
        async -> FetchTally
    {
        let wave = FetchWave(count: count, tally: tally)
        await loop.runBatch { batch in wave.step(prepared, &batch) }
        return wave.tally
    }

    private func step(_ prepared: PreparedFetch, _ batch: inout FetchBatch) {
        while left > 0 {
            left -= 1
            do throws(FetchError) {
                try batch.submit(prepared, tag: 0)
            } catch {
                tally.count(error)
            }
        }
        while let done = batch.next() {
            if let error = done.error { tally.count(error) } else { tally.count(status: done.status) }
        }
    }
}
