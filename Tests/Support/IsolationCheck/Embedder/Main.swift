// Checks that mocra's async functions return to their caller's actor. It is compiled without mocra's
// settings, as an embedder's program is, and matters most in a release build.
import Foundation
import IsolationShapes
import MocraFastPath

actor Caller {
    private let loop: RingLoop
    private var strays: [String] = []

    nonisolated var unownedExecutor: UnownedSerialExecutor { loop.serialExecutor.asUnownedSerialExecutor() }

    init(_ loop: RingLoop) { self.loop = loop }

    private func check(_ name: String) {
        if !loop.isCurrent { strays.append(name) }
    }

    func callShapes() async {
        try? await Shapes.pause(for: .milliseconds(1))
        check("rewritten signature")
        _ = await Shapes.generic()
        check("generic function")
        await Shapes.closure()
        check("closure argument")
        try? await Shapes.throwing()
        check("thrown error")
    }

    /// The queue's functions are inlinable, so this module compiles them. Each call has to wait, because
    /// the job that lets it finish is posted to this actor's own loop.
    func callQueue() async {
        let queue = BoundedQueue<Int>(capacity: 1)
        loop.post { _ = queue.trySend(1) }
        _ = await queue.receive()
        check("receive")
        loop.post { _ = queue.trySend(2) }
        _ = await queue.receiveBatch(max: 4)
        check("receiveBatch")
        loop.post { _ = queue.trySend(3) }
        _ = await queue.untilPressured()
        check("untilPressured")
        loop.post { _ = queue.tryReceive() }
        try? await queue.send(4)
        check("send")
        loop.post { queue.close() }
        try? await queue.send(5)
        check("refused send")
        loop.post { _ = queue.tryReceive() }
        _ = await queue.finish()
        check("finish")
    }

    func result() -> [String] { strays }
}

@main
enum Main {
    static func main() async throws {
        let fetcher = try Fetcher(FetchConfiguration())
        let caller = Caller(fetcher.loops[0])
        await caller.callShapes()
        await caller.callQueue()
        let strays = await caller.result()
        await fetcher.shutdown()
        print(strays.isEmpty ? "every call returned to its actor" : "off the actor after: \(strays)")
        exit(strays.isEmpty ? 0 : 1)
    }
}
