// The queue between two stages: bounded, so that a full stage slows the one before it.
// Must not know what travels through it. Its rules: QueueMachine.swift; who waits: BoundedQueue+State.swift.

public import Synchronization

/// A queue bounded by messages and bytes, with priority lanes, for many senders and many receivers.
///
/// Shape: slots for `limits.messagesMax` elements, allocated once. In a lane what came first goes first;
/// between lanes see `QueueLimits.laneStride`. An element goes straight to a receiver that waits.
///
/// Ownership: an element is at every moment the sender's, the queue's or the receiver's, whatever is
/// cancelled or closed meanwhile. The last reference destroys what was never received.
///
/// Errors: an element larger than `limits.bytesMax` is refused at once as `tooLarge`, even by an empty queue:
/// so the bound holds always, and nobody waits for room that cannot come.
///
/// Isolation: any thread and any executor. One lock, held to move single elements and to hand a batch over;
/// the batch itself is moved without it. Waiting tasks are resumed after it is released. Receivers that wait
/// are served in the order of their arrival; so are senders of one lane, and lanes of waiting senders get
/// room as lanes of elements get served. While anybody waits for room, an attempt that does not wait is
/// refused, but for one that sheds, which goes first.
///
/// Complexity: O(1) an element, and no allocation once as many tasks waited at once as ever do, up to 64. A
/// call that need not wait makes no continuation; one that waits makes one.
public final class BoundedQueue<Element: ~Copyable & Sendable>: Sendable {
    /// What it was made with.
    public let limits: QueueLimits
    /// The bytes of an element, at least 0; nil: elements have none.
    @usableFromInline let size: (@Sendable (borrowing Element) -> Int)?
    @usableFromInline let state: Guarded<State>
    /// The slots' memory, for who has slots in a chain; it lives as long as `state`.
    @usableFromInline let places: QueuePlaces<Element>

    /// An empty, open queue.
    ///
    /// - Parameters:
    ///   - limits: Its bounds, lanes and watermarks, for as long as it lives.
    ///   - size: The bytes of an element, the same each time it is asked. May run under the queue's lock, so
    ///     it is quick and does not touch the queue. Without one `limits.bytesMax` bounds nothing.
    @inlinable
    public init(_ limits: QueueLimits, size: (@Sendable (borrowing Element) -> Int)? = nil) {
        self.limits = limits
        self.size = size
        let state = State(limits)
        places = state.machine.slots.places
        self.state = Guarded(state)
    }

    /// An empty, open queue of one lane, bounded by messages alone. `capacity` is at least 1.
    @inlinable
    public convenience init(capacity: Int) {
        self.init(QueueLimits(messagesMax: capacity))
    }

    // MARK: Looking

    /// How many elements are in the queue now, those that a call is just moving in or out among them.
    @inlinable public var count: Int { state.withLock { $0.machine.count } }
    /// How many bytes are in the queue now.
    @inlinable public var bytes: Int { state.withLock { $0.machine.bytes } }
    /// Whether it takes nothing any more.
    @inlinable public var isClosed: Bool { state.withLock { $0.machine.isClosed } }
    /// Whether the queue was up to its high watermark and not down to its low one since.
    @inlinable public var isPressured: Bool { state.withLock { $0.machine.isPressured } }
    /// What it has seen so far.
    @inlinable public var statistics: QueueStatistics { state.withLock { $0.machine.statistics } }

    // MARK: Sending

    /// Sends the element if there is room; else hands it back, with the reason.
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

    /// Sends the element at once, making room by shedding into `shed` where there is none: the oldest of the
    /// lowest lane first, none of a lane above the element's own.
    ///
    /// Refused as `full`, with nothing shed, when that would not do, or when `shed` has no room for all that
    /// would have to go. It does not queue behind senders that wait.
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

    /// Sends the element, waiting while there is no room.
    ///
    /// Errors: `QueueRefusal`, but never `full`; the element then was not sent. A caller that cannot copy it
    /// uses `offer`.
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

    /// Sends the element by a policy; what had to make room is added to `shed`.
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

    /// Moves the element out of `slot` and into the queue; what could not be sent is in `slot` again.
    @inlinable
    func deliver(_ slot: inout Element?, bytes: Int, lane: Int) async -> QueueRefusal? {
        var refusal: QueueRefusal?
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
        guard let wait else { return refusal }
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

    /// Takes the element whose turn it is; nil when there is none now.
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

    /// Takes the element whose turn it is, waiting while the queue is empty and open.
    ///
    /// Nil when the queue is closed and drained, or when the task was cancelled while it waited.
    @inlinable
    public func receive() async -> Element? {
        var element: Element?
        var wait: QueueWait<Element>?
        let woken = state.withLock { state in
            element = state.machine.take()
            if element == nil { wait = state.begin(.receiver) }
            return state.settle()
        }
        woken.resumeAll()
        guard let wait else { return element }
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

    /// Takes no more elements: senders fail, receivers get what is left and then nil. Closing twice is fine.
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
