// Tests that queue operations do not allocate, with the per-thread counter of CAllocationCount.

import CAllocationCount
import Glibc
import MocraFastPath
import TestSupport
import Testing

/// A message of 500 bytes that cannot be copied.
private struct Message: ~Copyable, Sendable {
    var words: [62 of UInt64]
    let number: UInt32

    init(_ number: Int) {
        words = InlineArray(repeating: UInt64(number))
        self.number = UInt32(number)
    }
}

/// Counts this thread's allocations in `body`. A warm-up call excludes one-time work, such as creating type
/// metadata.
private func allocations(_ body: () -> Void) -> Int {
    body()
    let before = mocra_allocation_count_thread()
    body()
    return Int(mocra_allocation_count_thread() - before)
}

private func append(_ element: consuming Message, to ring: inout RingBuffer<Message>) {
    let refused = ring.pushLast(element)
    precondition(refused == nil, "the ring has room")
}

@Suite(
    "Queue allocations",
    .enabled(
        if: mocra_allocation_count_available(),
        "allocations cannot be counted: a sanitizer has malloc for itself, or the C library is not glibc"),
    .timeLimit(.minutes(10)))
struct QueueAllocationTests {
    private static let limits = QueueLimits(messagesMax: 64, bytesMax: 40_000, lanes: 3)
    private static let bytes: @Sendable (borrowing Message) -> Int = { _ in 500 }

    @Test("the allocation counter detects deliberate allocations")
    func aPlantedAllocationIsSeen() {
        let found = allocations {
            for number in 0..<1_000 { _ = [UInt8](repeating: UInt8(number % 200), count: 500 + number) }
        }
        #expect(found >= 1_000)
    }

    @Test("LocalQueue sends, receives and sheds without allocating")
    func theLocalFormNeedsNone() {
        var queue = LocalQueue<Message>(Self.limits, size: Self.bytes, pressureChanged: { _ in })
        var ring = RingBuffer<Message>(capacity: 32)
        var shed = RingBuffer<Message>(capacity: 4)
        let found = allocations {
            for number in 0..<1_000 {
                for _ in 0..<32 { append(Message(number), to: &ring) }
                _ = queue.trySend(from: &ring, lane: number % 3)
                while let message = queue.tryReceive() { append(message, to: &ring) }
                _ = queue.trySend(from: &ring)
                _ = queue.trySend(Message(number), lane: 1)
                _ = queue.tryReceiveBatch(into: &ring)
                // These sends exceed the queue's capacity, so some are refused and some are shed.
                for lane in 0..<80 { _ = queue.trySend(Message(lane), lane: 2) }
                for lane in 0..<3 { _ = queue.trySend(Message(number), lane: lane, shedding: &shed) }
                while shed.popFirst() != nil {}
                while ring.popFirst() != nil {}
                while queue.tryReceive() != nil {}
            }
        }
        #expect(found == 0)
        let statistics = queue.statistics
        #expect(statistics.sentCount > 200_000 && statistics.shedCount > 1_000)
        #expect(statistics.refusedCount > 1_000 && statistics.pressuredCount > 1_000)
    }

    @Test("BoundedQueue's non-waiting operations do not allocate")
    func theSharedFormNeedsNoneWithoutWaits() {
        let queue = BoundedQueue<Message>(Self.limits, size: Self.bytes)
        var ring = RingBuffer<Message>(capacity: 32)
        var shed = RingBuffer<Message>(capacity: 4)
        let found = allocations {
            for number in 0..<1_000 {
                for _ in 0..<32 { append(Message(number), to: &ring) }
                _ = queue.trySend(from: &ring, lane: number % 3)
                _ = queue.tryReceiveBatch(into: &ring)
                _ = queue.trySend(from: &ring)
                for lane in 0..<80 { _ = queue.trySend(Message(lane), lane: 2) }
                for lane in 0..<3 { _ = queue.trySend(Message(number), lane: lane, shedding: &shed) }
                while shed.popFirst() != nil {}
                while ring.popFirst() != nil {}
                while queue.tryReceive() != nil {}
            }
        }
        #expect(found == 0)
        #expect(queue.statistics.shedCount > 1_000)
    }

