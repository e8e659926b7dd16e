// Tests bounds, lanes, shedding, pressure and closing on `LocalQueue`, which has no lock. QueueModelTests
// checks the same rules with random operations.

import MocraMessaging
import TestSupport
import Testing

/// A queue in which an element's value is its size in bytes.
private func sized(_ limits: QueueLimits) -> LocalQueue<Int> {
    LocalQueue(limits, size: { $0 })
}

extension LocalQueue where Element == Int {
    /// Receives until the queue is empty.
    fileprivate mutating func takeAll() -> [Int] {
        var all: [Int] = []
        while let next = tryReceive() { all.append(next) }
        return all
    }
}

private func ring(_ numbers: [Int], capacity: Int = 16) -> RingBuffer<Int> {
    var ring = RingBuffer<Int>(capacity: capacity)
    for number in numbers { #expect(ring.pushLast(number) == nil) }
    return ring
}

extension RingBuffer where Element == Int {
    fileprivate mutating func takeAll() -> [Int] {
        var all: [Int] = []
        while let next = popFirst() { all.append(next) }
        return all
    }
}

@Suite("Local queue")
struct LocalQueueTests {
    // MARK: Bounds

    @Test("a queue at its message limit refuses the next element")
    func boundsMessages() {
        var queue = LocalQueue<Int>(capacity: 2)
        #expect(reason(queue.trySend(1)) == nil && reason(queue.trySend(2)) == nil)
        #expect(reason(queue.trySend(3)) == .full)
        #expect(queue.count == 2 && queue.bytes == 0)
        #expect(queue.takeAll() == [1, 2])
        #expect(queue.tryReceive() == nil && queue.isEmpty)
        #expect(queue.statistics.refusedCount == 1 && queue.statistics.depthMessagesMax == 2)
    }

    @Test("a queue refuses an element that would exceed its byte limit")
    func boundsBytes() {
        var queue = sized(QueueLimits(messagesMax: 10, bytesMax: 100))
        #expect(reason(queue.trySend(60)) == nil)
        #expect(reason(queue.trySend(41)) == .full)
        #expect(reason(queue.trySend(40)) == nil)
        #expect(reason(queue.trySend(1)) == .full)
        #expect(reason(queue.trySend(0)) == nil, "nothing weighs nothing")
        #expect(queue.bytes == 100 && queue.statistics.depthBytesMax == 100)
        #expect(queue.tryReceive() == 60 && queue.bytes == 40)
        #expect(reason(queue.trySend(60)) == nil)
        #expect(queue.takeAll() == [40, 0, 60] && queue.bytes == 0)
    }

    /// Accepting the element would exceed the limit, and waiting for capacity would never end.
    @Test("a queue refuses an element larger than its whole byte limit as too large, not as full")
    func whatNeverFitsIsRefusedAtOnce() {
        var queue = sized(QueueLimits(messagesMax: 10, bytesMax: 100))
        #expect(reason(queue.trySend(101)) == .tooLarge)
        #expect(reason(queue.trySend(.max)) == .tooLarge)
        #expect(reason(queue.trySend(100)) == nil)
        #expect(reason(queue.trySend(101)) == .tooLarge, "not full: another try is no use")
        var shed = RingBuffer<Int>(capacity: 4)
        #expect(reason(queue.trySend(101, shedding: &shed)) == .tooLarge)
        #expect(shed.isEmpty && queue.takeAll() == [100])
    }

    @Test("an element of Int.max bytes does not overflow the queue's byte count")
    func sizesAtTheEndOfNumbersDoNotOverflow() {
        var queue = sized(QueueLimits(messagesMax: 4))
        #expect(reason(queue.trySend(.max)) == nil)
        #expect(reason(queue.trySend(1)) == .full)
        #expect(reason(queue.trySend(.max)) == .full)
        var shed = RingBuffer<Int>(capacity: 4)
        #expect(reason(queue.trySend(.max, shedding: &shed)) == nil)
        #expect(queue.bytes == .max && shed.takeAll() == [.max])
    }

    // MARK: Lanes

    @Test("a queue delivers elements by priority, and in FIFO order within a priority")
    func aLaneKeepsItsOrderAndTheFirstGoesFirst() {
        var queue = LocalQueue<Int>(QueueLimits(messagesMax: 9, lanes: 3, laneStride: 100))
        for number in 0..<9 { #expect(reason(queue.trySend(number, lane: 2 - number % 3)) == nil) }
        #expect(queue.takeAll() == [2, 5, 8, 1, 4, 7, 0, 3, 6])
    }

    /// Every lane always has elements, so each must get its reserved turns.
    @Test(
        "a busy priority queue gives every priority level its reserved turns",
        arguments: [(2, 2), (2, 8), (3, 4), (5, 2), (64, 3)])
    func aBusyQueueStarvesNoPriorityLane(lanes: Int, stride: Int) {
        var queue = LocalQueue<Int>(QueueLimits(messagesMax: lanes * 2, lanes: lanes, laneStride: stride))
        for lane in 0..<lanes {
            for _ in 0..<2 { #expect(reason(queue.trySend(lane, lane: lane)) == nil) }
        }
        let window = stride * (lanes - 1)
        var served: [Int] = []
        for _ in 0..<(window * 5) {
            guard let lane = queue.tryReceive() else { break }
            served.append(lane)
            #expect(reason(queue.trySend(lane, lane: lane)) == nil)
        }
        #expect(served.count == window * 5)
        for start in 0...(served.count - window) {
            let part = Set(served[start..<(start + window)])
            #expect(part.count == lanes, "at \(start) only \(part)")
        }
        for start in 0...(served.count - stride) {
            let first = served[start..<(start + stride)].count { $0 == 0 }
            #expect(first >= stride - 1, "at \(start)")
        }
    }

    /// The bound holds wherever the queue is in its cycle of turns.
    @Test(
        "a low-priority element added to a busy queue is received within a bounded number of turns",
        arguments: 0..<20)
    func aLateOneIsServedWithinTheWindow(_ before: Int) {
        var queue = LocalQueue<Int>(QueueLimits(messagesMax: 50, lanes: 3, laneStride: 5))
        for number in 0..<40 { #expect(reason(queue.trySend(number)) == nil) }
        for _ in 0..<before { #expect(queue.tryReceive() != nil) }
        #expect(reason(queue.trySend(99, lane: 2)) == nil)
        var waited = 1
        while let next = queue.tryReceive(), next != 99 { waited += 1 }
        #expect(waited <= 10)
    }

    // MARK: Shedding

    @Test("a full queue with the drop policy drops its oldest element of the lowest priority")
    func aFullQueueShedsTheOldestElementOfTheLowestPriority() {
        var queue = LocalQueue<Int>(QueueLimits(messagesMax: 4, lanes: 3))
        for (number, lane) in [(1, 0), (2, 2), (3, 1), (4, 2)] {
            #expect(reason(queue.trySend(number, lane: lane)) == nil)
        }
        var shed = RingBuffer<Int>(capacity: 8)
        for number in 5...7 { #expect(reason(queue.trySend(number, lane: 1, shedding: &shed)) == nil) }
        #expect(reason(queue.trySend(8, lane: 2, shedding: &shed)) == .full, "none above its own lane")
        #expect(shed.takeAll() == [2, 4, 3])
        #expect(queue.statistics.shedCount == 3 && queue.statistics.refusedCount == 1)
        #expect(queue.takeAll() == [1, 5, 6, 7])
    }

    @Test("a full queue drops just enough old elements to fit a new one within its byte limit")
    func shedsAsManyAsTheBytesNeed() {
        var queue = sized(QueueLimits(messagesMax: 10, bytesMax: 100))
        for number in [10, 20, 30, 40] { #expect(reason(queue.trySend(number)) == nil) }
        var shed = RingBuffer<Int>(capacity: 3)
        #expect(reason(queue.trySend(25, shedding: &shed)) == nil)
        #expect(queue.bytes == 95)
        #expect(reason(queue.trySend(96, shedding: &shed)) == .full, "three more have no place")
        #expect(queue.count == 3 && shed.count == 2, "nothing is shed for nothing")
        #expect(shed.takeAll() == [10, 20])
        var all = RingBuffer<Int>(capacity: 3)
        #expect(reason(queue.trySend(100, shedding: &all)) == nil)
        #expect(all.count == 3 && queue.takeAll() == [100])
    }

    /// `mocra-bench overhead` measures how long these refusals take.
    @Test(
        "a full queue drops no old elements if the new one would still be refused",
        arguments: [
            // All of lane 1 would have to be shed, and `shed` is too small.
            (room: 8, lane: 0, halves: 6),
            // Half of lane 1 would have to be shed, and `shed` is too small.
            (room: 8, lane: 1, halves: 1),
            // Shedding all of lane 1 would not free enough bytes.
            (room: 1 << 20, lane: 1, halves: 6),
        ])
    func refusesToShed(room: Int, lane: Int, halves: Int) {
        for length in [64, 200_000] {
            var queue = sized(QueueLimits(messagesMax: length + 2, bytesMax: 3 * length, lanes: 2))
            for _ in 0..<length { _ = queue.trySend(1, lane: 1) }
            _ = queue.trySend(2 * length)
            #expect(queue.bytes == 3 * length)
            var shed = RingBuffer<Int>(capacity: room)
            let why = reason(queue.trySend(halves * length / 2, lane: lane, shedding: &shed))
            #expect(why == .full && shed.isEmpty && queue.count == length + 1)
        }
    }

    @Test("a queue with free capacity accepts an element without dropping others")
    func aQueueWithFreeCapacityShedsNothing() {
        var queue = LocalQueue<Int>(capacity: 1)
        var shed = RingBuffer<Int>(capacity: 0)
        #expect(reason(queue.trySend(1, shedding: &shed)) == nil)
        #expect(reason(queue.trySend(2, shedding: &shed)) == .full)
        queue.close()
        var place = RingBuffer<Int>(capacity: 1)
        #expect(reason(queue.trySend(3, shedding: &place)) == .closed)
        #expect(place.isEmpty && queue.takeAll() == [1])
    }

    // MARK: Pressure

    @Test("a queue signals backpressure from its high watermark until it drains to its low one")
    func pressureHasHysteresis() {
        let changes = PlainLock<[Bool]>([])
        let limits = QueueLimits(messagesMax: 8, highWatermark: 0.75, lowWatermark: 0.25)
        var queue = LocalQueue<Int>(limits, pressureChanged: { now in changes.withLock { $0.append(now) } })
        for number in 0..<5 { #expect(reason(queue.trySend(number)) == nil) }
        #expect(queue.isPressured == false)
        #expect(reason(queue.trySend(5)) == nil)
        #expect(queue.isPressured == true, "six of eight")
        // Pressure stays on while the level moves between the watermarks.
        for _ in 0..<3 {
            for _ in 0..<3 { #expect(queue.tryReceive() != nil && queue.isPressured) }
            for _ in 0..<3 { #expect(reason(queue.trySend(0)) == nil && queue.isPressured) }
        }
        for _ in 0..<4 { #expect(queue.isPressured && queue.tryReceive() != nil) }
        #expect(queue.isPressured == false, "two of eight")
        #expect(reason(queue.trySend(0)) == nil && !queue.isPressured)
        #expect(changes.withLock { $0 } == [true, false])
        #expect(queue.statistics.pressuredCount == 1)
    }

    @Test("a queue's watermarks in bytes also turn backpressure on and off")
    func bytesPressAsWell() {
        var queue = sized(
            QueueLimits(messagesMax: 100, bytesMax: 1_000, highWatermark: 0.5, lowWatermark: 0.1))
        #expect(reason(queue.trySend(499)) == nil && !queue.isPressured)
        #expect(reason(queue.trySend(1)) == nil && queue.isPressured)
        #expect(reason(queue.trySend(101)) == nil)
        #expect(queue.tryReceive() == 499 && queue.isPressured, "102 bytes are left, 100 are low")
        #expect(queue.tryReceive() == 1 && queue.isPressured)
        #expect(queue.tryReceive() == 101 && !queue.isPressured)
    }

    @Test("a queue of capacity one signals backpressure only while it is full")
    func aQueueOfOneIsPressuredWhenItIsFull() {
        var queue = LocalQueue<Int>(capacity: 1)
        #expect(reason(queue.trySend(1)) == nil && queue.isPressured)
        #expect(queue.tryReceive() == 1 && !queue.isPressured)
    }

    // MARK: Batches and closing

    @Test("when a queue accepts only part of a batch, the rest stays with the sender")
    func whatDoesNotFitOfABatchStays() {
        var queue = sized(QueueLimits(messagesMax: 4, bytesMax: 100))
        var batch = ring([1, 2, 101, 3])
        #expect(queue.trySend(from: &batch) == QueueSent(count: 2, refusal: .tooLarge))
        #expect(batch.popFirst() == 101)
        #expect(batch.pushLast(4) == nil && batch.pushLast(5) == nil)
        #expect(queue.trySend(from: &batch) == QueueSent(count: 2, refusal: .full))
        #expect(queue.statistics.refusedCount == 3)
        queue.close()
        #expect(queue.trySend(from: &batch) == QueueSent(count: 0, refusal: .closed))
        #expect(batch.takeAll() == [5])
        var empty = RingBuffer<Int>(capacity: 0)
        #expect(queue.trySend(from: &empty) == QueueSent(count: 0, refusal: nil))
        #expect(queue.takeAll() == [1, 2, 3, 4])
    }

    @Test("a batch receive from a queue stops when the receiver's buffer is full")
    func aBatchIsTakenAsFarAsThereIsRoom() {
        var queue = LocalQueue<Int>(capacity: 8)
        var batch = ring(Array(0..<8))
        #expect(queue.trySend(from: &batch).count == 8)
        var taken = ring([-1], capacity: 4)
        #expect(queue.tryReceiveBatch(into: &taken) == 3)
        #expect(queue.tryReceiveBatch(into: &taken) == 0)
        #expect(taken.takeAll() == [-1, 0, 1, 2])
        var rest = queue.drain()
        #expect(rest.takeAll() == [3, 4, 5, 6, 7])
        rest = queue.drain()
        #expect(rest.count == 0 && queue.count == 0)
        #expect(queue.statistics.sentCount == 8 && queue.statistics.receivedCount == 8)
    }

    @Test("a closed queue refuses new elements and delivers the remaining ones")
    func aClosedQueueGivesWhatIsLeft() {
        var queue = LocalQueue<Int>(QueueLimits(messagesMax: 8, lanes: 2))
        #expect(reason(queue.trySend(1, lane: 1)) == nil && reason(queue.trySend(0)) == nil)
        queue.close()
        queue.close()
        #expect(queue.isClosed && left(queue.trySend(2)) == 2)
        var rest = queue.drain()
        #expect(rest.takeAll() == [0, 1])
    }

    @Test("a queue destroys each element once, whether refused, dropped, received or left over")
    func everyElementEndsOnce() {
        let ended = Counter()
        do {
            var queue = LocalQueue<Parcel>(QueueLimits(messagesMax: 3, lanes: 2))
            var shed = RingBuffer<Parcel>(capacity: 2)
            for number in 0..<3 {
                #expect(reason(queue.trySend(Parcel(number, ended), lane: number % 2)) == nil)
            }
            #expect(ended.count == 0)
            #expect(numberOf(queue.trySend(Parcel(3, ended))) == 3)
            #expect(ended.count == 1)
            #expect(reason(queue.trySend(Parcel(4, ended), shedding: &shed)) == nil)
            #expect(numberOf(shed.popFirst()) == 1 && ended.count == 2)
            #expect(numberOf(queue.tryReceive()) == 0 && ended.count == 3)
        }
        #expect(ended.count == 5)
    }
}
