// Tests waiting for bytes, lanes, pressure and the last element of a bounded queue. The tests detect a
// waiting task by the queue's counters, never by elapsed time.

import MocraMessaging
import TestSupport
import Testing

/// A queue in which an element's value is its size in bytes.
private func sized(_ messagesMax: Int, bytes: Int, lanes: Int = 1, stride: Int = 8) -> BoundedQueue<Int> {
    BoundedQueue(
        QueueLimits(messagesMax: messagesMax, bytesMax: bytes, lanes: lanes, laneStride: stride),
        size: { $0 })
}

@Suite("Waiting at a bounded queue", .timeLimit(.minutes(10)))
struct QueueWaitTests {
    // MARK: Bytes

    @Test("a sender waits until the queue has enough free bytes")
    func bytesHoldASender() async throws {
        let queue = sized(10, bytes: 100)
        try await queue.send(70)
        let waiting = Task { try await queue.send(40) }
        #expect(try await queue.hasWaits(senders: 1))
        #expect(queue.count == 1 && queue.bytes == 70)
        #expect(await queue.receive() == 70)
        try await waiting.value
        #expect(queue.bytes == 40)
    }

    /// Small elements would fit, but must not overtake the large one that is waiting.
    @Test("small elements do not overtake a large one that waits for space in a queue")
    func aLargeElementIsNotStarvedBySmallOnes() async throws {
        let queue = sized(100, bytes: 100)
        for _ in 0..<10 { try await queue.send(10) }
        let large = Task { try await queue.send(90) }
        #expect(try await queue.hasWaits(senders: 1))
        let small = Task { try await queue.send(1) }
        #expect(try await queue.hasWaits(senders: 2))
        for taken in 1...8 {
            #expect(await queue.receive() == 10)
            #expect(left(queue.trySend(2)) == 2, "there is room for it, but others wait")
            #expect(queue.bytes == 100 - 10 * taken)
        }
        #expect(await queue.receive() == 10)
        try await large.value
        #expect(await queue.receive() == 10)
        try await small.value
        #expect(await queue.receiveBatch(max: 9) == [90, 1])
    }

    @Test("cancelling a large send that waits for queue space admits the smaller one behind it")
    func aCancelledLargeElementLetsTheOthersGo() async throws {
        let queue = sized(100, bytes: 100)
        try await queue.send(50)
        let large = Task { await reason(queue.offer(90)) }
        #expect(try await queue.hasWaits(senders: 1))
        let small = Task { await reason(queue.offer(20)) }
        #expect(try await queue.hasWaits(senders: 2))
        large.cancel()
        #expect(await large.value == .cancelled)
        #expect(await small.value == nil, "nothing was received meanwhile")
        #expect(queue.bytes == 70)
    }

    @Test("sending an element larger than a queue's byte limit fails without waiting")
    func whatNeverFitsIsRefusedWithoutAWait() async throws {
        let queue = sized(10, bytes: 100)
        await #expect(throws: QueueRefusal.tooLarge) { try await queue.send(101) }
        try await queue.send(100)
        #expect(await reason(queue.offer(101)) == .tooLarge)
        let waiting = Task { try await queue.send(1) }
        #expect(try await queue.hasWaits(senders: 1))
        #expect(await reason(queue.offer(101)) == .tooLarge)
        #expect(queue.statistics.sendWaitCount == 1)
        #expect(await queue.receive() == 100)
        try await waiting.value
        var batch = [2, 101, 3]
        await #expect(throws: QueueRefusal.tooLarge) { try await queue.send(contentsOf: &batch) }
        #expect(batch == [101, 3])
        #expect(queue.tryReceiveBatch(max: 9) == [1, 2])
    }

    // MARK: Lanes

