// Uses one bounded queue from many tasks, with lanes, byte limits, shedding, cancellation, draining and
// pressure watchers.

import MocraMessaging
import TestSupport
import Testing

@Suite("Bounded queue: mixed operations", .timeLimit(.minutes(10)))
struct QueueMixedStressTests {
    private static let perProducer = 4_000

    /// Noncopyable, so only a bug in the queue can duplicate one.
    private struct Item: ~Copyable, Sendable {
        let number: Int
        var bytes: Int { number % 11 }
    }

    private typealias Queue = BoundedQueue<Item>

    @Test("with varied concurrent senders and receivers, a queue neither loses nor duplicates an element")
    func eachElementEndsInOneHand() async throws {
        let queue = Queue(
            QueueLimits(messagesMax: 7, bytesMax: 40, lanes: 3, laneStride: 3), size: { $0.bytes })
        let producers: [@Sendable (Queue, Range<Int>) async -> [Int]] = [
            Self.sendOneByOne, Self.sendRings, Self.shed, Self.sendAndCancel, Self.attempt,
            Self.sendOneByOne,
        ]
        let consumers: [@Sendable (Queue) async -> [Int]] = [
            Self.receiveOneByOne, Self.receiveRings, Self.receiveAndCancel, Self.drain, Self.receiveOneByOne,
        ]
        let watchers = (0..<2).map { _ in Task { await Self.watch(queue) } }
        let numbers = await withTaskGroup(of: [Int].self) { group in
            for consumer in consumers { group.addTask { await consumer(queue) } }
            let kept = await withTaskGroup(of: [Int].self) { senders in
                for (index, producer) in producers.enumerated() {
                    let range = (index * Self.perProducer)..<((index + 1) * Self.perProducer)
                    senders.addTask { await producer(queue, range) }
                }
                return await senders.reduce(into: []) { $0 += $1 }
            }
            let isFinished = await queue.finish()
            #expect(isFinished)
            return await group.reduce(into: kept) { $0 += $1 }
        }
        for watcher in watchers { #expect(await watcher.value > 0) }
        #expect(numbers.count == producers.count * Self.perProducer)
        #expect(numbers.sorted() == Array(0..<(producers.count * Self.perProducer)))
        let statistics = queue.statistics
        #expect(statistics.sentCount == statistics.receivedCount + statistics.shedCount)
        #expect(statistics.depthMessagesMax <= 7 && statistics.depthBytesMax <= 40)
        #expect(statistics.shedCount > 0 && statistics.refusedCount > 0 && statistics.pressuredCount > 0)
        #expect(queue.count == 0 && queue.bytes == 0)
    }

    // MARK: Producers, which return the numbers of refused and shed elements

    private static func sendOneByOne(_ queue: Queue, _ range: Range<Int>) async -> [Int] {
        var kept: [Int] = []
        for number in range {
            if let refused = await queue.offer(Item(number: number), lane: number % 3) {
                kept.append(refused.element.number)
            }
        }
        return kept
    }

    private static func sendRings(_ queue: Queue, _ range: Range<Int>) async -> [Int] {
        var ring = RingBuffer<Item>(capacity: 10)
        for number in range {
            let refused = ring.pushLast(Item(number: number))
            precondition(refused == nil, "the ring was emptied when it was full")
            guard ring.isFull || number + 1 == range.upperBound else { continue }
            do throws(QueueRefusal) {
                try await queue.send(from: &ring, lane: 1)
            } catch {
                Issue.record(error)
            }
        }
        return take(&ring)
    }

    private static func shed(_ queue: Queue, _ range: Range<Int>) async -> [Int] {
        var shed = RingBuffer<Item>(capacity: 7)
        var kept: [Int] = []
        for number in range {
            if let refused = queue.trySend(Item(number: number), lane: number % 3, shedding: &shed) {
                kept.append(refused.element.number)
            }
            kept += take(&shed)
            if number % 16 == 0 { await Task.yield() }
        }
        return kept
    }

    /// Cancels half of the sends, at arbitrary moments.
    private static func sendAndCancel(_ queue: Queue, _ range: Range<Int>) async -> [Int] {
        var kept: [Int] = []
        for number in range {
            let sender = Task { () -> Int? in
                guard let refused = await queue.offer(Item(number: number), lane: 2) else { return nil }
                return refused.element.number
            }
            if number % 4 == 0 { await Task.yield() }
            if number % 2 == 0 { sender.cancel() }
            if let number = await sender.value { kept.append(number) }
        }
        return kept
    }

    private static func attempt(_ queue: Queue, _ range: Range<Int>) async -> [Int] {
        for number in range {
            var item: Item? = Item(number: number)
            while let next = item.take() {
                guard let refused = queue.trySend(next) else { break }
                item = refused.take()
                await Task.yield()
            }
        }
        return []
    }

    // MARK: Consumers, which return the numbers of received elements

    private static func receiveOneByOne(_ queue: Queue) async -> [Int] {
        var numbers: [Int] = []
        while let item = await queue.receive() { numbers.append(item.number) }
        return numbers
    }

    private static func receiveRings(_ queue: Queue) async -> [Int] {
        var numbers: [Int] = []
        var ring = RingBuffer<Item>(capacity: 4)
        while await queue.receiveBatch(into: &ring) > 0 { numbers += take(&ring) }
        return numbers
    }

    private static func receiveAndCancel(_ queue: Queue) async -> [Int] {
        var numbers: [Int] = []
        while !queue.isClosed || queue.count > 0 {
            let receiver = Task { () -> Int? in
                guard let item = await queue.receive() else { return nil }
                return item.number
            }
            if numbers.count % 3 == 0 { await Task.yield() }
            receiver.cancel()
            if let number = await receiver.value { numbers.append(number) }
        }
        return numbers
    }

    private static func drain(_ queue: Queue) async -> [Int] {
        var numbers: [Int] = []
        while !queue.isClosed || queue.count > 0 {
            var all = queue.drain()
            numbers += take(&all)
            await Task.yield()
        }
        return numbers
    }

    /// Counts the periods of pressure that it sees until the queue closes.
    private static func watch(_ queue: Queue) async -> Int {
        var changes = 0
        while await queue.untilPressured() {
            changes += 1
            guard await queue.untilRelieved() else { break }
        }
        return changes
    }

    private static func take(_ ring: inout RingBuffer<Item>) -> [Int] {
        var numbers: [Int] = []
        while let item = ring.popFirst() { numbers.append(item.number) }
        return numbers
    }
}
