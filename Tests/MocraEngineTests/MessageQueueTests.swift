// What every message queue does, on both backends.

import MocraFastPath
import TestSupport
import Testing

@testable import BenchQueues
@testable import MocraEngine

@Suite("Message queues", .timeLimit(.minutes(5)))
struct MessageQueueTests {
    private func with(
        _ backend: QueueBackend, _ change: (inout MessageQueueLimits) -> Void = { _ in },
        _ body: (QueueRig) async throws -> Void
    ) async throws {
        let rig = try QueueRig(backend, change)
        do {
            try await body(rig)
        } catch {
            await rig.end()
            throw error
        }
        await rig.end()
    }

    @Test(arguments: QueueBackend.allCases) func `in order, each once, until it is done`(
        backend: QueueBackend
    ) async throws {
        try await with(backend) { rig in
            #expect(try await rig.take().isEmpty)
            try await rig.publish(["a", "b", "c", ""])
            try await rig.queue.publish([])
            #expect(rig.queue.depth.ready == 4 && rig.queue.depth.bytes == 3)
            let first = try await rig.take(2)
            #expect(first.texts == ["a", "b"] && first.allSatisfy { $0.deliveries == 1 })
            #expect(try await rig.take().texts == ["c", ""])
            #expect(rig.queue.depth.leased == 4 && rig.queue.depth.ready == 0)
            #expect(rig.queue.acknowledge(first.leases) == 2)
            #expect(rig.queue.acknowledge(first.leases) == 0)
            #expect(rig.queue.depth.leased == 2 && rig.queue.depth.bytes == 1)
        }
    }

    @Test(arguments: QueueBackend.allCases) func `what runs out comes again, before what is new`(
        backend: QueueBackend
    ) async throws {
        try await with(backend) { rig in
            try await rig.publish(["a", "b", "c"])
            let first = try await rig.take(2, forMs: 100)
            rig.clock.advance(ms: 99)
            #expect(try await rig.take(1).texts == ["c"])
            try await rig.publish(["d"])
            rig.clock.advance(ms: 1)
            let again = try await rig.take()
            #expect(again.texts == ["a", "b", "d"] && again.map(\.deliveries) == [2, 2, 1])
            // The previous holder can still acknowledge it.
            #expect(rig.queue.acknowledge(first[0].lease))
            #expect(!rig.queue.acknowledge(again[0].lease))
            #expect(rig.queue.depth.leased == 3)
        }
    }

    @Test(arguments: QueueBackend.allCases) func `done while it waits to come again`(
        backend: QueueBackend
    ) async throws {
        try await with(backend) { rig in
            try await rig.publish(["a", "b"])
            let first = try await rig.take(2, forMs: 10)
            rig.clock.advance(ms: 10)
            #expect(rig.queue.depth.ready == 2)
            #expect(rig.queue.acknowledge(first[0].lease))
            #expect(try await rig.take().texts == ["b"])
            #expect(try await rig.take().isEmpty)
            #expect(!rig.queue.acknowledge(QueueLease(slot: 99, generation: 0, deliveries: 1)))
        }
    }

    // MARK: Room

