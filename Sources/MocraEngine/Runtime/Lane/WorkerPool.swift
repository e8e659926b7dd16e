import MocraFastPath

/// The tasks of one lane. Workers are made on demand, and park while others are busy. An idle lane has none.
///
/// Isolation: the lane that owns it.
struct WorkerPool {
    /// A suspended task. A checked continuation would allocate.
    @safe struct Waiter {
        let continuation: UnsafeContinuation<Void, Never>

        fileprivate func resume() { unsafe continuation.resume() }
    }

    /// Workers that wait in a streaming step or a seed feed. They do not count towards the limit.
    var streamingCount = 0

    private let limit: Int
    private var tasks: [Int: Task<Void, Never>] = [:]
    private var nextNumber = 0
    private var freeNumbers: [Int] = []
    private var parked: [Waiter] = []
    /// Workers that are neither parked nor about to resume.
    private var runningCount = 0
    /// The running workers that are about to call `park`.
    private var parkingCount = 0
    /// Workers whose module missed its deadline, with that module if it occupies a parser thread.
    private var abandoned: [Int: Int?] = [:]
    private var closer: Waiter?
    private var isClosed = false
    /// Work arrived while all workers were running, and no more could be started.
    private var hasMissedWake = false

    init(limit: Int) { self.limit = limit }

    /// The workers that have a job, or are looking for one.
    var busyCount: Int { runningCount - parkingCount - streamingCount }

    /// Resumes a parked worker. If all are running and the limit allows, calls `start` for a new one.
    mutating func wake(orStart start: (_ number: Int) -> Task<Void, Never>) {
        if let worker = parked.popLast() { return worker.resume() }
        guard runningCount == tasks.count else { return }
        guard tasks.count - streamingCount < limit else {
            hasMissedWake = true
            return
        }
        add(start)
    }

    /// Starts a worker, whatever the limit.
    mutating func add(_ start: (_ number: Int) -> Task<Void, Never>) {
        // It counts as running from now on, so that one event makes one worker.
        runningCount += 1
        let number = freeNumbers.popLast() ?? nextNumber
        if number == nextNumber { nextNumber += 1 }
        tasks[number] = start(number)
    }

    /// A worker has found no job. Returns true if it is to end, because no other one is busy: it then wakes
    /// the next to do the same. Otherwise it calls `park`.
    mutating func retires(_ number: Int) -> Bool {
        guard runningCount - parkingCount == 1 else {
            parkingCount += 1
            return false
        }
        remove(number)
        if let worker = parked.popLast() { worker.resume() } else if parkingCount > 0 { hasMissedWake = true }
        return true
    }

    /// Parks an idle worker, which must call `resumed` when it runs again.
    ///
    /// A worker suspends on its way here, so it is resumed at once if it may have missed work or the close.
    mutating func park(_ worker: Waiter) {
        runningCount -= 1
        parkingCount -= 1
        if isClosed || hasMissedWake { worker.resume() } else { parked.append(worker) }
        hasMissedWake = false
    }

    mutating func resumed() { runningCount += 1 }

    /// A running worker has ended.
    mutating func remove(_ number: Int) {
        runningCount -= 1
        tasks[number] = nil
        if abandoned[number] == nil { freeNumbers.append(number) }
        if tasks.isEmpty { closer.take()?.resume() }
    }

    // MARK: Hung modules

    /// Cancels a worker that may never return, and frees its place.
    mutating func abandon(_ number: Int, parserThreadOf module: Int?) {
        tasks[number]?.cancel()
        abandoned.updateValue(module, forKey: number)
        remove(number)
    }

    /// Called after each job. Returns nil unless the worker was abandoned meanwhile. It must then end, and
    /// the result wraps the module that was given to `abandon`.
    mutating func takeAbandoned(_ number: Int) -> Int?? { abandoned.removeValue(forKey: number) }

    func isAbandoned(_ number: Int) -> Bool { abandoned[number] != nil }

    /// Whether an abandoned worker has not returned yet.
    var hasAbandoned: Bool { !abandoned.isEmpty }

    // MARK: Closing

    var isEmpty: Bool { tasks.isEmpty }

    /// Cancels all workers, and resumes the parked ones so that they can end.
    mutating func cancelAll() {
        isClosed = true
        for task in tasks.values { task.cancel() }
        for worker in parked { worker.resume() }
        parked = []
    }

    /// Resumes `waiter` when the last worker has ended or was abandoned. The pool must not be empty.
    mutating func notifyWhenEmpty(_ waiter: Waiter) { closer = waiter }
}
