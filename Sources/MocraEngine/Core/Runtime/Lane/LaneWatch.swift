import MocraFastPath
import Synchronization

/// A watchdog deadline, which a lane's thread must renew or clear.
final class LanePulse: Sendable {
    private let nanoseconds = Atomic<UInt64>(0)

    /// Sets the deadline; nil clears it. Call it on the lane's thread.
    func expect(at instant: LoopInstant?) {
        nanoseconds.store(instant?.nanoseconds ?? 0, ordering: .relaxed)
    }

    fileprivate func isMissing(at now: LoopInstant, graceMs: Int) -> Bool {
        let due = nanoseconds.load(ordering: .relaxed)
        return due > 0 && LoopInstant(nanoseconds: due).advanced(byMs: graceMs) < now
    }
}

/// Detects a lane whose thread is blocked by module code.
///
/// A lane's alarm abandons a module call that is suspended for too long. A call that computes forever keeps
/// the alarm from firing, and the thread cannot be reclaimed. Callers that wait for the run must then be
/// released.
///
/// Isolation: any thread.
final class LaneWatch: Sendable {
    private struct State {
        var isStuck = false
        var misses = 0
        var waiting: [Int: @Sendable () -> Void] = [:]
        var waitingMade = 0
    }

    /// How late an alarm may fire on a busy machine.
    private static let graceMsMin = 10_000
    /// After the process was suspended, all alarms look late. Repeated checks let the lanes catch up.
    private static let missesMax = 3

    private let state = Mutex(State())

    /// Call it once a second. Returns true, once, if a lane is stuck. The caller then calls `releaseWaiters`.
    func check(_ pulses: some Sequence<LanePulse>, turnMs: Int, at now: LoopInstant) -> Bool {
        let isMissing = pulses.contains { $0.isMissing(at: now, graceMs: max(turnMs, Self.graceMsMin)) }
        return state.withLock { state in
            guard !state.isStuck else { return false }
            state.misses = isMissing ? state.misses + 1 : 0
            return state.misses == Self.missesMax
        }
    }

    /// Makes `unlessStuck` return nil, now and from now on.
    func releaseWaiters() {
        let waiting = state.withLock { state in
            state.isStuck = true
            defer { state.waiting = [:] }
            return state.waiting.values
        }
        for tell in waiting { tell() }
    }

    /// Returns the result of `work`, which visits lanes, or nil as soon as a lane is stuck.
    func unlessStuck<Result: Sendable>(
        on executor: (any TaskExecutor)? = nil, _ work: @escaping @Sendable () async -> Result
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
            Task(executorPreference: executor) { [self] in
                let result = await work()
                if let number { state.withLock { $0.waiting[number] = nil } }
                answer.give(result)
            }
        }
    }
}
