// One round of passing messages through a queue, within a loop or between two loops.
// Every message is checked on arrival. A lost, duplicated or reordered one fails the run.
internal import Glibc
internal import MocraFastPath

/// A 500-byte message whose content shows whether it arrived intact.
struct BenchMessage: Sendable {
    var words: [62 of UInt64]
    var number: UInt32

    init(_ number: Int) {
        words = InlineArray(repeating: UInt64(truncatingIfNeeded: number))
        self.number = UInt32(truncatingIfNeeded: number)
    }

    var isWhole: Bool { words[0] == words[61] && UInt32(truncatingIfNeeded: words[30]) == number }
}

struct QueueBench {
    enum Form: String, CaseIterable {
        case local, bounded, across
    }

    /// The measurements of one round.
    struct Turn {
        var nsPerMessage: Double
        /// Summed over all threads.
        var cpuNsPerMessage: Double
        var allocationsPerMessage: Double
        /// How often the sender or the receiver had to wait.
        var waits = 0
    }

    let messages: Int
    let capacity: Int
    /// Provides two loops, each with its own thread.
    private let fetcher: Fetcher

    init(messages: Int, capacity: Int) throws {
        self.messages = messages
        self.capacity = capacity
        do throws(FetchError) {
            fetcher = try Fetcher(FetchConfiguration(), loops: 2)
        } catch {
            throw BenchFailure("two loops could not be opened: \(error.message)")
        }
    }

    func shutdown() async {
        await fetcher.shutdown()
    }

    func run(_ form: Form, batch: Int) async throws -> Turn {
        let turn: Turn?
        switch form {
        case .local:
            turn = await withTaskExecutorPreference(fetcher.loops[0].taskExecutor) {
                var queue = LocalQueue<BenchMessage>(capacity: capacity)
                return batch == 1 ? local(&queue) : local(&queue, batch: batch)
            }
        case .bounded:
            let queue = BoundedQueue<BenchMessage>(capacity: capacity)
            turn = await withTaskExecutorPreference(fetcher.loops[0].taskExecutor) {
                batch == 1 ? bounded(queue) : bounded(queue, batch: batch)
            }
        case .across:
            turn = await across(BoundedQueue(capacity: capacity), batch: batch)
        }
        guard let turn else {
            throw BenchFailure("\(form.rawValue), batch \(batch): a message was lost or came out of order")
        }
        return turn
    }

    private func turn(since started: Usage) -> Turn {
        let used = Usage.now().since(started)
        let count = Double(messages)
        return Turn(
            nsPerMessage: used.seconds * 1e9 / count,
            cpuNsPerMessage: (used.userUs + used.systemUs) * 1e3 / count,
            allocationsPerMessage: Double(used.allocations) / count)
    }

    // MARK: One loop. Messages are reused, so that only the queue operations are measured.

    private func local(_ queue: inout LocalQueue<BenchMessage>) -> Turn? {
        var message = BenchMessage(7)
        let started = Usage.now()
        for _ in 0..<messages {
            guard queue.trySend(message) == nil, let next = queue.tryReceive() else { return nil }
            message = next
        }
        return message.isWhole ? turn(since: started) : nil
    }

    private func local(_ queue: inout LocalQueue<BenchMessage>, batch: Int) -> Turn? {
        var ring = Self.ring(batch)
        let started = Usage.now()
        var moved = 0
        while moved < messages {
            let sent = queue.trySend(from: &ring).count
            guard sent > 0, queue.tryReceiveBatch(into: &ring) == sent else { return nil }
            moved += sent
        }
        let turn = turn(since: started)
        return Self.isWhole(&ring, batch) ? turn : nil
    }

    private func bounded(_ queue: BoundedQueue<BenchMessage>) -> Turn? {
        var message = BenchMessage(7)
        let started = Usage.now()
        for _ in 0..<messages {
            guard queue.trySend(message) == nil, let next = queue.tryReceive() else { return nil }
            message = next
        }
        return message.isWhole ? turn(since: started) : nil
    }

    private func bounded(_ queue: BoundedQueue<BenchMessage>, batch: Int) -> Turn? {
        var ring = Self.ring(batch)
        let started = Usage.now()
        var moved = 0
        while moved < messages {
            let sent = queue.trySend(from: &ring).count
            guard sent > 0, queue.tryReceiveBatch(into: &ring) == sent else { return nil }
            moved += sent
        }
        let turn = turn(since: started)
        return Self.isWhole(&ring, batch) ? turn : nil
    }

    private static func ring(_ count: Int) -> RingBuffer<BenchMessage> {
        var ring = RingBuffer<BenchMessage>(capacity: count)
        for number in 0..<count { _ = ring.pushLast(BenchMessage(number)) }
        return ring
    }

    private static func isWhole(_ ring: inout RingBuffer<BenchMessage>, _ count: Int) -> Bool {
        var numbers: Set<UInt32> = []
        while let message = ring.popFirst() {
            if message.isWhole { numbers.insert(message.number) }
        }
        return numbers.count == count
    }

    // MARK: Two loops. The sender creates each message, and the receiver checks it.

    private func across(_ queue: BoundedQueue<BenchMessage>, batch: Int) async -> Turn? {
        let started = Usage.now()
        let isWhole = await withTaskGroup(of: Bool.self) { group in
            group.addTask(executorPreference: fetcher.loops[0].taskExecutor) { [messages] in
                batch == 1
                    ? await Self.send(messages, to: queue)
                    : await Self.send(messages, to: queue, batch: batch)
            }
            group.addTask(executorPreference: fetcher.loops[1].taskExecutor) { [messages] in
                batch == 1
                    ? await Self.receive(messages, from: queue)
                    : await Self.receive(messages, from: queue, batch: batch)
            }
            var isWhole = true
            for await part in group where !part { isWhole = false }
            return isWhole
        }
        var turn = turn(since: started)
        turn.waits = queue.statistics.sendWaitCount + queue.statistics.receiveWaitCount
        return isWhole ? turn : nil
    }

    private static func send(_ messages: Int, to queue: BoundedQueue<BenchMessage>) async -> Bool {
        defer { queue.close() }
        for number in 0..<messages {
            if await queue.offer(BenchMessage(number)) != nil { return false }
        }
        return true
    }

    private static func send(
        _ messages: Int, to queue: BoundedQueue<BenchMessage>, batch: Int
    ) async -> Bool {
        defer { queue.close() }
        var ring = RingBuffer<BenchMessage>(capacity: batch)
        var number = 0
        while number < messages {
            while !ring.isFull, number < messages {
                _ = ring.pushLast(BenchMessage(number))
                number += 1
            }
            do throws(QueueRefusal) { try await queue.send(from: &ring) } catch { return false }
        }
        return true
    }

    private static func receive(_ messages: Int, from queue: BoundedQueue<BenchMessage>) async -> Bool {
        // A receiver that gives up must not leave its sender waiting.
        defer { queue.close() }
        var expected = 0
        while let message = await queue.receive() {
            if !message.isWhole || message.number != UInt32(truncatingIfNeeded: expected) { return false }
            expected += 1
        }
        return expected == messages
    }

    private static func receive(
        _ messages: Int, from queue: BoundedQueue<BenchMessage>, batch: Int
    ) async -> Bool {
        defer { queue.close() }
        var ring = RingBuffer<BenchMessage>(capacity: batch)
        var expected = 0
        while await queue.receiveBatch(into: &ring) > 0 {
            while let message = ring.popFirst() {
                if !message.isWhole || message.number != UInt32(truncatingIfNeeded: expected) { return false }
                expected += 1
            }
        }
        return expected == messages
    }
}
