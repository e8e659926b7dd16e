// Batch operations, which share locking and wake-ups among many elements. The queue's rules are in
// QueueMachine.swift and BoundedQueue+State.swift.

public import Synchronization

extension BoundedQueue where Element: ~Copyable {
    // MARK: Sending

    /// Moves as many elements as fit from the front of `ring` into the queue. The rest stay in `ring`.
    @inlinable
    public func trySend(from ring: inout RingBuffer<Element>, lane: Int = 0) -> QueueSent {
        let sent = push(from: &ring, lane: lane)
        if sent.refusal != nil { noteRefused(ring.count) }
        return sent
    }

    /// Moves all elements of `ring` into the queue in order, waiting for space as needed. Other senders'
    /// elements may be interleaved.
    ///
    /// Errors: any `QueueRefusal` but `full`. `ring` then holds the unsent elements, the refused one first.
    @inlinable
    public func send(from ring: inout RingBuffer<Element>, lane: Int = 0) async throws(QueueRefusal) {
        while true {
            let sent = push(from: &ring, lane: lane)
            guard let refusal = sent.refusal else { return }
            guard refusal == .full, let element = ring.popFirst() else {
                noteRefused(ring.count)
                throw refusal
            }
            let bytes = size?(element) ?? 0
            var slot: Element? = consume element
            let late = await deliver(&slot, bytes: bytes, lane: lane)
            guard let late, let element = slot.take() else { continue }
            let tooMany = ring.pushFirst(element)
            precondition(tooMany == nil, "there was room for it a moment ago")
            noteRefused(ring.count - 1)
            throw late
        }
    }

    @inlinable
    func push(from ring: inout RingBuffer<Element>, lane: Int) -> QueueSent {
        var sent = QueueSent(count: 0, refusal: nil)
        guard let places else {
            let woken = state.withLock { state in
                let chain = state.reserve(for: ring, size: size, &sent)
                state.machine.slots.places.fill(chain, from: &ring)
                state.machine.commit(chain, lane: lane)
                return state.settle()
            }
            woken.resumeAll()
            return sent
        }
        let chain = state.withLock { $0.reserve(for: ring, size: size, &sent) }
        // Moves outside the lock, because across cores each element costs more than the lock itself.
        places.fill(chain, from: &ring)
        if chain.count == 0 { return sent }
        let woken = state.withLock { state in
            state.machine.commit(chain, lane: lane)
            return state.settle()
        }
        woken.resumeAll()
        return sent
    }

    @inlinable
    func noteRefused(_ count: Int) {
        state.withLock { $0.machine.statistics.refusedCount += count }
    }

    // MARK: Receiving

    /// Moves elements into `ring` until it is full or the queue is empty. Returns the number moved.
    @inlinable
    public func tryReceiveBatch(into ring: inout RingBuffer<Element>) -> Int {
        let chain = state.withLock { detach(from: &$0, for: &ring) }
        move(chain, into: &ring)
        return chain.count
    }

    /// Detaches as many elements as `ring` can hold. If the slots can grow, it also moves them at once.
    @inlinable
    func detach(from state: inout State, for ring: inout RingBuffer<Element>) -> QueueChain {
        let chain = state.machine.detach(atMost: ring.capacity - ring.count)
        if places == nil { state.machine.slots.places.empty(chain, into: &ring) }
        return chain
    }

    /// Empties a detached chain outside the lock, then offers its slots to waiting senders.
    @inlinable
    func move(_ chain: QueueChain, into ring: inout RingBuffer<Element>) {
        if chain.count == 0 { return }
        places?.empty(chain, into: &ring)
        let woken = state.withLock { state in
            state.machine.giveBack(chain)
            return state.settle()
        }
        woken.resumeAll()
    }

    /// Moves elements into `ring` until it is full or the queue is empty, waiting for at least one.
    ///
    /// Returns the number moved. It is 0 only if the queue is closed and drained, the task is cancelled, or
    /// `ring` is full.
    @inlinable
    public func receiveBatch(into ring: inout RingBuffer<Element>) async -> Int {
        let before = ring.count
        if ring.isFull || Task.isCancelled { return 0 }
        var wait: QueueWait<Element>?
        let chain = state.withLock { state in
            let chain = detach(from: &state, for: &ring)
            if chain.count == 0 {
                wait = state.begin(.receiver)
                // The waiter borrows the ring, so that each element moves once, with no intermediate buffer.
                wait?.waiter.batch = ring.lend()
            }
            return chain
        }
        guard let wait else {
            move(chain, into: &ring)
            return chain.count
        }
        await suspend(wait)
        state.withLock { state in
            if let lent = wait.waiter.batch.take() { ring = lent }
            state.recycle(wait.waiter)
        }
        return ring.count - before
    }

