// What the queue on the disk does besides: it is there again after a crash, and writes no more than it must.

import MocraFastPath
import TestSupport
import Testing

@testable import BenchQueues
@testable import MocraEngine

@Suite("Message queues on the disk", .timeLimit(.minutes(5)))
struct StoredMessageQueueTests {
    private func with(
        _ change: (inout MessageQueueLimits) -> Void = { _ in }, _ body: (QueueRig) async throws -> Void
    ) async throws {
        let rig = try QueueRig(.rocksdb, change)
        do {
            try await body(rig)
        } catch {
            await rig.end()
            throw error
        }
        await rig.end()
    }

    @Test func `after a crash all is there, what was out comes again, what is done stays done`() async throws
    {
        try await with { rig in
            try await rig.publish((0..<10).map { "\($0)" })
            let taken = try await rig.take(5)
            #expect(taken.texts == ["0", "1", "2", "3", "4"])
            // A gap: 1 and 3 are done, 0 and 2 are not.
            rig.queue.acknowledge([taken[1].lease, taken[3].lease])
            try await rig.queue.flush()
            try await rig.crash()
            #expect(rig.queue.depth.ready == 8 && rig.queue.depth.leased == 0)
            let again = try await rig.take()
            #expect(again.texts == ["0", "2", "4", "5", "6", "7", "8", "9"])
            #expect(again.map(\.deliveries) == [2, 2, 2, 1, 1, 1, 1, 1])
            try await rig.queue.flush()
            try await rig.crash()
            #expect(try await rig.take().map(\.deliveries) == [3, 3, 3, 2, 2, 2, 2, 2])
        }
    }

    @Test func `what was not committed comes again, and counts from the last commit`() async throws {
        try await with { rig in
            try await rig.publish(["a", "b"])
            try await rig.queue.flush()
            let taken = try await rig.take()
            rig.queue.acknowledge(taken.leases)
            try await rig.crash()
            let again = try await rig.take()
            #expect(again.texts == ["a", "b"] && again.map(\.deliveries) == [1, 1])
        }
    }

    @Test func `rows go as messages are done, and numbers are never used twice`() async throws {
        let limits: LimitsChange = { $0.messagesMax = 100_000 }
        try await with(limits) { rig in
            for round in 0..<5 {
                try await rig.publish((0..<5_000).map { "\(round) \($0)" })
                let taken = try await rig.take(5_000)
                #expect(rig.queue.acknowledge(taken.leases) == 5_000)
            }
            try await rig.queue.flush()
            #expect(try rig.rows() < Int(AcknowledgementMachine.trimMin) + 10)
            try await rig.crash()
            #expect(rig.queue.depth == QueueDepth())
            try await rig.publish(["new"])
            try await rig.crash()
            let taken = try await rig.take()
            #expect(taken.texts == ["new"] && taken[0].deliveries == 1)
        }
    }

    @Test func `a stream whose end was done out of order goes on behind it`() async throws {
        try await with { rig in
            try await rig.publish(["a", "b", "c"])
            let taken = try await rig.take()
            rig.queue.acknowledge([taken[1].lease, taken[2].lease])
            try await rig.queue.flush()
            try await rig.crash()
            try await rig.publish(["d"])
            let again = try await rig.take()
            #expect(again.texts == ["a", "d"] && again.map(\.deliveries) == [2, 1])
            rig.queue.acknowledge(again.leases)
            try await rig.queue.flush()
            try await rig.crash()
            #expect(rig.queue.depth == QueueDepth())
        }
    }

    @Test func `bodies beyond the memory are read from the disk`() async throws {
        let limits: LimitsChange = { $0.memoryBytesMax = 10 }
        try await with(limits) { rig in
            let texts = (0..<50).map { "body \($0)" }
            try await rig.publish(texts)
            #expect(try await rig.take().texts == texts)
            try await rig.crash()
            let taken = try await rig.take()
            #expect(taken.texts == texts)
            rig.queue.acknowledge(taken.leases)
            #expect(rig.queue.depth == QueueDepth())
        }
    }

