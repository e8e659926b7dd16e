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
final class ParserPool: Sendable {
    /// Larger bodies are parsed here. At about 2 ns per byte plus the module's own work, they would block a
    /// loop for 0.5 ms or more. The two thread hops cost much less: 43 µs each to a sleeping thread.
    static let bodyBytesMin = 256 << 10

    private let threads: [ParserThread]
    private let next = Atomic<Int>(0)

    init(threads count: Int) {
        precondition(count > 0)
        threads = (0..<count).map { ParserThread(name: "mocra-parse-\($0)") }
    }

    /// Makes the call on one of the threads. Ownership: the response ends there.
    @inline(never)
    func run(_ response: consuming Response, _ turn: ParserTurn, _ call: StepCall) async throws -> NodeOutput
    {
        let index = next.wrappingAdd(1, ordering: .relaxed).oldValue
        return try await threads[Int(UInt(bitPattern: index) % UInt(threads.count))].run(response, turn, call)
    }

    /// Stops the threads. No call may be in progress.
    func stop() {
        for thread in threads { thread.stop() }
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
