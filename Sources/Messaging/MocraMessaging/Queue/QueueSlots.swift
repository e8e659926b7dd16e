// A queue's storage: an array of slots that all lanes share. Each lane is a linked list through it.

/// A linked run of slots, held by the caller that fills or empties them. It owns no memory.
@usableFromInline
package struct QueueChain: Sendable, Equatable {
    @usableFromInline var first = -1
    @usableFromInline var last = -1
    @usableFromInline package var count = 0
    @usableFromInline var bytes = 0

    @inlinable
    init() {}
}

/// The memory of the slots.
///
/// Unchecked: only a slot's owner accesses it. That is the queue under its lock, or the one caller whose
/// chain contains the slot.
@safe
@usableFromInline
struct QueuePlaces<Element: ~Copyable>: @unchecked Sendable {
    /// A slot's link and its element's size.
    @usableFromInline
    struct Note {
        /// The index of the next slot in the chain; -1 at the end.
        @usableFromInline var next: Int
        @usableFromInline var bytes: Int

        @inlinable
        init(next: Int, bytes: Int) {
            self.next = next
            self.bytes = bytes
        }
    }

    @usableFromInline let elements: UnsafeMutablePointer<Element>
    @usableFromInline let notes: UnsafeMutablePointer<Note>

    @inlinable
    init(capacity: Int) {
        unsafe elements = .allocate(capacity: capacity)
        unsafe notes = .allocate(capacity: capacity)
    }

    /// Moves elements from the front of `ring` into the empty slots of a chain, one each.
    @inlinable
    func fill(_ chain: QueueChain, from ring: inout RingBuffer<Element>) {
        var slot = chain.first
        var left = chain.count
        while left > 0 {
            let last = lastOfRun(slot, atMost: min(left, ring.firstRun))
            let count = last + 1 - slot
            unsafe (elements + slot).moveInitialize(from: ring.firstPlace, count: count)
            ring.dropMoved(count)
            left -= count
            slot = unsafe notes[last].next
        }
    }

    /// Moves a chain's elements to the end of `ring`, which must have space for them.
    @inlinable
    func empty(_ chain: QueueChain, into ring: inout RingBuffer<Element>) {
        var slot = chain.first
        var left = chain.count
        while left > 0 {
            let last = lastOfRun(slot, atMost: min(left, ring.nextRun))
            let count = last + 1 - slot
            unsafe ring.nextPlace.moveInitialize(from: elements + slot, count: count)
            ring.addMoved(count)
            left -= count
            slot = unsafe notes[last].next
        }
    }

    /// The last slot of the run from `slot` that is contiguous in both the chain and memory.
    @inlinable
    func lastOfRun(_ slot: Int, atMost most: Int) -> Int {
        var last = slot
        while last + 1 - slot < most, unsafe notes[last].next == last + 1 { last += 1 }
        return last
    }
}

/// At most `capacity` elements in lanes; first in, first out in each lane.
///
/// Shape: three allocations, made once unless the slots would take over 64 MiB. They then grow on demand.
/// Freed slots are reused first, so a short queue stays in cache and unneeded slots are never touched. Chains
/// keep their order, so a batch stays contiguous and moves with one copy.
///
/// Ownership: owns the elements in its lanes. A chain belongs to the caller from `claim` until `add`, and
/// from `detach` until `giveBack`.
@safe
@usableFromInline
struct QueueSlots<Element: ~Copyable>: ~Copyable {
    @usableFromInline
    struct Lane {
        @usableFromInline var first = -1
        @usableFromInline var last = -1
        @usableFromInline var count = 0
        @usableFromInline var bytes = 0

        @inlinable
        init() {}
    }

    @usableFromInline var places: QueuePlaces<Element>
    /// The number of slots in `places`.
    @usableFromInline var allocated: Int
    @usableFromInline let lanes: UnsafeMutablePointer<Lane>
    @usableFromInline let capacity: Int
    @usableFromInline let laneCount: Int
    /// Slots that are not free: with elements in lanes, claimed or detached.
    @usableFromInline var used = 0
    /// Elements in lanes.
    @usableFromInline var count = 0
    /// The first slot of the free chain; -1 for none.
    @usableFromInline var free = -1
    /// Slots from here on were never used.
    @usableFromInline var fresh = 0
    /// Bit n: lane n has elements.
    @usableFromInline var occupied: UInt64 = 0

    @inlinable
    init(capacity: Int, lanes laneCount: Int) {
        self.capacity = capacity
        self.laneCount = laneCount
        let slotBytes = MemoryLayout<Element>.stride + MemoryLayout<QueuePlaces<Element>.Note>.stride
        allocated = capacity <= (64 << 20) / slotBytes ? capacity : min(capacity, 64)
        places = QueuePlaces(capacity: allocated)
        unsafe lanes = .allocate(capacity: laneCount)
        unsafe lanes.initialize(repeating: Lane(), count: laneCount)
    }

    @inlinable
    deinit {
        for lane in 0..<laneCount {
            var slot = unsafe lanes[lane].first
            while slot >= 0 {
                unsafe (places.elements + slot).deinitialize(count: 1)
                slot = unsafe places.notes[slot].next
            }
        }
        unsafe places.elements.deallocate()
        unsafe places.notes.deallocate()
        unsafe lanes.deallocate()
    }

