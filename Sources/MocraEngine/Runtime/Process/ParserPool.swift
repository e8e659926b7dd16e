// Threads for pages that are too large to be parsed on a loop.
// Must not know what parsing is.

import MocraFastPath
import Synchronization

/// Which thread took up a page that waited for one, and when.
final class ParserTurn: Sendable {
    private let begun = Mutex<(at: LoopInstant, thread: NamedThread)?>(nil)

    /// Nil: the page still waits.
    var begunAt: LoopInstant? { begun.withLock { $0?.at } }

    fileprivate func begin(on thread: NamedThread) {
        begun.withLock { $0 = (.now(), thread) }
    }

    /// The page's module has not returned: what waits for its thread gets another one.
    func leaveThread() { begun.withLock { $0?.thread }?.leaveThread() }
}

/// Parses large pages away from the loops, one page a thread at a time.
final class ParserPool: Sendable {
    /// A page with a longer body is parsed here: at some 2 ns a byte, and with what a module does beside, it
    /// would hold up a loop for half a millisecond or more, beside which the two hops (43 µs each on a
    /// sleeping thread) are little.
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

    /// Ends the threads. Nothing may be running.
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
