import DequeModule
import Synchronization

/// Runs work that blocks, so that event loops need not. Threads start on demand and stay.
package final class BlockingPool: Sendable {
    /// For writing and syncing files.
    package static let disk = BlockingPool(name: "mocra-disk", threadsMax: 4)
    /// For hashing and compression. Its jobs must not wait for each other.
    static let encoding: BlockingPool = BlockingPool(
        name: "mocra-encode", threadsMax: ResourcePlan.process.encoders)

    package typealias Job = @Sendable () -> Void

    private struct State {
        var jobs = Deque<Job>()
        var idle: [NamedThread] = []
        var threadCount = 0
    }

    private let name: String
    private let threadsMax: Int
    private let state = Mutex(State())

    package init(name: String, threadsMax: Int) {
        (self.name, self.threadsMax) = (name, threadsMax)
    }

    /// Waits for `work`, even if the task is cancelled.
    package func run<Value: Sendable, Failure: Error>(
        _ work: @escaping @Sendable () throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        let result = await Awaiter<Result<Value, Failure>>.wait { awaiter in
            submit { awaiter.resume(Result(catching: work)) }
        }
        return try result.get()
    }

    package func submit(_ job: @escaping Job) {
        let thread = state.withLock { state -> NamedThread? in
            state.jobs.append(job)
            if let idle = state.idle.popLast() { return idle }
            guard state.threadCount < threadsMax else { return nil }
            state.threadCount += 1
            return NamedThread(name: name)
        }
        guard let thread else { return }
        thread.post { [self] in
            while let job = nextJob(for: thread) { job() }
        }
    }

    private func nextJob(for thread: NamedThread) -> Job? {
        state.withLock { state in
            let job = state.jobs.popFirst()
            if job == nil { state.idle.append(thread) }
            return job
        }
    }
}