    @inlinable
    func count(lane: Int) -> Int {
        precondition(lane >= 0 && lane < laneCount, "the queue has no such lane")
        return unsafe lanes[lane].count
    }

    // MARK: In

    /// Appends `count` free slots to a chain, for elements of `bytes` each.
    @inlinable @inline(__always)
    mutating func claim(_ count: Int, bytes: Int, onto chain: inout QueueChain) {
        precondition(count <= capacity - used, "an element is added only where there is room")
        var left = count
        while left > 0 {
            let slot: Int
            let last: Int
            if free >= 0 {
                slot = free
                last = places.lastOfRun(slot, atMost: left)
                free = unsafe places.notes[last].next
            } else {
                slot = fresh
                last = slot + min(left, capacity - fresh) - 1
                if last >= allocated { grow(toHold: last + 1) }
                for index in slot...last { unsafe places.notes[index].next = index + 1 }
                fresh = last + 1
            }
            for index in slot...last { unsafe places.notes[index].bytes = bytes }
            if chain.last >= 0 {
                unsafe places.notes[chain.last].next = slot
            } else {
                chain.first = slot
            }
            chain.last = last
            left -= last + 1 - slot
        }
        chain.count += count
        chain.bytes += count * bytes
        used += count
    }

    /// Moves the lanes' elements to more slots. No chain outside the lanes may hold elements.
    @inlinable @inline(never)
    mutating func grow(toHold needed: Int) {
        allocated = min(capacity, max(needed, 2 * allocated))
        let larger = QueuePlaces<Element>(capacity: allocated)
        unsafe larger.notes.moveInitialize(from: places.notes, count: fresh)
        for lane in 0..<laneCount {
            var slot = unsafe lanes[lane].first
            while slot >= 0 {
                unsafe (larger.elements + slot).moveInitialize(from: places.elements + slot, count: 1)
                slot = unsafe larger.notes[slot].next
            }
        }
        unsafe places.elements.deallocate()
        unsafe places.notes.deallocate()
        places = larger
    }

    /// Puts a filled chain at the end of a lane.
    @inlinable
    mutating func add(_ chain: QueueChain, to lane: Int) {
        precondition(lane >= 0 && lane < laneCount, "the queue has no such lane")
        if chain.count == 0 { return }
        unsafe places.notes[chain.last].next = -1
        if unsafe lanes[lane].last >= 0 {
            unsafe places.notes[lanes[lane].last].next = chain.first
        } else {
            unsafe lanes[lane].first = chain.first
            occupied |= 1 << UInt64(lane)
        }
        unsafe lanes[lane].last = chain.last
        unsafe lanes[lane].count += chain.count
        unsafe lanes[lane].bytes += chain.bytes
        count += chain.count
    }

    // MARK: Out

    /// Moves a lane's oldest `removed` slots to the end of a chain.
    @inlinable @inline(__always)
    mutating func detach(_ removed: Int, from lane: Int, onto chain: inout QueueChain) {
        let there = count(lane: lane)
        precondition(removed > 0 && removed <= there, "what is taken is there")
        let first = unsafe lanes[lane].first
        var last = first
        var bytes = unsafe places.notes[first].bytes
        if removed == there {
            last = unsafe lanes[lane].last
            bytes = unsafe lanes[lane].bytes
            unsafe lanes[lane] = Lane()
            occupied &= ~(1 << UInt64(lane))
        } else {
            for _ in 1..<removed {
                last = unsafe places.notes[last].next
                bytes += unsafe places.notes[last].bytes
            }
            unsafe lanes[lane].first = places.notes[last].next
            unsafe lanes[lane].count -= removed
            unsafe lanes[lane].bytes -= bytes
        }
        if chain.last >= 0 {
            unsafe places.notes[chain.last].next = first
        } else {
            chain.first = first
        }
        chain.last = last
        chain.count += removed
        chain.bytes += bytes
        count -= removed
    }

    /// Frees an emptied chain's slots. They keep their order, so contiguous runs are preserved.
    @inlinable
    mutating func giveBack(_ chain: QueueChain) {
        if chain.count == 0 { return }
        unsafe places.notes[chain.last].next = free
        free = chain.first
        used -= chain.count
    }

    /// The number of elements to evict to free both `messages` and `bytes`, oldest first from the last lane
    /// up to `lane`. Returns nil if those lanes hold too little, or more than `most` would be evicted.
    ///
    /// Complexity: O(lanes + most). A lane that is evicted entirely is not traversed.
    @inlinable
    func shedCount(downTo lane: Int, messages: Int, bytes: Int, atMost most: Int) -> Int? {
        precondition(lane >= 0 && lane < laneCount, "the queue has no such lane")
        var count = 0
        var freed = 0
        var victim = laneCount - 1
        while victim >= lane && (count < messages || freed < bytes) {
            let there = unsafe lanes[victim]
            if count + there.count < messages || freed + there.bytes < bytes {
                count += there.count
                freed += there.bytes
            } else {
                var slot = there.first
                while count <= most && (count < messages || freed < bytes) {
                    count += 1
                    freed += unsafe places.notes[slot].bytes
                    slot = unsafe places.notes[slot].next
                }
            }
            if count > most { return nil }
            victim -= 1
        }
        return count >= messages && freed >= bytes ? count : nil
    }
}

// This value owns its slots exclusively, so it is sendable if its elements are.
extension QueueSlots: @unchecked Sendable where Element: Sendable & ~Copyable {}
