/// Tasks that wait for a limiter, in arrival order. The limiter's lock guards it.
final class WaitingLine<Value: Sendable>: @unchecked Sendable {
    typealias Waiter = QueueWaiter<Value>
    typealias Woken = QueueWaiterList<Value>

    private var waiters = QueueWaiterList<Value>()
    private(set) var count = 0

    var first: Waiter? { waiters.head }

    /// Gives the waiter its place. It may be served or cancelled before its task has suspended.
    func join(_ value: Value? = nil) -> Waiter {
        let waiter = Waiter()
        waiter.element = value
        waiter.phase = .waiting
        waiters.append(waiter)
        count += 1
        return waiter
    }

    /// Ends a wait, unless it has ended already.
    func end(_ waiter: Waiter, _ phase: Waiter.Phase, _ woken: inout Woken) {
        guard waiter.phase == .waiting else { return }
        waiters.remove(waiter)
        count -= 1
        waiter.phase = phase
        if unsafe waiter.continuation != nil { woken.append(waiter) }
    }

    /// Visits the waiters in order. `body` may end the one that it is given.
    func visit(_ body: (Waiter) -> Void) {
        var next = waiters.head
        while let waiter = next {
            next = waiter.next
            body(waiter)
        }
    }

    /// Suspends until the waiter is served. Throws if its task is cancelled first.
    func suspend(_ waiter: Waiter, locked: @Sendable (() -> Void) -> Void) async throws(CancellationError) {
        await withTaskCancellationHandler {
            await unsafe withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
                var isWaiting = false
                locked {
                    isWaiting = waiter.phase == .waiting
                    if isWaiting { unsafe waiter.prepare(continuation) }
                }
                if !isWaiting { unsafe continuation.resume() }
            }
        } onCancel: {
            var woken = Woken()
            locked { end(waiter, .cancelled, &woken) }
            woken.resumeAll()
        }
        guard waiter.phase == .served else { throw CancellationError() }
    }
}