    @Test("a queue serves high-priority elements and high-priority waiting senders first")
    func aHigherLaneIsTakenAndAdmittedFirst() async throws {
        let queue = BoundedQueue<Int>(QueueLimits(messagesMax: 2, lanes: 2, laneStride: 100))
        try await queue.send(10, lane: 1)
        try await queue.send(11, lane: 1)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, (number, lane)) in [(12, 1), (13, 1), (0, 0), (1, 0)].enumerated() {
                group.addTask { try await queue.send(number, lane: lane) }
                #expect(try await queue.hasWaits(senders: index + 1))
            }
            var taken: [Int] = []
            for _ in 0..<6 { taken.append(try #require(await queue.receive())) }
            #expect(taken == [10, 0, 1, 11, 12, 13])
            try await group.waitForAll()
        }
    }

    /// Lane 0 always has waiting senders. The sender in lane 1 is still admitted within one stride.
    @Test("a low-priority sender waiting on a full queue is not starved by high-priority senders")
    func aWaitingSenderOfALowLaneGetsItsTurn() async throws {
        let queue = BoundedQueue<Int>(QueueLimits(messagesMax: 1, lanes: 2, laneStride: 4))
        try await queue.send(0)
        let low = Task { try await queue.send(99, lane: 1) }
        #expect(try await queue.hasWaits(senders: 1))
        try await withThrowingTaskGroup(of: Void.self) { group in
            for number in 0..<20 {
                group.addTask { try await queue.send(0) }
                #expect(try await queue.hasWaits(senders: number + 2))
            }
            var taken: [Int] = []
            for _ in 0..<22 { taken.append(try #require(await queue.receive())) }
            let at = try #require(taken.firstIndex(of: 99))
            #expect(at <= 4 + 1, "one of four after the one that was there: \(taken)")
            try await group.waitForAll()
        }
        try await low.value
    }

    // MARK: Overflow

    @Test("a full queue rejects a new element, drops an old one or waits, by its overflow policy")
    func theThreePolicies() async throws {
        let queue = BoundedQueue<Int>(QueueLimits(messagesMax: 2, lanes: 2))
        var shed = RingBuffer<Int>(capacity: 4)
        #expect(await reason(queue.offer(1, lane: 1, overflow: .reject, shed: &shed)) == nil)
        #expect(await reason(queue.offer(2, lane: 1, overflow: .shed, shed: &shed)) == nil)
        #expect(await reason(queue.offer(3, overflow: .reject, shed: &shed)) == .full)
        #expect(shed.count == 0)
        #expect(await reason(queue.offer(4, overflow: .shed, shed: &shed)) == nil)
        #expect(shed.popFirst() == 1 && shed.isEmpty, "what was shed is the sender's")
        let waiting = Task {
            var none = RingBuffer<Int>(capacity: 0)
            return await reason(queue.offer(5, overflow: .wait, shed: &none))
        }
        #expect(try await queue.hasWaits(senders: 1))
        #expect(queue.tryReceiveBatch(max: 1) == [4])
        #expect(await waiting.value == nil)
        #expect(queue.tryReceiveBatch(max: 9) == [5, 2])
        let statistics = queue.statistics
        #expect(statistics.sentCount == 4 && statistics.shedCount == 1 && statistics.refusedCount == 1)
        #expect(QueueOverflow.allCases.map(\.rawValue) == ["queue", "reject", "shed"])
    }

    @Test("a send with the drop-oldest policy wakes a receiver that waits on the empty queue")
    func sheddingFeedsAReceiverThatWaits() async throws {
        let queue = BoundedQueue<Int>(capacity: 1)
        let receiver = Task { await queue.receive() }
        #expect(try await queue.hasWaits(receivers: 1))
        var shed = RingBuffer<Int>(capacity: 1)
        #expect(reason(queue.trySend(1, shedding: &shed)) == nil)
        #expect(await receiver.value == 1)
        #expect(shed.isEmpty && queue.count == 0)
    }

    // MARK: Pressure

    @Test("tasks that wait for a queue's backpressure to start or end wake at its watermarks")
    func pressureIsSeenByThoseWhoWait() async throws {
        let queue = BoundedQueue<Int>(
            QueueLimits(messagesMax: 8, highWatermark: 0.75, lowWatermark: 0.25))
        #expect(await queue.untilRelieved(), "it is not pressured yet")
        let seen = Counter()
        let pressed = Task {
            let result = await queue.untilPressured()
            seen.add()
            return result
        }
        for number in 0..<5 { try await queue.send(number) }
        #expect(!queue.isPressured && seen.count == 0)
        try await queue.send(5)
        #expect(await pressed.value)
        #expect(queue.isPressured && seen.count == 1)
        #expect(await queue.untilPressured(), "it is now")
        let relieved = Task {
            let result = await queue.untilRelieved()
            return (result, queue.count)
        }
        for _ in 0..<3 { #expect(await queue.receive() != nil) }
        #expect(queue.isPressured)
        #expect(await queue.receive() != nil)
        let (isRelieved, count) = await relieved.value
        #expect(isRelieved && count <= 2)
        #expect(queue.statistics.pressuredCount == 1)
    }

    /// Emptying the queue does not relieve it, because the waiting senders refill it at once.
    @Test("a queue keeps signalling backpressure while waiting senders refill it")
    func sendersThatWaitKeepUpThePressure() async throws {
        let queue = BoundedQueue<Int>(QueueLimits(messagesMax: 2, highWatermark: 1, lowWatermark: 0))
        try await queue.send(0)
        try await queue.send(1)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for number in 2..<6 {
                group.addTask { try await queue.send(number) }
                #expect(try await queue.hasWaits(senders: number - 1))
            }
            #expect(queue.tryReceiveBatch(max: 2) == [0, 1])
            #expect(queue.isPressured && queue.statistics.pressuredCount == 1)
            #expect(queue.tryReceiveBatch(max: 9).count == 2)
            #expect(queue.tryReceiveBatch(max: 9).count == 2)
            #expect(!queue.isPressured && queue.statistics.pressuredCount == 1)
            try await group.waitForAll()
        }
    }

    @Test("a wait for a queue's backpressure to change returns false on cancellation or close")
    func whoWatchesLearnsOfTheEnd() async throws {
        let queue = BoundedQueue<Int>(capacity: 4)
        let pressed = Task { await queue.untilPressured() }
        let cancelled = Task { await queue.untilPressured() }
        cancelled.cancel()
        #expect(await !cancelled.value)
        queue.close()
        #expect(await !pressed.value)
        #expect(await !queue.untilPressured())
        #expect(await queue.untilRelieved())
        let full = BoundedQueue<Int>(capacity: 1)
        try await full.send(1)
        let relieved = Task { await full.untilRelieved() }
        full.close()
        #expect(await !relieved.value, "a closed queue is not for those who wait to send")
    }

    // MARK: Batches

    @Test("a batch of noncopyable elements larger than the queue arrives in order")
    func aRingIsSentWithAllItsElements() async throws {
        let ended = Counter()
        let queue = BoundedQueue<Parcel>(capacity: 3)
        let sender = Task {
            var ring = RingBuffer<Parcel>(capacity: 50)
            for number in 0..<50 { #expect(numberOf(ring.pushLast(Parcel(number, ended))) == nil) }
            do throws(QueueRefusal) { try await queue.send(from: &ring) } catch { Issue.record(error) }
            queue.close()
            return ring.count
        }
        var ring = RingBuffer<Parcel>(capacity: 7)
        var numbers: [Int] = []
        while await queue.receiveBatch(into: &ring) > 0 {
            while let parcel = ring.popFirst() { numbers.append(parcel.number) }
        }
        #expect(numbers == Array(0..<50))
        #expect(await sender.value == 0 && ended.count == 50)
    }

    @Test(
        "a batch send interrupted by cancellation or a closed queue keeps its unsent elements in order",
        arguments: [QueueRefusal.cancelled, .closed])
    func whatIsLeftOfARingStaysInOrder(_ end: QueueRefusal) async throws {
        let ended = Counter()
        let queue = BoundedQueue<Parcel>(capacity: 2)
        let sender = Task { () -> [Int] in
            var ring = RingBuffer<Parcel>(capacity: 5)
            for number in 0..<5 { #expect(numberOf(ring.pushLast(Parcel(number, ended))) == nil) }
            await #expect(throws: end) { try await queue.send(from: &ring) }
            var numbers: [Int] = []
            while let parcel = ring.popFirst() { numbers.append(parcel.number) }
            return numbers
        }
        #expect(try await queue.hasWaits(senders: 1))
        if end == .closed { queue.close() } else { sender.cancel() }
        #expect(await sender.value == [2, 3, 4])
        #expect(queue.count == 2 && queue.statistics.refusedCount == 3)
        var attempt = RingBuffer<Parcel>(capacity: 1)
        #expect(numberOf(attempt.pushLast(Parcel(5, ended))) == nil)
        let sent = queue.trySend(from: &attempt)
        #expect(sent == QueueSent(count: 0, refusal: end == .closed ? .closed : .full))
        #expect(numberOf(attempt.popFirst()) == 5)
    }

    @Test("a cancelled batch receive from a queue leaves the receiver's buffer unchanged")
    func aCancelledReceiverKeepsItsRing() async throws {
        let queue = BoundedQueue<Int>(capacity: 4)
        let receiver = Task { () -> [Int] in
            var ring = RingBuffer<Int>(capacity: 4)
            #expect(ring.pushLast(7) == nil)
            #expect(await queue.receiveBatch(into: &ring) == 0)
            #expect(ring.capacity == 4)
            return [ring.popFirst(), ring.popFirst()].compactMap { $0 }
        }
        #expect(try await queue.hasWaits(receivers: 1))
        receiver.cancel()
        #expect(await receiver.value == [7])
    }

    // MARK: Draining and finishing

    @Test func drainingAQueueTakesAllElementsAndAdmitsWaitingSenders() async throws {
        let queue = BoundedQueue<Int>(QueueLimits(messagesMax: 3, lanes: 2))
        #expect(queue.trySend(contentsOf: [1, 2], lane: 1).count == 2)
        try await queue.send(0)
        let waiting = Task { try await queue.send(3, lane: 1) }
        #expect(try await queue.hasWaits(senders: 1))
        var all = queue.drain()
        #expect([all.popFirst(), all.popFirst(), all.popFirst(), all.popFirst()] == [0, 1, 2, nil])
        try await waiting.value
        #expect(queue.count == 1 && queue.statistics.receivedCount == 3)
        queue.close()
        var rest = queue.drain()
        #expect(rest.popFirst() == 3 && rest.isEmpty && queue.count == 0)
        #expect(queue.drain().count == 0)
    }

    @Test("a queue's finish() closes it and waits until its last element is received")
    func finishingAQueueWaitsUntilItsLastElementIsReceived() async throws {
        let queue = BoundedQueue<Int>(capacity: 4)
        #expect(queue.trySend(contentsOf: 0..<3).count == 3)
        let isOver = Counter()
        let finished = Task {
            let result = await queue.finish()
            isOver.add()
            return (result, queue.count)
        }
        #expect(try await eventually { queue.isClosed })
        #expect(left(queue.trySend(9)) == 9)
        for number in 0..<3 {
            #expect(isOver.count == 0)
            #expect(await queue.receive() == number)
        }
        let (result, count) = await finished.value
        #expect(result && count == 0)
        #expect(await queue.finish(), "it is empty already")
    }

    @Test("cancelling a queue's finish() leaves the queue closed, with its elements intact")
    func aCancelledFinishLeavesTheQueueClosed() async throws {
        let queue = BoundedQueue<Int>(capacity: 4)
        try await queue.send(1)
        let finished = Task { await queue.finish() }
        #expect(try await eventually { queue.isClosed })
        finished.cancel()
        #expect(await !finished.value)
        #expect(await queue.receive() == 1)
    }
}