    @Test(arguments: QueueBackend.allCases) func `a full queue refuses, by messages and by bytes`(
        backend: QueueBackend
    ) async throws {
        let limits: LimitsChange = { ($0.messagesMax, $0.bytesMax, $0.overflow) = (3, 10, .reject) }
        try await with(backend, limits) { rig in
            try await rig.publish(["12345", "1234"])
            await #expect(throws: QueueError.full(queue: "q")) { try await rig.publish(["12"]) }
            await #expect(throws: QueueError.tooLarge(queue: "q", bytes: 11, bytesMax: 10)) {
                try await rig.publish(["12345678901"])
            }
            await #expect(throws: QueueError.tooLarge(queue: "q", bytes: 0, bytesMax: 10)) {
                try await rig.publish(["", "", "", ""])
            }
            await #expect(throws: QueueError.full(queue: "q")) { try await rig.publish(["", ""]) }
            try await rig.publish(["1"])
            await #expect(throws: QueueError.full(queue: "q")) { try await rig.publish([""]) }
            // What is handed out is still in the queue.
            let taken = try await rig.take()
            await #expect(throws: QueueError.full(queue: "q")) { try await rig.publish([""]) }
            rig.queue.acknowledge(taken[0].lease)
            try await rig.publish(["12345"])
            #expect(rig.queue.depth.messages == 3 && rig.queue.depth.bytes == 10)
        }
    }

    @Test(arguments: QueueBackend.allCases) func `publishers wait for room in their order`(
        backend: QueueBackend
    ) async throws {
        let limits: LimitsChange = { $0.messagesMax = 2 }
        try await with(backend, limits) { rig in
            try await rig.publish(["a", "b"])
            let (queue, pair, single) = (rig.queue, [rig.message("c"), rig.message("d")], rig.message("e"))
            let first = Task { try await queue.publish(pair) }
            try await rig.publishersWait(1)
            // There is room for the second one before there is for the first, and it stands behind it.
            let taken = try await rig.take()
            queue.acknowledge(taken[0].lease)
            let second = Task { try await queue.publish([single]) }
            try await rig.publishersWait(2)
            queue.acknowledge(taken[1].lease)
            try await first.value
            try await rig.publishersWait(1)
            let next = try await rig.take()
            #expect(next.texts == ["c", "d"])
            queue.acknowledge(next.leases)
            try await second.value
            #expect(try await rig.take().texts == ["e"])
        }
    }

    @Test(arguments: QueueBackend.allCases) func `a publisher that gives up leaves nothing behind`(
        backend: QueueBackend
    ) async throws {
        let limits: LimitsChange = { $0.bytesMax = 4 }
        try await with(backend, limits) { rig in
            try await rig.publish(["abc"])
            let (queue, large, small) = (rig.queue, rig.message("large"), rig.message("s"))
            await #expect(throws: QueueError.self) { try await queue.publish(large) }
            let wide = rig.message("wide")
            let waiting = Task { try await queue.publish(wide) }
            try await rig.publishersWait(1)
            let cancelledAtOnce = Task { try await queue.publish(wide) }
            cancelledAtOnce.cancel()
            await #expect(throws: QueueError.cancelled) { try await cancelledAtOnce.value }
            // It stands behind the wide one until that gives up.
            let behind = Task { try await queue.publish(small) }
            try await rig.publishersWait(2)
            waiting.cancel()
            await #expect(throws: QueueError.cancelled) { try await waiting.value }
            try await behind.value
            #expect(try await rig.take().texts == ["abc", "s"])
        }
    }

    // MARK: Waiting for messages

    @Test(arguments: QueueBackend.allCases) func `a consumer waits for a message, or for its time`(
        backend: QueueBackend
    ) async throws {
        try await with(backend) { rig in
            let queue = rig.queue
            let consumer = Task { try await queue.lease(max: 5, forMs: 1_000, waitMs: 60_000) }
            try await rig.publish(["a"])
            let got = try await consumer.value
            #expect(got.texts == ["a"])
            queue.acknowledge(got.leases)
            let clock = rig.clock
            let late = Task { try await queue.lease(max: 1, forMs: 1_000, waitMs: 100) }
            let ended = Task {
                // However late it begins to wait, some step of the clock is behind it.
                while !Task.isCancelled {
                    clock.advance(ms: 100)
                    await Task.yield()
                }
            }
            #expect(try await late.value.isEmpty)
            ended.cancel()
            await ended.value
            let cancelled = Task { try await queue.lease(max: 1, forMs: 1_000, waitMs: 60_000_000) }
            cancelled.cancel()
            #expect(try await cancelled.value.isEmpty)
        }
    }

    @Test(arguments: QueueBackend.allCases) func `a message that comes again wakes who waits`(
        backend: QueueBackend
    ) async throws {
        try await with(backend) { rig in
            let (queue, clock) = (rig.queue, rig.clock)
            try await rig.publish(["a"])
            let first = try await rig.take(1, forMs: 1_000)
            let waiting = Task { try await queue.lease(max: 1, forMs: 1_000, waitMs: 100_000_000) }
            let ticks = Task {
                while !Task.isCancelled {
                    clock.advance(ms: 100)
                    await Task.yield()
                }
            }
            let again = try await waiting.value
            ticks.cancel()
            await ticks.value
            #expect(again.texts == ["a"] && again[0].deliveries == 2 && first[0].deliveries == 1)
        }
    }

    @Test(arguments: QueueBackend.allCases) func `a closed queue tells everybody`(
        backend: QueueBackend
    ) async throws {
        let limits: LimitsChange = { $0.messagesMax = 1 }
        try await with(backend, limits) { rig in
            let queue = rig.queue
            try await rig.publish(["a"])
            let held = try await rig.take()
            let consumer = Task { try await queue.lease(max: 1, forMs: 1, waitMs: 1_000_000) }
            let late = rig.message("b")
            let publisher = Task { try await queue.publish(late) }
            try await queue.close()
            await #expect(throws: QueueError.closed(queue: "q")) { _ = try await consumer.value }
            await #expect(throws: QueueError.closed(queue: "q")) { try await publisher.value }
            await #expect(throws: QueueError.closed(queue: "q")) { _ = try await rig.take() }
            await #expect(throws: QueueError.closed(queue: "q")) { try await rig.publish(["c"]) }
            #expect(queue.acknowledge(held.leases) == 1)
            try await queue.close()
        }
    }

    @Test(arguments: QueueBackend.allCases) func `many at once: each message is done once`(
        backend: QueueBackend
    ) async throws {
        let limits = Locked(0)
        let rig = try QueueRig(backend, { ($0.messagesMax, $0.memoryBytesMax) = (40, 200) })
        let queue = rig.queue
        let done = Locked<[UInt64: Int]>([:])
        try await withThrowingTaskGroup(of: Void.self) { group in
            for publisher in 0..<8 {
                group.addTask {
                    for number in 0..<100 {
                        let id = UInt64(publisher * 1_000 + number)
                        let message = QueueMessage(
                            id: UUIDv7(high: 1, low: id), body: Array("\(id)".utf8))
                        try await queue.publish(message)
                    }
                }
            }
            for _ in 0..<4 {
                group.addTask {
                    while done.value.count < 800 {
                        let taken = try await queue.lease(max: 7, forMs: 1_000_000, waitMs: 0)
                        limits.update { $0 = max($0, queue.depth.messages) }
                        done.update { done in
                            for one in taken {
                                let isWhole = one.message.body == Array("\(one.message.id.low)".utf8)
                                done[one.message.id.low, default: 0] += isWhole ? 1 : 100
                            }
                        }
                        queue.acknowledge(taken.leases)
                        if taken.isEmpty { await Task.yield() }
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(done.value.count == 800 && done.value.values.allSatisfy { $0 == 1 })
        #expect(limits.value <= 40 && queue.depth == QueueDepth())
        await rig.end()
    }
}
