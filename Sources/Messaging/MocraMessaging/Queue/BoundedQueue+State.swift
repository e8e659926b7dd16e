// The state under a bounded queue's lock: the machine and its waiters. Events never resume a task. They
// return the waiters to resume after unlocking.

extension BoundedQueue where Element: ~Copyable {
    /// Invariants between events, restored by `settle`:
    /// - Senders wait only while the queue is open and the next sender's element does not fit.
    /// - Receivers wait only while no element is ready, and the queue is open or a batch is being moved in.
    /// - No observer waits for a pressure state that already holds.
    ///
    /// So no wake-up is lost, and only a shedding send overtakes a waiter.
    @usableFromInline
    struct State: ~Copyable, Sendable {
        @usableFromInline var machine: QueueMachine<Element>
        @usableFromInline var senders: QueueSenders<Element>
        @usableFromInline var receivers = QueueWaiterList<Element>()
        /// Tasks waiting for a pressure change, or for a closed queue to drain.
        @usableFromInline var observers = QueueWaiterList<Element>()
        /// A free list of waiter objects, linked by `next`.
        @usableFromInline var spare: QueueWaiter<Element>?
        @usableFromInline var spareCount = 0
        @usableFromInline var failure: (any Error)?

        @inlinable
        init(_ limits: QueueLimits) {
            machine = QueueMachine(limits)
            senders = QueueSenders(lanes: limits.lanes, stride: limits.laneStride)
        }

        // MARK: Moves (call `settle` after each)

        /// Moves the element out of `slot`, unless the queue refuses it or other senders are waiting.
        @inlinable
        mutating func push(_ slot: inout Element?, bytes: Int, lane: Int) -> QueueRefusal? {
            if senders.isEmpty { return machine.add(&slot, bytes: bytes, lane: lane) }
            return machine.refusal(bytes: bytes) ?? .full
        }

        /// Reserves slots for the first elements of `ring`, unless other senders are waiting.
        @inlinable
        mutating func reserve(
            for ring: borrowing RingBuffer<Element>, size: (@Sendable (borrowing Element) -> Int)?,
            _ sent: inout QueueSent
        ) -> QueueChain {
            if senders.isEmpty { return machine.reserve(for: ring, size: size, &sent) }
            sent.refusal = ring.isEmpty ? nil : machine.isClosed ? .closed : .full
            return QueueChain()
        }

        // MARK: Waits

        /// Prepares a waiter. Start the wait with `wait`, and call `recycle` when it ends.
        @inlinable
        mutating func begin(_ kind: QueueWaiter<Element>.Kind) -> QueueWait<Element> {
            let waiter: QueueWaiter<Element>
            if let spare {
                waiter = spare
                self.spare = waiter.next
                waiter.next = nil
                spareCount -= 1
            } else {
                waiter = QueueWaiter()
            }
            waiter.kind = kind
            waiter.phase = .starting
            return QueueWait(waiter)
        }

        /// Prepares a sender's waiter, moving the element out of `slot`.
        @inlinable
        mutating func begin(sending slot: inout Element?, bytes: Int, lane: Int) -> QueueWait<Element> {
            let wait = begin(.sender)
            wait.waiter.element = slot.take()
            wait.waiter.bytes = bytes
            wait.waiter.lane = lane
            return wait
        }

        /// Returns a finished waiter to the free list. Its element or batch must already have been taken.
        @inlinable
        mutating func recycle(_ waiter: QueueWaiter<Element>) {
            waiter.ticket += 1
            // The free list never exceeds the peak number of waiters, and more than 64 are not worth keeping.
            guard spareCount < 64 else { return }
            waiter.next = spare
            spare = waiter
            spareCount += 1
        }

        // MARK: Events

        /// Enqueues the waiter. `settle` ends the wait at once if its condition became true in the meantime.
        @inlinable
        mutating func wait(
            _ wait: QueueWait<Element>, _ continuation: UnsafeContinuation<Void, Never>
        ) -> QueueWaiterList<Element> {
            let waiter = wait.waiter
            unsafe waiter.prepare(continuation)
            if waiter.phase == .cancelled { return QueueWaiterList(waiter) }
            waiter.phase = .waiting
            switch waiter.kind {
            case .sender:
                machine.statistics.sendWaitCount += 1
                senders.append(waiter)
            case .receiver:
                machine.statistics.receiveWaitCount += 1
                receivers.append(waiter)
            case .pressure, .finish:
                observers.append(waiter)
            }
            return settle(observersChanged: true)
        }

