// What modules are busy with right now, so that one that never ends is noticed.
// Pure: must not know a clock, a task or a page.

import MocraFastPath

/// The calls of modules that a lane's workers wait for, each with the moment from which it counts as lost.
///
/// A worker has one call at a time. What it was about is given back to whoever writes it off, since the
/// worker may never return; should it do so after all, `ended` tells it that it has nothing left to do.
struct ModuleTurns<Work: Sendable>: Sendable {
    private struct Turn: Sendable {
        var work: Work
        var lostAt: LoopInstant
    }

    /// By worker.
    private var turns: [Turn?] = []

    // MARK: Events

    /// A worker calls a module.
    mutating func began(_ work: Work, worker: Int, lostAt: LoopInstant) {
        while turns.count <= worker { turns.append(nil) }
        precondition(turns[worker] == nil, "a worker calls two modules at once")
        turns[worker] = Turn(work: work, lostAt: lostAt)
    }

    /// The call returned. Nil: there is none, or it was written off, and what it brought is not wanted.
    mutating func ended(worker: Int) -> Work? {
        // Workers that never called one are not in the list.
        turns.indices.contains(worker) ? turns[worker].take()?.work : nil
    }

    /// The run ends: every call is lost at `instant`, if not before.
    mutating func hurry(until instant: LoopInstant) {
        for worker in turns.indices {
            if let turn = turns[worker] { turns[worker]?.lostAt = min(turn.lostAt, instant) }
        }
    }

    /// Takes out the calls that are lost at `now`. Complexity: O(workers).
    mutating func writeOff(at now: LoopInstant) -> [(worker: Int, work: Work)] {
        var lost: [(worker: Int, work: Work)] = []
        for worker in turns.indices {
            guard let turn = turns[worker], turn.lostAt <= now else { continue }
            turns[worker] = nil
            lost.append((worker, turn.work))
        }
        return lost
    }

    // MARK: Queries

    /// When the first call will be lost; nil while there is none. Complexity: O(workers).
    var firstLostAt: LoopInstant? { turns.lazy.compactMap { $0?.lostAt }.min() }
}

/// Which worker of its lane a task is.
enum LaneWorker {
    @TaskLocal static var number = 0
}