    // MARK: Between two loops, with waits on both sides

    private struct Counts: Sendable {
        var sender: UInt64
        var receiver: UInt64
        var waits: Int
    }

    private static let warmUp = 20_000
    private static let measured = 50_000

    @Test(
        "passing queue messages between two I/O loops does not allocate, even when they wait",
        arguments: [1, 4])
    func handingOnBetweenLoopsNeedsNone(batch: Int) async throws {
        let counts = try await handOn(batch: batch, plants: false)
        #expect(counts.sender == 0 && counts.receiver == 0)
        #expect(counts.waits > 100, "waiting is a part of it")
    }

    @Test("the allocation counter attributes a queue sender's allocations only to the sender's thread")
    func anAllocationAMessageIsSeenOnItsThread() async throws {
        let counts = try await handOn(batch: 4, plants: true)
        #expect(counts.sender >= UInt64(Self.measured))
        #expect(counts.receiver == 0)
    }

    private func handOn(batch: Int, plants: Bool) async throws -> Counts {
        let fetcher = try Fetcher(FetchConfiguration(), loops: 2)
        let queue = BoundedQueue<Message>(QueueLimits(messagesMax: 8, bytesMax: 4_000), size: Self.bytes)
        async let sent = withTaskExecutorPreference(fetcher.loops[0].taskExecutor) {
            await Self.send(to: queue, batch: batch, plants: plants)
        }
        let received = await withTaskExecutorPreference(fetcher.loops[1].taskExecutor) {
            await Self.receive(from: queue, batch: batch)
        }
        let statistics = queue.statistics
        let counts = Counts(
            sender: await sent, receiver: received,
            waits: statistics.sendWaitCount + statistics.receiveWaitCount)
        #expect(statistics.receivedCount == Self.warmUp + Self.measured)
        await fetcher.shutdown()
        return counts
    }

    /// Returns this thread's allocations after the warm-up.
    private static func send(to queue: BoundedQueue<Message>, batch: Int, plants: Bool) async -> UInt64 {
        defer { queue.close() }
        var ring = RingBuffer<Message>(capacity: batch)
        var before: UInt64 = 0
        for number in 0..<(warmUp + measured) {
            if number == warmUp { before = mocra_allocation_count_thread() }
            if plants { _ = [UInt8](repeating: UInt8(number % 200), count: 500 + number % 2) }
            if batch == 1 {
                if await queue.offer(Message(number)) != nil { return .max }
                continue
            }
            append(Message(number), to: &ring)
            guard ring.isFull else { continue }
            do throws(QueueRefusal) { try await queue.send(from: &ring) } catch { return .max }
        }
        return mocra_allocation_count_thread() - before
    }

    private static func receive(from queue: BoundedQueue<Message>, batch: Int) async -> UInt64 {
        var ring = RingBuffer<Message>(capacity: batch)
        var before: UInt64 = 0
        var (count, stalls) = (0, 0)
        while true {
            // The loops might run in lockstep and never wait, so the receiver stalls until the sender waits.
            if stalls < min(200, count / 256) {
                stalls += 1
                while queue.statistics.sendWaitCount < stalls { sched_yield() }
            }
            if count == warmUp { before = mocra_allocation_count_thread() }
            if batch == 1 {
                guard await queue.receive() != nil else { break }
                count += 1
            } else {
                // The warm-up can end in the middle of a batch.
                guard await queue.receiveBatch(into: &ring) > 0 else { break }
                while ring.popFirst() != nil {
                    count += 1
                    if count == warmUp { before = mocra_allocation_count_thread() }
                }
            }
        }
        return mocra_allocation_count_thread() - before
    }
}
