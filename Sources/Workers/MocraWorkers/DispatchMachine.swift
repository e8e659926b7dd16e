/// Assigns calls to workers, and decides what a worker's death means for its calls.
///
/// A worker answers its calls in order, and sends each answer before it begins the next call. Only its oldest
/// call can therefore have crashed or hung it. The others are queued again, without counting as a crash.
struct DispatchMachine {
    enum Action: Equatable {
        case spawn(worker: Int)
        case deliver(call: Int, worker: Int)
        /// The call fails, because of the exit that was just reported.
        case fail(call: Int)
    }

    enum Exit {
        /// It may have been killed from outside, so a second attempt is worthwhile.
        case crashed
        /// It hung, or reported that it cannot load the spider.
        case failed
    }

    private struct Call {
        let id: Int
        /// Calls for seeds go to the worker that has the spider's iterator.
        let isForSeeds: Bool
        var crashes: Int = 0
        var isCancelled: Bool = false
    }

    private struct Worker {
        enum Phase { case absent, starting, ready, broken }

        var phase: Phase = .absent
        var calls: [Call] = []
        /// When it was spawned, began its oldest call, or last made progress.
        var sinceMs: Int = 0
        var failedStarts: Int = 0
    }

    /// The most calls in flight per worker. They queue in its socket, so that it need not wait for mocra.
    static let depth: Int = 8
    private static let crashesMax: Int = 2
    private static let failedStartsMax: Int = 5

    private let timeoutMs: Int
    private var workers: [Worker]
    private var queue: [Call] = []
    private var seedWorker: Int?

    init(workers count: Int, timeoutMs: Int) {
        (workers, self.timeoutMs) = (Array(repeating: Worker(), count: count), timeoutMs)
    }

    // MARK: Events

    mutating func submit(_ call: Int, isForSeeds: Bool = false, atMs now: Int) -> [Action] {
        queue.append(Call(id: call, isForSeeds: isForSeeds))
        return dispatch(atMs: now)
    }

    /// Drops a queued call. If a worker already has the call, it still answers, but a crash does not requeue
    /// it.
    mutating func cancel(_ call: Int) {
        queue.removeAll { $0.id == call }
        for worker in workers.indices {
            guard let index = workers[worker].calls.firstIndex(where: { $0.id == call }) else { continue }
            workers[worker].calls[index].isCancelled = true
        }
    }

    mutating func becameReady(_ worker: Int, atMs now: Int) -> [Action] {
        (workers[worker].phase, workers[worker].failedStarts) = (.ready, 0)
        return dispatch(atMs: now)
    }

    /// The worker has answered its `currentCall`.
    mutating func answered(_ worker: Int, atMs now: Int) -> [Action] {
        workers[worker].calls.removeFirst()
        workers[worker].sinceMs = now
        return dispatch(atMs: now)
    }

    /// Restarts the worker's deadline.
    mutating func progressed(_ worker: Int, atMs now: Int) { workers[worker].sinceMs = now }

    mutating func exited(_ worker: Int, _ exit: Exit, atMs now: Int) -> [Action] {
        var (calls, actions) = (workers[worker].calls, [Action]())
        if !calls.isEmpty {
            calls[0].crashes += 1
            if exit == .failed || calls[0].crashes >= Self.crashesMax {
                actions.append(.fail(call: calls.removeFirst().id))
            }
        }
        queue.insert(contentsOf: calls.filter { !$0.isCancelled }, at: 0)
        if seedWorker == worker { seedWorker = nil }
        let failedStarts = workers[worker].phase == .starting ? workers[worker].failedStarts + 1 : 0
        let isBroken = failedStarts >= Self.failedStartsMax || failedStarts > 0 && exit == .failed
        workers[worker] = Worker(phase: isBroken ? .broken : .absent, failedStarts: failedStarts)
        if workers.allSatisfy({ $0.phase == .broken }) {
            // Later calls try again, since the spider may have been fixed.
            actions += queue.map { .fail(call: $0.id) }
            (queue, workers) = ([], Array(repeating: Worker(), count: workers.count))
        }
        return actions + dispatch(atMs: now)
    }

    // MARK: Queries

    func currentCall(of worker: Int) -> Int? { workers[worker].calls.first?.id }

    func isIdle(_ worker: Int) -> Bool { workers[worker].phase == .ready && workers[worker].calls.isEmpty }

    func isHung(_ worker: Int, atMs now: Int) -> Bool {
        !isIdle(worker) && now - workers[worker].sinceMs > timeoutMs
    }

    // MARK: Dispatching

    private mutating func dispatch(atMs now: Int) -> [Action] {
        var actions: [Action] = []
        for worker in workers.indices where !queue.isEmpty && workers[worker].phase == .absent {
            (workers[worker].phase, workers[worker].sinceMs) = (.starting, now)
            actions.append(.spawn(worker: worker))
        }
        while let call = queue.first, let worker = (call.isForSeeds ? seedWorker : nil) ?? leastBusy {
            queue.removeFirst()
            if call.isForSeeds { seedWorker = worker }
            if workers[worker].calls.isEmpty { workers[worker].sinceMs = now }
            workers[worker].calls.append(call)
            actions.append(.deliver(call: call.id, worker: worker))
        }
        return actions
    }

    private var leastBusy: Int? {
        workers.indices.lazy.filter { workers[$0].phase == .ready && workers[$0].calls.count < Self.depth }
            .min { workers[$0].calls.count < workers[$1].calls.count }
    }
}
