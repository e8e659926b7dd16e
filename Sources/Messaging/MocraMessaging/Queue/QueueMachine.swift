// A queue's admission, ordering, eviction and pressure rules, without threads or waiting.

/// A closable queue with priority lanes and watermarks, bounded by messages and bytes.
///
/// `LocalQueue` uses it directly, and `BoundedQueue` adds a lock and waiting. Call `updatePressure` once
/// after each event that changes the contents.
///
/// A batch moves in two phases, `reserve` and `commit` or `detach` and `giveBack`, so that its elements can
/// be moved outside the lock. They count as queued in between.
///
/// Complexity: O(1) per element, and O(free space in `shed`) to evict.
@usableFromInline
package struct QueueMachine<Element: ~Copyable>: ~Copyable {
    @usableFromInline package let limits: QueueLimits
    @usableFromInline let highMessages: Int
    @usableFromInline let lowMessages: Int
    @usableFromInline let highBytes: Int
    @usableFromInline let lowBytes: Int
    @usableFromInline var slots: QueueSlots<Element>
    @usableFromInline var turns: QueueTurns
    @usableFromInline package var bytes = 0
    /// Elements with reserved slots that are not yet committed.
    @usableFromInline package var reserved = 0
    @usableFromInline package var isClosed = false
    @usableFromInline package var isPressured = false
    @usableFromInline package var statistics = QueueStatistics()

    @inlinable
    package init(_ limits: QueueLimits) {
        limits.check()
        self.limits = limits
        highMessages = Self.part(limits.highWatermark, of: limits.messagesMax, .up)
        lowMessages = min(Self.part(limits.lowWatermark, of: limits.messagesMax, .down), highMessages - 1)
        highBytes = Self.part(limits.highWatermark, of: limits.bytesMax, .up)
        lowBytes = min(Self.part(limits.lowWatermark, of: limits.bytesMax, .down), highBytes - 1)
        slots = QueueSlots(capacity: limits.messagesMax, lanes: limits.lanes)
        turns = QueueTurns(lanes: limits.lanes, stride: limits.laneStride)
    }

    /// A fraction of `whole`, at least 1 if rounded up. The clamp keeps `Int.max` from overflowing.
    @inlinable
    static func part(_ part: Double, of whole: Int, _ rule: FloatingPointRoundingRule) -> Int {
        let value = (part * Double(whole)).rounded(rule)
        return value >= Double(whole) ? whole : max(Int(value), rule == .up ? 1 : 0)
    }

    /// The number of elements, including those being moved in or out.
    @inlinable package var count: Int { slots.used }
    /// Elements that can be taken now.
    @inlinable package var readyCount: Int { slots.count }
    @inlinable package func count(lane: Int) -> Int { slots.count(lane: lane) }

    /// Why an element of this size would be refused now, or nil if it would be accepted.
    @inlinable
    package func refusal(bytes size: Int) -> QueueRefusal? {
        precondition(size >= 0, "an element's size must not be negative")
        if isClosed { return .closed }
        if size > limits.bytesMax { return .tooLarge }
        // What is in the queue never exceeds the bound, so the difference does not overflow.
        if slots.used == limits.messagesMax || size > limits.bytesMax - bytes { return .full }
        return nil
    }

    // MARK: In

    /// Takes the element out of `slot` into a lane, or leaves it there and says why.
    @inlinable
    package mutating func add(_ slot: inout Element?, bytes size: Int, lane: Int) -> QueueRefusal? {
        if let refusal = refusal(bytes: size) { return refusal }
        guard let element = slot.take() else { preconditionFailure("there is no element to add") }
        insert(element, bytes: size, lane: lane)
        return nil
    }

    /// Inserts an element for which `refusal` returned nil.
    @inlinable
    package mutating func insert(_ element: consuming Element, bytes size: Int, lane: Int) {
        var chain = QueueChain()
        slots.claim(1, bytes: size, onto: &chain)
        unsafe (slots.places.elements + chain.first).initialize(to: element)
        slots.add(chain, to: lane)
        bytes += size
        noteAdded(1)
    }

    /// Moves elements from the front of `ring` into a lane, until one is refused or none is left.
    ///
    /// - Parameter size: Returns an element's size in bytes. If nil, all sizes are 0.
    @inlinable
    package mutating func add(
        from ring: inout RingBuffer<Element>, lane: Int, size: (@Sendable (borrowing Element) -> Int)?
    ) -> QueueSent {
        var sent = QueueSent(count: 0, refusal: nil)
        let chain = reserve(for: ring, size: size, &sent)
        slots.places.fill(chain, from: &ring)
        commit(chain, lane: lane)
        return sent
    }

    /// Reserves slots for as many leading elements as fit, which count as queued from now on. The caller
    /// fills the chain and then commits it.
    @inlinable
    package mutating func reserve(
        for ring: borrowing RingBuffer<Element>, size: (@Sendable (borrowing Element) -> Int)?,
        _ sent: inout QueueSent
    ) -> QueueChain {
        var chain = QueueChain()
        if let size {
            while chain.count < ring.count {
                let elementBytes = unsafe size(ring.place(chain.count).pointee)
                sent.refusal = refusal(bytes: elementBytes)
                if sent.refusal != nil { break }
                slots.claim(1, bytes: elementBytes, onto: &chain)
                bytes += elementBytes
            }
        } else if !ring.isEmpty {
            let room = isClosed ? 0 : limits.messagesMax - slots.used
            slots.claim(min(ring.count, room), bytes: 0, onto: &chain)
            if chain.count < ring.count { sent.refusal = isClosed ? .closed : .full }
        }
        sent.count = chain.count
        reserved += chain.count
        noteAdded(chain.count)
        return chain
    }

    /// Makes a filled chain available to receivers, even if the queue has closed since `reserve`.
    @inlinable
    package mutating func commit(_ chain: QueueChain, lane: Int) {
        slots.add(chain, to: lane)
        reserved -= chain.count
    }

    /// Like `add`, but evicts into `shed` if needed: oldest of the lowest lane first, and none from a
    /// higher-priority lane. Evicts nothing if that would not free enough, or would overflow `shed`.
    @inlinable
    package mutating func add(
        _ slot: inout Element?, bytes size: Int, lane: Int, shedding shed: inout RingBuffer<Element>
    ) -> QueueRefusal? {
        guard let refusal = add(&slot, bytes: size, lane: lane) else { return nil }
        guard refusal == .full else { return refusal }
        let messages = slots.used + 1 - limits.messagesMax
        let needed = size - (limits.bytesMax - bytes)
        let room = shed.capacity - shed.count
        guard let count = slots.shedCount(downTo: lane, messages: messages, bytes: needed, atMost: room)
        else { return .full }
        var chain = QueueChain()
        while chain.count < count {
            let victim = 63 - slots.occupied.leadingZeroBitCount
            slots.detach(min(count - chain.count, slots.count(lane: victim)), from: victim, onto: &chain)
        }
        slots.places.empty(chain, into: &shed)
        slots.giveBack(chain)
        bytes -= chain.bytes
        statistics.shedCount += count
        return add(&slot, bytes: size, lane: lane)
    }

    @inlinable
    mutating func noteAdded(_ count: Int) {
        statistics.sentCount += count
        statistics.depthMessagesMax = max(statistics.depthMessagesMax, slots.used)
        statistics.depthBytesMax = max(statistics.depthBytesMax, bytes)
    }

    // MARK: Out

    /// Removes the next element.
    @inlinable
    package mutating func take() -> Element? {
        if slots.count == 0 { return nil }
        var chain = QueueChain()
        slots.detach(1, from: turns.lane(occupied: slots.occupied), onto: &chain)
        turns.advance(by: 1)
        giveBack(chain)
        // The slot is already free, but cannot be reused before this returns. This saves a second move.
        return unsafe (slots.places.elements + chain.first).move()
    }

    /// Appends elements to `ring` until it is full or none is ready. Returns the number moved.
    @inlinable
    package mutating func take(into ring: inout RingBuffer<Element>) -> Int {
        let chain = detach(atMost: ring.capacity - ring.count)
        slots.places.empty(chain, into: &ring)
        giveBack(chain)
        return chain.count
    }

    /// Detaches the next elements, which keep their slots and still count as queued. The caller empties the
    /// chain and then calls `giveBack`.
    @inlinable
    package mutating func detach(atMost most: Int) -> QueueChain {
        var chain = QueueChain()
        var left = min(slots.count, most)
        while left > 0 {
            let lane = turns.lane(occupied: slots.occupied)
            let run = min(left, turns.run, slots.count(lane: lane))
            slots.detach(run, from: lane, onto: &chain)
            turns.advance(by: run)
            left -= run
        }
        return chain
    }

    /// Frees an emptied chain's slots and counts its elements as received.
    @inlinable
    package mutating func giveBack(_ chain: QueueChain) {
        slots.giveBack(chain)
        bytes -= chain.bytes
        statistics.receivedCount += chain.count
    }

    // MARK: State

    @inlinable
    package mutating func close() {
        isClosed = true
    }

    /// Updates `isPressured` from the watermarks, and returns whether it changed.
    @inlinable
    package mutating func updatePressure() -> Bool {
        if isPressured {
            guard slots.used <= lowMessages && bytes <= lowBytes else { return false }
            isPressured = false
        } else {
            guard slots.used >= highMessages || bytes >= highBytes else { return false }
            isPressured = true
            statistics.pressuredCount += 1
        }
        return true
    }
}

extension QueueMachine: Sendable where Element: Sendable & ~Copyable {}