    @Test func `acknowledgements ride along, or go by themselves when nothing comes`() async throws {
        try await with { rig in
            let store = rig.store
            let writes = { @Sendable in store.writes }
            try await rig.publish(["a"])
            #expect(writes() == 1)
            let first = try await rig.take()
            rig.queue.acknowledge(first.leases)
            rig.clock.advance(ms: rig.limits.acknowledgeDelayMs - 1)
            try await rig.publish(["b"])
            #expect(writes() == 2)
            rig.clock.advance(ms: 60_000)
            #expect(writes() == 2)
            let second = try await rig.take()
            rig.queue.acknowledge(second.leases)
            rig.clock.advance(ms: rig.limits.acknowledgeDelayMs)
            #expect(try await eventually { writes() == 3 })
            try await rig.crash()
            #expect(rig.queue.depth == QueueDepth())
        }
    }

    @Test func `a disk that fails fails everybody, and loses nothing that was confirmed`() async throws {
        let limits: LimitsChange = { $0.messagesMax = 3 }
        try await with(limits) { rig in
            try await rig.publish(["a", "b"])
            let taken = try await rig.take(1)
            rig.store.fail()
            let full = QueueError.store(.full(path: "(memory)", reason: "no space left on device"))
            let queue = rig.queue
            let late = [rig.message("x"), rig.message("y")]
            let waits = Task { try await queue.publish(late) }
            await #expect(throws: full) { try await rig.publish(["c"]) }
            await #expect(throws: full) { try await waits.value }
            await #expect(throws: full) { try await rig.publish(["d"]) }
            await #expect(throws: full) { try await queue.flush() }
            await #expect(throws: full) { _ = try await rig.take() }
            queue.acknowledge(taken.leases)
            try await rig.crash()
            #expect(try await rig.take().texts == ["a", "b"])
        }
    }

    @Test func `queues whose names begin alike keep apart`() async throws {
        let store = MemoryStore()
        let writer = StoreWriter(store, syncMode: .fsync)
        let names = ["a", "aa", "a\u{1}", "b", String(repeating: "x", count: 255)]
        for name in names {
            let queue = try StoredMessageQueue(name: name, store, writer: writer)
            for number in 0..<3 {
                try await queue.publish(
                    QueueMessage(id: UUIDv7(high: 1, low: UInt64(number)), body: Array(name.utf8)))
            }
            try await queue.close()
        }
        for name in names {
            let queue = try StoredMessageQueue(name: name, store, writer: writer)
            let taken = try await queue.lease(max: 9, forMs: 1_000, waitMs: 0)
            #expect(taken.texts == [name, name, name])
            try await queue.close()
        }
        await writer.stop()
    }

    @Test func `a damaged row is refused at the start, by the queue's name`() async throws {
        try await with { rig in
            try await rig.publish(["a", "b"])
            _ = try await rig.take(1, forMs: 1)
            rig.clock.advance(ms: 1)
            _ = try await rig.take(1)
            try await rig.queue.flush()
            var rows: [([UInt8], [UInt8])] = []
            try rig.inner.scan(.queue, from: [], below: nil, reversed: false) { key, value in
                rows.append(
                    (
                        unsafe key.withUnsafeBytes { unsafe Array($0) },
                        unsafe value.withUnsafeBytes { unsafe Array($0) }
                    ))
                return true
            }
            #expect(rows.count >= 4)
            for (key, value) in rows {
                let header = min(value.count, QueueRows.headerBytes)
                for damaged in [[], Array(value.prefix(header - 1)), [0xff] + value.dropFirst()] {
                    var batch = StoreBatch()
                    batch.put(.queue, key, damaged)
                    try rig.inner.write(batch, durably: true)
                    let error = #expect(throws: QueueError.self) {
                        _ = try StoredMessageQueue(name: "q", rig.inner, writer: rig.writer!)
                    }
                    #expect(error?.description.contains("queue q") == true, "\(key)")
                }
                var batch = StoreBatch()
                batch.put(.queue, key, value)
                try rig.inner.write(batch, durably: true)
            }
            _ = try StoredMessageQueue(name: "q", rig.inner, writer: rig.writer!)
        }
    }
}