    /// Removes all elements in delivery order, which frees space for waiting senders.
    ///
    /// Allocates a ring sized for the elements.
    @inlinable
    public func drain() -> RingBuffer<Element> {
        var room = state.withLock { $0.machine.readyCount }
        while true {
            var ring = RingBuffer<Element>(capacity: room)
            var left = 0
            let woken = state.withLock { state in
                left = state.machine.readyCount
                // The ring was allocated outside the lock. Start again if more elements have arrived since.
                if left > ring.capacity { return QueueWaiterList<Element>() }
                _ = state.machine.take(into: &ring)
                return state.settle()
            }
            woken.resumeAll()
            if left <= ring.capacity { return ring }
            room = left
        }
    }
}

extension BoundedQueue {
    /// Takes up to `max` elements, waiting while the queue is empty and open.
    ///
    /// Empty only when the queue is closed and drained, when the task is cancelled, or when `max` is below 1.
    @inlinable
    public func receiveBatch(max: Int) async -> [Element] {
        guard max > 0, !Task.isCancelled else { return [] }
        let batch = tryReceiveBatch(max: max)
        if !batch.isEmpty { return batch }
        var ring = RingBuffer<Element>(
            capacity: Swift.min(max, limits.messagesMax, places == nil ? 1_024 : max))
        _ = await receiveBatch(into: &ring)
        var elements: [Element] = []
        elements.reserveCapacity(ring.count)
        while let element = ring.popFirst() { elements.append(element) }
        return elements
    }

    /// Takes up to `max` elements; none when there are none now.
    @inlinable
    public func tryReceiveBatch(max: Int) -> [Element] {
        var elements: [Element] = []
        let woken = state.withLock { state in
            elements.reserveCapacity(Swift.min(max, state.machine.readyCount))
            while elements.count < max, let element = state.machine.take() { elements.append(element) }
            return state.settle()
        }
        woken.resumeAll()
        return elements
    }

    /// Sends as many leading elements as fit, and reports how many.
    ///
    /// A receiver that waits for a batch is woken once, with all of them. The collection is iterated under
    /// the queue's lock, so it deadlocks if it accesses the queue.
    @inlinable
    public func trySend(contentsOf elements: some Collection<Element>, lane: Int = 0) -> QueueSent {
        let sent = push(contentsOf: elements, lane: lane)
        if sent.refusal != nil { noteRefused(elements.count - sent.count) }
        return sent
    }

    /// Sends the elements in order, waiting for space as needed. Other senders' elements may be interleaved.
    ///
    /// Errors: any `QueueRefusal` but `full`. `elements` then holds the unsent ones; on success it is empty.
    @inlinable
    public func send(contentsOf elements: inout [Element], lane: Int = 0) async throws(QueueRefusal) {
        var done = 0
        defer { elements.removeFirst(done) }
        while true {
            let sent = push(contentsOf: elements[done...], lane: lane)
            done += sent.count
            guard let refusal = sent.refusal else { return }
            guard refusal == .full else {
                noteRefused(elements.count - done)
                throw refusal
            }
            let bytes = size?(elements[done]) ?? 0
            var slot: Element? = elements[done]
            if let late = await deliver(&slot, bytes: bytes, lane: lane) {
                noteRefused(elements.count - done - 1)
                throw late
            }
            done += 1
        }
    }

    @inlinable
    func push(contentsOf elements: some Collection<Element>, lane: Int) -> QueueSent {
        var sent = QueueSent(count: 0, refusal: nil)
        let woken = state.withLock { state in
            for element in elements {
                var slot: Element? = element
                sent.refusal = state.push(&slot, bytes: size?(element) ?? 0, lane: lane)
                if sent.refusal != nil { break }
                sent.count += 1
            }
            return state.settle()
        }
        woken.resumeAll()
        return sent
    }
}
