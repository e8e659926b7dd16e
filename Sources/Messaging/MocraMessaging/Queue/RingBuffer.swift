// A fixed-capacity FIFO buffer that supports noncopyable elements. It is not thread-safe.

/// A ring of at most `capacity` elements; a push on a full ring hands the element back.
///
/// Shape: one allocation of `capacity` slots, made once and never moved; none for a capacity of 0.
///
/// Ownership: owns its elements, and destroys any that remain when it is destroyed.
@safe
public struct RingBuffer<Element: ~Copyable>: ~Copyable {
    @usableFromInline let slots: UnsafeMutablePointer<Element>
    @usableFromInline var first = 0
    @usableFromInline var filled = 0

    /// How many elements fit.
    public let capacity: Int
    /// How many elements are in the ring.
    @inlinable public var count: Int { filled }

    /// An empty ring. One with a capacity of 0 is both empty and full.
    @inlinable
    public init(capacity: Int) {
        precondition(capacity >= 0, "capacity must not be negative")
        self.capacity = capacity
        // An empty ring never dereferences this pointer, so any aligned address works.
        unsafe slots =
            capacity > 0
            ? .allocate(capacity: capacity)
            : UnsafeMutableRawPointer(bitPattern: MemoryLayout<Element>.alignment)
                .unsafelyUnwrapped.assumingMemoryBound(to: Element.self)
    }

    @inlinable
    deinit {
        if capacity == 0 { return }
        for offset in 0..<count {
            unsafe (slots + slot(offset)).deinitialize(count: 1)
        }
        unsafe slots.deallocate()
    }

    /// Whether there is nothing to take.
    @inlinable public var isEmpty: Bool { count == 0 }
    /// Whether there is no room.
    @inlinable public var isFull: Bool { count == capacity }

    /// Appends the element, or hands it back when the ring is full. Complexity: O(1).
    @inlinable
    public mutating func pushLast(_ element: consuming Element) -> Element? {
        if isFull { return element }
        unsafe (slots + slot(count)).initialize(to: element)
        filled += 1
        return nil
    }

    /// Puts the element before all others, or hands it back when the ring is full. Complexity: O(1).
    @inlinable
    public mutating func pushFirst(_ element: consuming Element) -> Element? {
        if isFull { return element }
        first = first == 0 ? capacity - 1 : first - 1
        unsafe (slots + first).initialize(to: element)
        filled += 1
        return nil
    }

    /// Takes the oldest element. Complexity: O(1).
    @inlinable
    public mutating func popFirst() -> Element? {
        if isEmpty { return nil }
        let element = unsafe (slots + first).move()
        dropMoved()
        return element
    }

    /// Moves this ring's storage and elements out, leaving a ring of capacity 0. Complexity: O(1).
    @inlinable
    mutating func lend() -> RingBuffer {
        var lent = RingBuffer(capacity: 0)
        swap(&lent, &self)
        return lent
    }

    // MARK: Bulk moves to and from a queue

    /// The oldest element's address. Move out up to `firstRun` elements, then call `dropMoved`.
    @inlinable
    var firstPlace: UnsafeMutablePointer<Element> {
        precondition(!isEmpty, "an empty ring has no first element")
        return unsafe slots + first
    }

    /// The address of the element at `offset` from the front.
    @inlinable
    func place(_ offset: Int) -> UnsafeMutablePointer<Element> {
        precondition(offset >= 0 && offset < filled, "the ring has no such element")
        return unsafe slots + slot(offset)
    }

    /// The number of leading elements that are contiguous in memory.
    @inlinable var firstRun: Int { min(filled, capacity - first) }

    @inlinable
    mutating func dropMoved(_ count: Int = 1) {
        filled -= count
        // An emptied ring restarts at slot 0, so that the next batch is contiguous.
        first = filled == 0 ? 0 : slot(count)
    }

    /// The first free slot's address. Move in up to `nextRun` elements, then call `addMoved`.
    @inlinable
    var nextPlace: UnsafeMutablePointer<Element> {
        precondition(!isFull, "a full ring has no place for another element")
        return unsafe slots + slot(count)
    }

    /// The number of contiguous free slots from `nextPlace`.
    @inlinable
    var nextRun: Int { first + filled < capacity ? capacity - first - filled : capacity - filled }

    @inlinable
    mutating func addMoved(_ count: Int = 1) {
        filled += count
    }

    @inlinable
    func slot(_ offset: Int) -> Int {
        let index = first + offset
        return index < capacity ? index : index - capacity
    }
}

// The ring owns its slots exclusively, so it is sendable if its elements are.
extension RingBuffer: @unchecked Sendable where Element: Sendable & ~Copyable {}
