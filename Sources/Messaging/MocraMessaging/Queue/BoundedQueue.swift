// The queue between two stages. Its bound applies backpressure to the earlier stage. QueueMachine.swift has
// its rules, and BoundedQueue+State.swift its waiters.

public import Synchronization

/// A queue bounded by messages and bytes, with priority lanes, for many senders and many receivers.
///
/// Shape: see `QueueLimits.messagesMax` for memory. Each lane is FIFO; for the order between lanes, see
/// `QueueLimits.laneStride`. An element goes straight to a waiting receiver.
///
/// Ownership: an element always belongs to the sender, the queue or the receiver, even across cancellation
/// and closing. The queue destroys unreceived elements when it is deinitialized.
///
/// Errors: an element larger than `limits.bytesMax` is refused immediately as `tooLarge`, even by an empty
/// queue. The bound therefore always holds, and no sender waits for space that cannot appear.
///
/// Isolation: any thread or executor. Single elements move under one lock, and batches in a `RingBuffer` can
/// move outside it. Tasks are resumed after unlocking. Waiting receivers are served in arrival order, as are
/// the senders of one lane; senders' lanes are prioritized like elements' lanes. While any sender waits, a
/// non-waiting send is refused unless it sheds.
///
/// Complexity: O(1) per element. Up to 64 waiter objects are reused, so the steady state does not allocate.
/// Only a call that waits creates a continuation.
public final class BoundedQueue<Element: ~Copyable & Sendable>: Sendable {
    /// The queue's limits.
    public let limits: QueueLimits
    /// Returns an element's size in bytes, at least 0. If nil, all sizes are 0.
    @usableFromInline let size: (@Sendable (borrowing Element) -> Int)?
    @usableFromInline let state: Guarded<State>
    /// The slots' memory, which the holder of a chain accesses without the lock. `state` owns it.
    /// Nil if it can grow, so that batches must move under the lock.
    @usableFromInline let places: QueuePlaces<Element>?

    /// Creates an empty queue.
    ///
    /// - Parameters:
    ///   - limits: The bounds, lanes and watermarks.
    ///   - size: Returns an element's size in bytes, which must not vary. It may run under the queue's lock,
    ///     so it must be fast and must not access the queue. If nil, `limits.bytesMax` has no effect.
    @inlinable
    public init(_ limits: QueueLimits, size: (@Sendable (borrowing Element) -> Int)? = nil) {
        self.limits = limits
        self.size = size
        let state = State(limits)
        places = state.machine.slots.allocated == limits.messagesMax ? state.machine.slots.places : nil
        self.state = Guarded(state)
    }

    /// An empty, open queue of one lane, bounded by messages alone. `capacity` is at least 1.
    @inlinable
    public convenience init(capacity: Int) {
        self.init(QueueLimits(messagesMax: capacity))
    }

    // MARK: State

    /// The number of elements, including those being moved in or out.
    @inlinable public var count: Int { state.withLock { $0.machine.count } }
    /// How many bytes are in the queue now.
    @inlinable public var bytes: Int { state.withLock { $0.machine.bytes } }
    /// Whether the queue has been closed to new elements.
    @inlinable public var isClosed: Bool { state.withLock { $0.machine.isClosed } }
    /// Whether the queue has reached its high watermark and not yet fallen to its low one.
    @inlinable public var isPressured: Bool { state.withLock { $0.machine.isPressured } }
    /// The queue's counters.
    @inlinable public var statistics: QueueStatistics { state.withLock { $0.machine.statistics } }

    // MARK: Sending

    /// Sends the element without waiting. If it is refused, returns it with the reason.
    @inlinable
    public func trySend(_ element: consuming Element, lane: Int = 0) -> Refused<Element>? {
        let bytes = size?(element) ?? 0
        var slot: Element? = consume element
        var refusal: QueueRefusal?
        let woken = state.withLock { state in
            refusal = state.push(&slot, bytes: bytes, lane: lane)
            if refusal != nil { state.machine.statistics.refusedCount += 1 }
            return state.settle()
        }
        woken.resumeAll()
        return Refused(&slot, refusal)
    }

    /// Sends the element without waiting, evicting others into `shed` if the queue is full. Eviction starts
    /// with the oldest element of the lowest-priority lane, and never touches a higher-priority lane than
    /// `lane`.
    ///
    /// If eviction cannot free enough space, or `shed` cannot hold the evicted elements, nothing is evicted
    /// and the element is refused as `full`. This call overtakes waiting senders.
    @inlinable
    public func trySend(
        _ element: consuming Element, lane: Int = 0, shedding shed: inout RingBuffer<Element>
    ) -> Refused<Element>? {
        let bytes = size?(element) ?? 0
        var slot: Element? = consume element
        var refusal: QueueRefusal?
        let woken = state.withLock { state in
            refusal = state.machine.add(&slot, bytes: bytes, lane: lane, shedding: &shed)
            if refusal != nil { state.machine.statistics.refusedCount += 1 }
            return state.settle()
        }
        woken.resumeAll()
        return Refused(&slot, refusal)
    }

    /// Sends the element, waiting for space if needed. A cancelled task can send, but does not wait.
    ///
    /// Errors: any `QueueRefusal` but `full`. The element is then dropped; use `offer` to get it back.
    @inlinable
    public func send(_ element: consuming Element, lane: Int = 0) async throws(QueueRefusal) {
        let bytes = size?(element) ?? 0
        var slot: Element? = consume element
        if let refusal = await deliver(&slot, bytes: bytes, lane: lane) { throw refusal }
    }

