// One run of the message queue: publishers that wait for the disk, a consumer that leases and acknowledges.
// Every message is looked at when it arrives; one that is lost or comes twice ends the run.
internal import BenchQueues
internal import FoundationEssentials
internal import Glibc
internal import MocraEngine
internal import MocraFastPath
internal import Synchronization

struct MessageQueueBench {
    /// Nil: in memory.
    let directory: String?
    let isDurable: Bool
    /// Messages that are being published at a time.
    let inFlight: Int
    /// Messages a call.
    let batch: Int
    let seconds: Double

    /// What the consumer saw.
    private struct Seen: Sendable {
        var messages = 0
        var repeats = 0
        /// By publisher the number that comes next.
        var next: [UInt64: UInt64] = [:]
    }

    /// What publishers, consumer and reporter share.
    private final class Watch: Sendable {
        let seen = Mutex(Seen())
        /// All is published.
        let isOver = Atomic(false)
    }

    private static let bodyBytes = 500

    func run() async throws -> MessageQueueResult.Row {
        guard let directory else {
            return try await run(MemoryMessageQueue(name: "bench", limits: limits))
        }
        let folder = try Self.makeFolder(below: directory)
        defer { Self.remove(folder) }
        let store: RocksDBStore
        do throws(StoreError) {
            store = try RocksDBStore(path: folder + "/store")
        } catch {
            throw BenchFailure("\(error)")
        }
        let writer = StoreWriter(store, syncMode: isDurable ? .fsync : .async)
        let result: Result<MessageQueueResult.Row, any Error>
        do {
            let queue = try StoredMessageQueue(name: "bench", store, writer: writer, limits: limits)
            result = .success(try await run(queue))
        } catch {
            result = .failure(error)
        }
        await writer.stop()
        store.close()
        return try result.get()
    }

    private var limits: MessageQueueLimits {
        var limits = MessageQueueLimits()
        limits.messagesMax = max(1_024, 16 * inFlight)
        return limits
    }

    private func run(_ queue: some MessageQueue) async throws -> MessageQueueResult.Row {
        let publishers = max(1, inFlight / batch)
        let watch = Watch()
        let started = Usage.now()
        let end = LoopInstant.now().advanced(byMs: Int(seconds * 1_000))
        var published = 0
        try await withThrowingTaskGroup(of: Int?.self) { group in
            for publisher in 0..<publishers {
                group.addTask { [batch] in
                    try await Self.publish(to: queue, UInt64(publisher), batch: batch, until: end)
                }
            }
            group.addTask { [inFlight] in
                try await Self.consume(queue, max: max(16, inFlight), watch)
                return nil
            }
            for _ in 0..<publishers { published += try await group.next()?.flatMap { $0 } ?? 0 }
            watch.isOver.store(true, ordering: .releasing)
            try await group.waitForAll()
        }
        let used = Usage.now().since(started)
        try await queue.close()
        let found = watch.seen.withLock { $0 }
        guard found.messages == published, found.repeats == 0 else {
            throw BenchFailure(
                "\(published) messages published, \(found.messages) arrived, \(found.repeats) twice or out"
                    + " of order")
        }
        return MessageQueueResult.Row(
            inFlight: inFlight, batch: batch, messages: published, seconds: used.seconds,
            cpuUsPerMessage: (used.userUs + used.systemUs) / Double(max(1, published)))
    }

    private static func publish(
        to queue: some MessageQueue, _ publisher: UInt64, batch: Int, until end: LoopInstant
    ) async throws -> Int {
        var number: UInt64 = 0
        while LoopInstant.now() < end {
            var messages: [QueueMessage] = []
            messages.reserveCapacity(batch)
            for _ in 0..<batch {
                let body = [UInt8](repeating: UInt8(truncatingIfNeeded: number), count: bodyBytes)
                messages.append(QueueMessage(id: UUIDv7(high: publisher, low: number), body: body))
                number += 1
            }
            try await queue.publish(messages)
        }
        return Int(number)
    }

    private static func consume(
        _ queue: some MessageQueue, max: Int, _ watch: Watch
    ) async throws {
        while true {
            let isLast = watch.isOver.load(ordering: .acquiring)
            let taken = try await queue.lease(max: max, forMs: 60_000, waitMs: isLast ? 0 : 50)
            if taken.isEmpty, isLast { return }
            watch.seen.withLock { seen in
                for one in taken {
                    let id = one.message.id
                    let isWhole =
                        one.message.body.count == bodyBytes
                        && one.message.body[499] == UInt8(truncatingIfNeeded: id.low)
                    if !isWhole || seen.next[id.high, default: 0] != id.low { seen.repeats += 1 }
                    seen.next[id.high] = id.low + 1
                    seen.messages += 1
                }
            }
            queue.acknowledge(taken.map(\.lease))
        }
    }

    // MARK: The directory

    private static func makeFolder(below directory: String) throws -> String {
        var bytes = Array("\(directory)/mocra-bench.XXXXXX".utf8CString)
        let isMade = unsafe bytes.withUnsafeMutableBufferPointer { unsafe mkdtemp($0.baseAddress!) != nil }
        guard isMade else {
            let reason = unsafe String(cString: strerror(errno))
            throw BenchFailure("a temporary directory below \(directory): \(reason)")
        }
        return String(decoding: bytes.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    private static func remove(_ folder: String) {
        do {
            try FileManager.default.removeItem(atPath: folder)
        } catch {
            // The figures are right all the same; the user should know what is left.
            let text = "mocra-bench: could not remove \(folder): \(error)\n"
            _ = unsafe text.withCString { unsafe write(STDERR_FILENO, $0, strlen($0)) }
        }
    }
}