        /// Handles task cancellation. It is recorded if the wait has not started, and ignored if the wait has
        /// ended, so a served waiter keeps its elements.
        @inlinable
        mutating func cancel(_ wait: QueueWait<Element>) -> QueueWaiterList<Element> {
            let waiter = wait.waiter
            guard waiter.ticket == wait.ticket else { return QueueWaiterList() }
            switch waiter.phase {
            case .starting:
                waiter.phase = .cancelled
                return QueueWaiterList()
            case .waiting:
                switch waiter.kind {
                case .sender: senders.remove(waiter)
                case .receiver: receivers.remove(waiter)
                case .pressure, .finish: observers.remove(waiter)
                }
                waiter.phase = .cancelled
                // A large waiting element may have blocked smaller ones that fit.
                var woken = settle()
                woken.append(waiter)
                return woken
            case .served, .closed, .cancelled:
                return QueueWaiterList()
            }
        }

        @inlinable
        mutating func close() -> QueueWaiterList<Element> {
            machine.close()
            return settle(observersChanged: true)
        }

        /// Restores the invariants after an event, and returns the waiters to resume.
        @inlinable
        mutating func settle(observersChanged: Bool = false) -> QueueWaiterList<Element> {
            var woken = QueueWaiterList<Element>()
            while true {
                if machine.readyCount > 0, !receivers.isEmpty {
                    serve(&woken)
                } else if machine.isClosed {
                    guard endOneClosed(&woken) else { break }
                } else if senders.isEmpty || !admit(&woken) {
                    break
                }
            }
            let isChanged = machine.updatePressure()
            if !observers.isEmpty, isChanged || observersChanged || machine.isClosed { observe(&woken) }
            return woken
        }

        // MARK: Helpers

        /// Gives the first waiting receiver as many elements as it can take, with one wake-up.
        @inlinable
        mutating func serve(_ woken: inout QueueWaiterList<Element>) {
            guard let waiter = receivers.popFirst() else { return }
            if var batch = waiter.batch.take() {
                _ = machine.take(into: &batch)
                waiter.batch = consume batch
            } else {
                waiter.element = machine.take()
            }
            end(waiter, .served, &woken)
        }

        /// Admits the next waiting sender's element, if it fits.
        @inlinable
        mutating func admit(_ woken: inout QueueWaiterList<Element>) -> Bool {
            guard let waiter = senders.next,
                machine.add(&waiter.element, bytes: waiter.bytes, lane: waiter.lane) == nil
            else { return false }
            senders.removeNext(waiter)
            end(waiter, .served, &woken)
            return true
        }

        /// Ends one wait on a closed queue. Receivers keep waiting while a reserved batch is uncommitted.
        @inlinable
        mutating func endOneClosed(_ woken: inout QueueWaiterList<Element>) -> Bool {
            if let waiter = senders.next {
                senders.removeNext(waiter)
                end(waiter, .closed, &woken)
            } else if machine.reserved == 0, let waiter = receivers.popFirst() {
                end(waiter, .closed, &woken)
            } else {
                return false
            }
            return true
        }

        @inlinable
        mutating func observe(_ woken: inout QueueWaiterList<Element>) {
            var left = QueueWaiterList<Element>()
            while let waiter = observers.popFirst() {
                switch waiter.kind {
                case .pressure(let wanted) where wanted == machine.isPressured: end(waiter, .served, &woken)
                case .pressure where machine.isClosed: end(waiter, .closed, &woken)
                case .finish where machine.isClosed && machine.count == 0: end(waiter, .served, &woken)
                case .sender, .receiver, .pressure, .finish: left.append(waiter)
                }
            }
            observers = left
        }

        @inlinable
        func end(
            _ waiter: QueueWaiter<Element>, _ phase: QueueWaiter<Element>.Phase,
            _ woken: inout QueueWaiterList<Element>
        ) {
            waiter.phase = phase
            woken.append(waiter)
        }
    }
}
