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
        var misses = 0
        var waiting: [Int: @Sendable () -> Void] = [:]
        var waitingMade = 0
    }

    /// How late an alarm may be on a machine that has other things to do.
    private static let graceMsMin = 10_000
    /// A process that was stopped for a while finds all alarms late: its lanes get to them between two looks.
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
