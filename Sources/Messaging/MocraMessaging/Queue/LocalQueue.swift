// A single-owner queue for use inside one loop. It has `BoundedQueue`'s rules, without locking or waiting.

/// A queue bounded by messages and bytes, with priority lanes, for one owner.
///
/// Shape: see `QueueLimits.messagesMax` for memory. Each lane is FIFO; for the order between lanes, see
/// `QueueLimits.laneStride`.
///
/// Ownership: refused elements are returned to the sender. Remaining ones are destroyed with the queue.
///
/// Errors: an element larger than `limits.bytesMax` is refused as `tooLarge`, even by an empty queue.
///
/// Isolation: the owner's. No call waits; `pressureChanged` tells a producer when to resume.
///
/// Complexity: O(1) per element, and O(free space in `shed`) to evict. Only `init` and `drain` allocate.
public struct LocalQueue<Element: ~Copyable>: ~Copyable {
    @usableFromInline var machine: QueueMachine<Element>
    @usableFromInline let size: (@Sendable (borrowing Element) -> Int)?
    @usableFromInline let pressureChanged: ((Bool) -> Void)?

    /// Creates an empty queue.
    ///
    /// - Parameters:
    ///   - limits: The bounds, lanes and watermarks.
    ///   - size: Returns an element's size in bytes, which must not vary. If nil, all sizes are 0.
    ///   - pressureChanged: Called with the new `isPressured` from within the call that changed it, so it
    ///     must not access the queue.
    @inlinable
    public init(
        _ limits: QueueLimits, size: (@Sendable (borrowing Element) -> Int)? = nil,
        pressureChanged: ((Bool) -> Void)? = nil
    ) {
        machine = QueueMachine(limits)
        self.size = size
        self.pressureChanged = pressureChanged
    }

    /// An empty, open queue of one lane, bounded by messages alone. `capacity` is at least 1.
    @inlinable
    public init(capacity: Int) {
        self.init(QueueLimits(messagesMax: capacity))
    }

    // MARK: State

    /// The queue's limits.
    @inlinable public var limits: QueueLimits { machine.limits }
    /// How many elements are in it.
    @inlinable public var count: Int { machine.count }
    /// Whether there is nothing to take.
    @inlinable public var isEmpty: Bool { machine.count == 0 }
    /// How many bytes its elements have.
    @inlinable public var bytes: Int { machine.bytes }
    /// Whether the queue has been closed to new elements.
    @inlinable public var isClosed: Bool { machine.isClosed }
    /// Whether the queue has reached its high watermark and not yet fallen to its low one.
    @inlinable public var isPressured: Bool { machine.isPressured }
    /// The queue's counters.
    @inlinable public var statistics: QueueStatistics { machine.statistics }

    // MARK: Sending

    /// Sends the element. If it is refused, returns it with the reason.
    @inlinable
    public mutating func trySend(_ element: consuming Element, lane: Int = 0) -> Refused<Element>? {
        let bytes = size?(element) ?? 0
        if let refusal = machine.refusal(bytes: bytes) {
            machine.statistics.refusedCount += 1
            return Refused(element, refusal)
        }
        machine.insert(element, bytes: bytes, lane: lane)
        settle(refused: 0)
        return nil
    }

    /// Sends the element, evicting others into `shed` if the queue is full. Eviction starts with the oldest
    /// element of the lowest-priority lane, and never touches a higher-priority lane than `lane`.
    ///
    /// If eviction cannot free enough space, or `shed` cannot hold the evicted elements, nothing is evicted
    /// and the element is refused as `full`.
    @inlinable
    public mutating func trySend(
        _ element: consuming Element, lane: Int = 0, shedding shed: inout RingBuffer<Element>
    ) -> Refused<Element>? {
        let bytes = size?(element) ?? 0
        var slot: Element? = consume element
        let refusal = machine.add(&slot, bytes: bytes, lane: lane, shedding: &shed)
        settle(refused: refusal == nil ? 0 : 1)
        return Refused(&slot, refusal)
    }

    /// Moves as many elements as fit from the front of `ring` into the queue. The rest stay in `ring`.
    @inlinable
    public mutating func trySend(from ring: inout RingBuffer<Element>, lane: Int = 0) -> QueueSent {
        let sent = machine.add(from: &ring, lane: lane, size: size)
        settle(refused: ring.count)
        return sent
    }

    // MARK: Receiving

    /// Returns the next element, or nil if the queue is empty.
    @inlinable
    public mutating func tryReceive() -> Element? {
        let element = machine.take()
        settle(refused: 0)
        return element
    }

    /// Moves elements into `ring` until it is full or the queue is empty. Returns the number moved.
    @inlinable
    public mutating func tryReceiveBatch(into ring: inout RingBuffer<Element>) -> Int {
        let moved = machine.take(into: &ring)
        settle(refused: 0)
        return moved
    }

    /// Removes all elements in delivery order.
    ///
    /// Allocates a ring sized for the elements.
    @inlinable
    public mutating func drain() -> RingBuffer<Element> {
        var ring = RingBuffer<Element>(capacity: machine.count)
        _ = machine.take(into: &ring)
        settle(refused: 0)
        return ring
    }

    // MARK: Closing

    /// Closes the queue to new elements. The remaining ones can still be received. Idempotent.
    @inlinable
    public mutating func close() {
        machine.close()
    }

    @inlinable
    mutating func settle(refused: Int) {
        machine.statistics.refusedCount += refused
        if machine.updatePressure() { pressureChanged?(machine.isPressured) }
    }
}
