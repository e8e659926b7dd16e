import MocraFastPath

/// The module calls in progress on a lane, at most one per worker, each with its deadline.
///
/// When a call expires, `writeOff` returns its work to the lane, since the worker may never return. If the
/// worker does return, `ended` gives it nil.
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

    /// Ends a worker's call. Nil if it had none, or the call has expired and its result must be dropped.
    mutating func ended(worker: Int) -> Work? {
        // A worker that has never called a module has no entry.
        turns.indices.contains(worker) ? turns[worker].take()?.work : nil
    }

    /// Moves all later deadlines up to `instant`, because the run is ending.
    mutating func hurry(until instant: LoopInstant) {
        for worker in turns.indices {
            if let turn = turns[worker] { turns[worker]?.lostAt = min(turn.lostAt, instant) }
        }
    }

    /// Removes the calls that have expired at `now`. Complexity: O(workers).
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

    /// The earliest deadline; nil without a call. Complexity: O(workers).
    var firstLostAt: LoopInstant? { turns.lazy.compactMap { $0?.lostAt }.min() }
}

/// The current task's worker number within its lane.
enum LaneWorker {
    @TaskLocal static var number = 0
}
