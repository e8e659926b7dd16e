// Notices that a module has taken a lane's thread for good. Must not know lanes or modules.

import MocraFastPath
import Synchronization

/// When a lane's thread has to show itself next.
final class LanePulse: Sendable {
    private let nanoseconds = Atomic<UInt64>(0)

    /// Nil: it is free to rest. On the lane's thread.
    func expect(at instant: LoopInstant?) {
        nanoseconds.store(instant?.nanoseconds ?? 0, ordering: .relaxed)
    }

    fileprivate func isMissing(at now: LoopInstant, graceMs: Int) -> Bool {
        let due = nanoseconds.load(ordering: .relaxed)
        return due > 0 && LoopInstant(nanoseconds: due).advanced(byMs: graceMs) < now
    }
}

/// Whether the threads of a run's lanes still turn.
///
/// A module that waits without end is written off at an alarm of its lane. One that computes without end lets
/// no alarm come, and nothing in the process can take the thread back from it. Then whoever waits for the run
/// must hear of that instead of waiting too.
///
/// Isolation: any thread.
final class LaneWatch: Sendable {
    private struct State {
        var isStuck = false
        var ticker: Task<Void, Never>?
        var waiting: [Int: @Sendable () -> Void] = [:]
        var waitingMade = 0
    }

    private static let intervalMs = 1_000
    /// How late an alarm may be on a machine that has other things to do.
    private static let graceMsMin = 10_000
    /// A process that was stopped for a while finds all alarms late: its lanes get to them between two looks.
    private static let missesMax = 3

    private let state = Mutex(State())

    /// Looks at the pulses until `stop`; `onStuck` is called once.
    func start(_ pulses: [LanePulse], turnMs: Int, onStuck: @escaping @Sendable () -> Void) {
        let graceMs = max(turnMs, Self.graceMsMin)
        let ticker = Task {
            var misses = 0
            while misses < Self.missesMax {
                do {
                    try await Task.sleep(for: .milliseconds(Self.intervalMs))
                } catch {
                    // Cancelled: the run is over.
                    return
                }
                let now = LoopInstant.now()
                misses = pulses.contains { $0.isMissing(at: now, graceMs: graceMs) } ? misses + 1 : 0
            }
            onStuck()
            tellAll()
        }
        state.withLock { $0.ticker = ticker }
    }

    func stop() { state.withLock { $0.ticker }?.cancel() }

    private func tellAll() {
        let waiting = state.withLock { state in
            state.isStuck = true
            defer { state.waiting = [:] }
            return state.waiting.values
        }
        for tell in waiting { tell() }
    }

    /// What `work` gives, which visits lanes; nil once one is stuck, for which it may wait for ever.
    func unlessStuck<Result: Sendable>(
        _ work: @escaping @Sendable () async -> Result
    ) async -> Result? {
        await withCheckedContinuation { (continuation: CheckedContinuation<Result?, Never>) in
            let answer = FirstResult(continuation)
            let number = state.withLock { state -> Int? in
                guard !state.isStuck else { return nil }
                state.waitingMade += 1
                state.waiting[state.waitingMade] = { answer.give(nil) }
                return state.waitingMade
            }
            if number == nil { answer.give(nil) }
            Task {
                let result = await work()
                if let number { state.withLock { $0.waiting[number] = nil } }
                answer.give(result)
            }
        }
    }
}
