import MocraFastPath

/// The tasks of one lane. A worker starts when there is a job, and ends when it finds no further one. That
/// costs less than parking it, which takes three turns on the loop's executors.
///
/// Isolation: the lane that owns it.
struct WorkerPool {
    /// Workers that wait in a streaming step or a seed feed. They do not count towards the limit.
    var streamingCount = 0

    private let limit: Int
    /// By number.
    private var tasks: [Task<Void, Never>?] = []
    private var count: Int = 0
    private var freeNumbers: [Int] = []
    /// Whether the worker of the last `wake` has yet to look for a job.
    private var isWaking: Bool = false
    /// Workers whose module missed its deadline, with that module if it occupies a parser thread.
    private var abandoned: [Int: Int?] = [:]
    private var closer: Awaiter<Void>?

    init(limit: Int) { self.limit = limit }

    /// The workers that have a job, or are looking for one.
    var busyCount: Int { count - streamingCount }

    /// Calls `start` for a new worker, unless the pool is full or one is on its way. That worker must call
    /// `woke`, and wake the next if it gets a job.
    mutating func wake(_ start: (_ number: Int) -> Task<Void, Never>) {
        guard !isWaking, busyCount < limit else { return }
        isWaking = true
        add(start)
    }

    mutating func woke() { isWaking = false }

    /// Starts a worker, whatever the limit.
    mutating func add(_ start: (_ number: Int) -> Task<Void, Never>) {
        count += 1
        let number = freeNumbers.popLast() ?? tasks.count
        if number == tasks.count { tasks.append(nil) }
        tasks[number] = start(number)
    }

    /// A worker has ended.
    mutating func remove(_ number: Int) {
        count -= 1
        tasks[number] = nil
        if abandoned[number] == nil { freeNumbers.append(number) }
        if isEmpty { closer.take()?.resume(()) }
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

    var isEmpty: Bool { count == 0 }

    func cancelAll() { for task in tasks { task?.cancel() } }

    /// Resumes `waiter` when the last worker has ended or was abandoned.
    mutating func notifyWhenEmpty(_ waiter: Awaiter<Void>) {
        if isEmpty { waiter.resume(()) } else { closer = waiter }
    }
}