    /// As `send`, but hands the element back when it was not sent.
    @inlinable
    public func offer(_ element: consuming Element, lane: Int = 0) async -> Refused<Element>? {
        let bytes = size?(element) ?? 0
        var slot: Element? = consume element
        let refusal = await deliver(&slot, bytes: bytes, lane: lane)
        return Refused(&slot, refusal)
    }

    /// Sends the element, applying `overflow` if the queue is full. Evicted elements are added to `shed`.
    @inlinable
    public func offer(
        _ element: consuming Element, lane: Int = 0, overflow: QueueOverflow,
        shed: inout RingBuffer<Element>
    ) async -> Refused<Element>? {
        switch overflow {
        case .wait: await offer(element, lane: lane)
        case .reject: trySend(element, lane: lane)
        case .shed: trySend(element, lane: lane, shedding: &shed)
        }
    }

    /// Moves the element from `slot` into the queue, waiting for space. If it is refused, returns the reason
    /// and leaves the element in `slot`.
    ///
    /// This and `receive` are small enough to inline, so a call that need not wait makes no async frame.
    @inlinable @inline(__always)
    func deliver(_ slot: inout Element?, bytes: Int, lane: Int) async -> QueueRefusal? {
        var refusal: QueueRefusal?
        guard let wait = pushOrBegin(&slot, bytes: bytes, lane: lane, &refusal) else { return refusal }
        let late = await finishSending(wait, &slot)
        keepCallerIsolation()
        return late
    }

    @inlinable
    func pushOrBegin(_ slot: inout Element?, bytes: Int, lane: Int, _ refusal: inout QueueRefusal?)
        -> QueueWait<Element>?
    {
        var wait: QueueWait<Element>?
        let woken = state.withLock { state in
            refusal = state.push(&slot, bytes: bytes, lane: lane)
            if refusal == .full {
                wait = state.begin(sending: &slot, bytes: bytes, lane: lane)
            } else if refusal != nil {
                state.machine.statistics.refusedCount += 1
            }
            return state.settle()
        }
        woken.resumeAll()
        return wait
    }

    @inlinable
    func finishSending(_ wait: QueueWait<Element>, _ slot: inout Element?) async -> QueueRefusal? {
        await suspend(wait)
        return state.withLock { state in
            let waiter = wait.waiter
            slot = waiter.element.take()
            let refusal: QueueRefusal? =
                switch waiter.phase {
                case .served: nil
                case .cancelled: .cancelled
                case .closed, .starting, .waiting: .closed
                }
            if refusal != nil { state.machine.statistics.refusedCount += 1 }
            state.recycle(waiter)
            return refusal
        }
    }

    // MARK: Receiving

    /// Returns the next element, or nil if none is ready.
    @inlinable
    public func tryReceive() -> Element? {
        var element: Element?
        let woken = state.withLock { state in
            element = state.machine.take()
            return state.settle()
        }
        woken.resumeAll()
        return element
    }

    /// Returns the next element, waiting while the queue is empty and open.
    ///
    /// Nil when the queue is closed and drained, or when the task is cancelled. A cancelled task can still
    /// call `tryReceive`.
    @inlinable @inline(__always)
    public func receive() async -> Element? {
        guard !Task.isCancelled else { return nil }
        var wait: QueueWait<Element>?
        let element = takeOrBegin(&wait)
        guard let wait else { return element }
        let late = await finishReceiving(wait)
        keepCallerIsolation()
        return late
    }

    @inlinable
    func takeOrBegin(_ wait: inout QueueWait<Element>?) -> Element? {
        var element: Element?
        let woken = state.withLock { state in
            element = state.machine.take()
            if element == nil { wait = state.begin(.receiver) }
            return state.settle()
        }
        woken.resumeAll()
        return element
    }

    @inlinable
    func finishReceiving(_ wait: QueueWait<Element>) async -> Element? {
        await suspend(wait)
        return state.withLock { state in
            let element = wait.waiter.element.take()
            state.recycle(wait.waiter)
            return element
        }
    }

    /// Suspends until the wait is over.
    @inlinable
    func suspend(_ wait: QueueWait<Element>) async {
        await withTaskCancellationHandler {
            await unsafe withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
                state.withLock { unsafe $0.wait(wait, continuation) }.resumeAll()
            }
        } onCancel: {
            state.withLock { $0.cancel(wait) }.resumeAll()
        }
        keepCallerIsolation()
    }

    // MARK: Watching

    /// Suspends until the queue is pressured: at its high watermark in messages or in bytes.
    ///
    /// False when the queue was closed, or the task cancelled, before that came.
    @inlinable
    public func untilPressured() async -> Bool { await until(.pressure(true)) }

    /// Suspends until the queue is not pressured: down to its low watermark in messages and in bytes.
    ///
    /// False when the queue was closed, or the task cancelled, before that came.
    @inlinable
    public func untilRelieved() async -> Bool { await until(.pressure(false)) }

    @inlinable
    func until(_ kind: QueueWaiter<Element>.Kind) async -> Bool {
        let wait = state.withLock { $0.begin(kind) }
        await suspend(wait)
        return state.withLock { state in
            let isServed = wait.waiter.phase == .served
            state.recycle(wait.waiter)
            return isServed
        }
    }

    // MARK: Closing

    /// Closes the queue. Sends fail, and receivers get the remaining elements and then nil. Idempotent.
    @inlinable
    public func close() {
        state.withLock { $0.close() }.resumeAll()
    }

    /// Closes the queue, and suspends until receivers have taken what is left.
    ///
    /// False when the task was cancelled before; the queue stays closed.
    @inlinable
    public func finish() async -> Bool {
        close()
        return await until(.finish)
    }
}
