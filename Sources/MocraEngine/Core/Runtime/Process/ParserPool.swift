import MocraFastPath
import Synchronization

/// Records which parser thread started on a page, and when.
final class ParserTurn: Sendable {
    private let begun = Mutex<(at: LoopInstant, thread: NamedThread)?>(nil)

    /// Nil while the page waits for a thread.
    var begunAt: LoopInstant? { begun.withLock { $0?.at } }

    fileprivate func begin(on thread: NamedThread) {
        begun.withLock { $0 = (.now(), thread) }
    }

    /// Abandons the thread of a hung module. The pages queued behind it move to a new thread.
    func leaveThread() { begun.withLock { $0?.thread }?.leaveThread() }
}

/// Parses large pages off the event loops, one page per thread at a time.
package final class ParserPool: Sendable {
    /// Larger bodies are parsed here. At about 2 ns per byte plus the module's own work, they would block a
    /// loop for 0.5 ms or more. The two thread hops cost much less: 43 µs each to a sleeping thread.
    package static let bodyBytesMin = 256 << 10

    private let threadsMax: Int
    /// The threads that have started, each with its number of unfinished calls.
    private let threads: Mutex<[(thread: ParserThread, calls: Int)]> = Mutex([])

    init(threads count: Int) {
        precondition(count > 0)
        threadsMax = count
    }

    /// Makes the call on one of the threads. Ownership: the response ends there.
    @inline(never)
    func run(_ response: consuming Response, _ turn: ParserTurn, _ call: StepCall) async throws -> NodeOutput
    {
        let (index, thread) = takeThread()
        defer { threads.withLock { $0[index].calls -= 1 } }
        return try await thread.run(response, turn, call)
    }

    /// Stops the threads. No call may be in progress.
    func stop() {
        for entry in threads.withLock({ $0 }) { entry.thread.stop() }
    }

    /// The first of the least busy threads. A thread's malloc arena keeps the memory of its pages, so another
    /// one starts only when all are busy.
    private func takeThread() -> (Int, ParserThread) {
        threads.withLock { threads in
            if threads.count < threadsMax, threads.allSatisfy({ $0.calls > 0 }) {
                threads.append((ParserThread(name: "mocra-parse-\(threads.count)"), 0))
            }
            let index = threads.indices.min { threads[$0].calls < threads[$1].calls } ?? 0
            threads[index].calls += 1
            return (index, threads[index].thread)
        }
    }
}

/// One thread of the pool.
private actor ParserThread {
    private nonisolated let thread: NamedThread

    nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe thread.asUnownedSerialExecutor() }

    init(name: String) {
        thread = NamedThread(name: name)
    }

    @inline(never)
    func run(_ response: consuming Response, _ turn: ParserTurn, _ call: StepCall) async throws -> NodeOutput
    {
        turn.begin(on: thread)
        return try await call.run(response)
    }

    nonisolated func stop() { thread.stop() }
}
