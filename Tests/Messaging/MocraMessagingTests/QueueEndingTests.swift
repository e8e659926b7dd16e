import MocraMessaging
import TestSupport
import Testing

@Suite("Queues: deadlines, failures and growth", .timeLimit(.minutes(5)))
struct QueueEndingTests {
    private struct Broken: Error {}

    @Test("a deadline that has passed ends a wait, but does not hide a ready element")
    func deadline() async throws {
        let queue = BoundedQueue<Int>(capacity: 1)
        await #expect(throws: QueueTimeout.self) { try await queue.receive(until: .now + .milliseconds(1)) }
        try await queue.send(1)
        #expect(try await queue.receive(until: .now - .seconds(1)) == 1)
        queue.close()
        queue.close(throwing: Broken())
        #expect(try await queue.receive(until: .now) == nil)
    }

    @Test("a deadline that is centuries away just waits")
    func distantDeadline() async throws {
        let queue = BoundedQueue<Int>(capacity: 1)
        async let received = queue.receive(until: .now + .seconds(Int.max))
        #expect(try await eventually { queue.statistics.receiveWaitCount == 1 })
        try await queue.send(1)
        #expect(try await received == 1)
    }

    @Test("deadlines that race with arrivals lose no element")
    func races() async throws {
        let queue = BoundedQueue<Int>(capacity: 1)
        for number in 0..<500 {
            async let sent: Void = queue.send(number)
            let received = try? await queue.receive(until: .now)
            try await sent
            #expect([received, queue.tryReceive()].compactMap(\.self) == [number])
        }
    }

    @Test("a producer's error reaches receivers after the queued elements")
    func failure() async throws {
        let queue = BoundedQueue<Int>(capacity: 1)
        try await queue.send(1)
        queue.close(throwing: Broken())
        #expect(try await queue.receive(until: nil) == 1)
        await #expect(throws: Broken.self) { try await queue.receive(until: nil) }
        #expect(await queue.receive() == nil)
        #expect(queue.failure is Broken)
    }

    @Test("a consumer that abandons a queue gets its elements, and releases waiting producers")
    func abandon() async throws {
        let queue = BoundedQueue<Int>(capacity: 1)
        try await queue.send(1)
        let producer = Task { try await queue.send(2) }
        #expect(try await eventually { queue.statistics.sendWaitCount == 1 })
        var rest = await queue.abandon()
        let elements = [rest.popFirst(), rest.popFirst()]
        #expect(elements == [1, nil])
        await #expect(throws: QueueRefusal.closed) { try await producer.value }
    }

    @Test("a queue with a huge message limit grows under concurrent batches", arguments: [Int.max, 1 << 40])
    func growth(limit: Int) async throws {
        let queue = BoundedQueue<[Int]>(QueueLimits(messagesMax: limit, bytesMax: 2_000, lanes: 2)) {
            $0.count
        }
        let receiver = Task {
            var all = await queue.receiveBatch(max: .max)
            _ = try await eventually { queue.statistics.depthMessagesMax >= 200 }
            var ring = RingBuffer<[Int]>(capacity: 7)
            while await queue.receiveBatch(into: &ring) > 0 {
                while let element = ring.popFirst() { all.append(element) }
            }
            return all
        }
        #expect(try await eventually { queue.statistics.receiveWaitCount == 1 })
        @Sendable func send(lane: Int) async throws {
            var ring = RingBuffer<[Int]>(capacity: 50)
            for number in 0..<2_000 {
                _ = ring.pushLast([lane, number])
                if ring.isFull { try await queue.send(from: &ring, lane: lane) }
            }
        }
        async let first: Void = send(lane: 0)
        try await send(lane: 1)
        try await first
        queue.close()
        let all = try await receiver.value
        for lane in 0..<2 { #expect(all.filter { $0[0] == lane }.map { $0[1] } == Array(0..<2_000)) }
        #expect(queue.statistics.depthBytesMax <= 2_000)
    }
}
