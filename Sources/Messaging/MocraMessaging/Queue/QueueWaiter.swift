// Waiters and waiter lists. `BoundedQueue` starts and ends the waits under its lock.

/// One task's wait. The queue reuses the object, so waiting does not allocate.
///
/// Unchecked: the queue's lock guards every field. The exception is `QueueWaiterList.resumeAll`, which has
/// exclusive access to `continuation` and the links after unlocking.
@safe
@usableFromInline
final class QueueWaiter<Element: ~Copyable & Sendable>: @unchecked Sendable {
    @usableFromInline
    enum Kind: Equatable {
        /// Waits for space.
        case sender
        /// Waits for one element, or for as many as fit in `batch`.
        case receiver
        /// Waits for pressure to start (true) or end (false).
        case pressure(Bool)
        /// Waits for a closed queue to drain.
        case finish
    }

    @usableFromInline
    enum Phase {
        /// Not in a list yet.
        case starting
        case waiting
        /// It has what it waited for: a sender's element was taken, a receiver was given some.
        case served
        case closed
        case cancelled
    }

    @usableFromInline var kind = Kind.sender
    @usableFromInline var phase = Phase.starting
    /// A generation counter, which keeps a late cancellation from ending the object's next wait.
    @usableFromInline var ticket = 0
    /// A sender's unsent element, or the element delivered to a receiver that has no `batch`.
    @usableFromInline var element: Element?
    @usableFromInline var bytes = 0
    @usableFromInline var lane = 0
    /// A batch receiver's ring, borrowed for the duration of the wait.
    @usableFromInline var batch: RingBuffer<Element>?

    @usableFromInline var continuation: UnsafeContinuation<Void, Never>?
    @usableFromInline var next: QueueWaiter?
    @usableFromInline unowned var previous: QueueWaiter?

    @inlinable
    init() {
        element = nil
    }

    /// Keeps the continuation that ends the wait; it is resumed exactly once, by `QueueWaiterList.resumeAll`.
    @inlinable
    func prepare(_ continuation: UnsafeContinuation<Void, Never>) {
        unsafe self.continuation = unsafe continuation
    }
}

/// Identifies one wait: the reusable waiter object, and its ticket when the wait began.
@usableFromInline
struct QueueWait<Element: ~Copyable & Sendable>: Sendable {
    @usableFromInline let waiter: QueueWaiter<Element>
    @usableFromInline let ticket: Int

    @inlinable
    init(_ waiter: QueueWaiter<Element>) {
        self.waiter = waiter
        ticket = waiter.ticket
    }
}

/// An intrusive FIFO list of waiters, with no allocation and O(1) removal.
@usableFromInline
struct QueueWaiterList<Element: ~Copyable & Sendable>: ~Copyable, Sendable {
    @usableFromInline var head: QueueWaiter<Element>?
    @usableFromInline var tail: QueueWaiter<Element>?

    @inlinable
    init() {}

    @inlinable
    init(_ waiter: QueueWaiter<Element>) {
        append(waiter)
    }

    @inlinable var isEmpty: Bool { head == nil }

    @inlinable
    mutating func append(_ waiter: QueueWaiter<Element>) {
        waiter.previous = tail
        if let tail { tail.next = waiter } else { head = waiter }
        tail = waiter
    }

    @inlinable
    mutating func remove(_ waiter: QueueWaiter<Element>) {
        let next = waiter.next
        let previous = waiter.previous
        if let previous { previous.next = next } else { head = next }
        if let next { next.previous = previous } else { tail = previous }
        waiter.next = nil
        waiter.previous = nil
    }

    @inlinable
    mutating func popFirst() -> QueueWaiter<Element>? {
        guard let waiter = head else { return nil }
        remove(waiter)
        return waiter
    }

    /// Resumes every waiter of the list, in order. Called without the lock.
    @inlinable @inline(__always)
    consuming func resumeAll() {
        if !isEmpty { resumeEach() }
    }

    @inlinable
    mutating func resumeEach() {
        while let waiter = popFirst() {
            guard let continuation = unsafe waiter.continuation else { continue }
            unsafe waiter.continuation = nil
            unsafe continuation.resume()
        }
    }
}

/// Waiting senders, in one list per lane.
@safe
@usableFromInline
struct QueueSenders<Element: ~Copyable & Sendable>: ~Copyable {
    @usableFromInline let lists: UnsafeMutablePointer<QueueWaiterList<Element>>
    @usableFromInline let lanes: Int
    @usableFromInline var turns: QueueTurns
    /// Bit n: somebody waits in lane n.
    @usableFromInline var occupied: UInt64 = 0

    @inlinable
    init(lanes: Int, stride: Int) {
        self.lanes = lanes
        turns = QueueTurns(lanes: lanes, stride: stride)
        unsafe lists = .allocate(capacity: lanes)
        for lane in 0..<lanes { unsafe (lists + lane).initialize(to: QueueWaiterList()) }
    }

    @inlinable
    deinit {
        unsafe lists.deinitialize(count: lanes)
        unsafe lists.deallocate()
    }

    @inlinable var isEmpty: Bool { occupied == 0 }

    /// The sender to admit next.
    @inlinable var next: QueueWaiter<Element>? {
        if occupied == 0 { return nil }
        return unsafe lists[turns.lane(occupied: occupied)].head
    }

    @inlinable
    mutating func append(_ waiter: QueueWaiter<Element>) {
        precondition(waiter.lane >= 0 && waiter.lane < lanes, "the queue has no such lane")
        unsafe lists[waiter.lane].append(waiter)
        occupied |= 1 << UInt64(waiter.lane)
    }

    @inlinable
    mutating func remove(_ waiter: QueueWaiter<Element>) {
        unsafe lists[waiter.lane].remove(waiter)
        if unsafe lists[waiter.lane].isEmpty { occupied &= ~(1 << UInt64(waiter.lane)) }
    }

    /// Removes `next` and consumes its turn.
    @inlinable
    mutating func removeNext(_ waiter: QueueWaiter<Element>) {
        remove(waiter)
        turns.advance()
    }
}

// The lists belong to this value alone, and the queue's lock guards it.
extension QueueSenders: @unchecked Sendable where Element: Sendable & ~Copyable {}
