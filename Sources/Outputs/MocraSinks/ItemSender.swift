// Batches items and sends them in order to an `ItemReceiver`, retrying until they are accepted.

package import MocraFastPath
import Synchronization

/// An item with an ID that is stable across restarts.
package struct OutgoingItem: Sendable {
    /// Its `_mocra_id`.
    package let identity: String
    /// Its JSON, without a line feed.
    package let json: [UInt8]
    /// Whether the id is a sequence number rather than a hash.
    var isNumbered = false
}

/// A server that takes items.
package protocol ItemReceiver: Sendable {
    /// The destination for messages, without secrets.
    var place: String { get }

    /// Makes one attempt to deliver a batch. A batch may be repeated if its outcome is unknown.
    func take(_ items: [OutgoingItem]) async -> ItemReceipt

    func close() async
}

/// The outcome of a delivery attempt.
package enum ItemReceipt: Sendable, Equatable {
    case taken
    /// A temporary failure, which is retried.
    case failed(String, retryAfterMs: Int? = nil)
    /// A permanent failure, which ends the run.
    case refused(String)
    /// The receiver rejected these items. Other items or a smaller batch may succeed.
    case unfit(String)
}

/// Settings for batching and retries.
package struct ItemSenderOptions: Sendable {
    package var itemsMax = 100
    package var bytesMax = 1 << 20
    /// How long an incomplete batch waits for more items, unless it is flushed.
    package var lingerMs = 1_000
    package var schedule = RetrySchedule.fullJitter(baseMs: 1_000, maxMs: 300_000)
    package var breaker = CircuitBreakerMachine.Configuration(
        window: 10, failuresMin: 8, failureRate: 0.8, openMs: 5_000, openMsMax: 300_000)
    /// A file for items that the receiver rejects. If nil, the first such item ends the run.
    package var refusedFile: String?
    /// More consecutive rejections than this point to the receiver, and end the run anyway.
    package var refusalsMax = 20
    /// How long `close` waits for the receiver to accept the remaining items.
    package var closeMs = 60_000

    package init() {}
}

/// Sends batches in order, one at a time.
///
/// Writers wait while `capacity` pages are queued, so a server outage slows the crawl and loses nothing.
package final class ItemSender: Sendable {
    private enum Order: Sendable {
        case write([OutgoingItem])
        /// Send all pending items, and reply once they are accepted.
        case flush(AsyncStream<Void>.Continuation)
        /// The linger timer fired. Send the batch if it still has this number.
        case linger(Int)
    }

    package let refused: RefusedItems
    private let receiver: any ItemReceiver
    private let queue: BoundedQueue<Order>
    private let options: ItemSenderOptions
    private let outcome = Mutex<SinkError?>(nil)
    /// The last attempt's error, reported if the wait times out.
    private let trouble = Mutex<String?>(nil)
    private let onTrouble: @Sendable (String?) -> Void
    private let cuts: BatchCuts?
    private let sending = Mutex<Task<Void, Never>?>(nil)
    private let permitsSending = CallbackSlot<@Sendable () -> Bool>()
    /// A batch that has neither ids nor a source is named after this random id and the counter below.
    private let session: String
    private let unnamed = Atomic<Int>(0)

    /// - Parameter onTrouble: Called with the reason when delivery fails, and with nil when it recovers.
    package convenience init(
        _ receiver: any ItemReceiver, capacity: Int, options: ItemSenderOptions,
        onTrouble: @escaping @Sendable (String?) -> Void
    ) {
        self.init(receiver, capacity: capacity, options: options, cuts: nil, onTrouble: onTrouble)
    }

    init(
        _ receiver: any ItemReceiver, capacity: Int, options: ItemSenderOptions, cuts: BatchCuts?,
        onTrouble: @escaping @Sendable (String?) -> Void
    ) {
        self.receiver = receiver
        self.options = options
        self.cuts = cuts
        refused = RefusedItems(place: receiver.place, path: options.refusedFile)
        self.onTrouble = onTrouble
        var system = SystemRandomNumberGenerator()
        session = RunIdentifier(using: &system).description
        queue = BoundedQueue(capacity: capacity)
        sending.withLock { $0 = Task.detached { await self.run() } }
    }

    package func write(_ items: ItemBatch) async throws(SinkError) {
        guard !items.isEmpty else { return }
        do {
            // The writer's task prepares the items while the sending task waits for the server.
            try await queue.send(.write(outgoing(items)))
        } catch {
            throw ended()
        }
    }

    /// Waits until all items written so far are accepted.
    package func flush() async throws(SinkError) {
        let (answers, answer) = AsyncStream.makeStream(of: Void.self)
        do {
            try await queue.send(.flush(answer))
        } catch {
            throw ended()
        }
        for await _ in answers { return }
        throw ended()
    }

    /// Sends what is left, for `closeMs` at most.
    package func close() async throws(SinkError) {
        queue.close()
        let limit = Task {
            // This task is cancelled if everything is delivered in time.
            guard (try? await Task.sleep(for: .milliseconds(options.closeMs))) != nil else { return }
            abort()
        }
        await sending.withLock { $0 }?.value
        limit.cancel()
        await receiver.close()
        if let error = outcome.withLock({ $0 }) { throw error }
    }

    /// Asks `permitsSending` before each delivery. The sender fails for good when it returns false.
    package func guardDeliveries(by permitsSending: @escaping @Sendable () -> Bool) {
        self.permitsSending.callback = permitsSending
    }

    /// Aborts delivery. A persistent run still has the undelivered items.
    package func abort() {
        sending.withLock { $0 }?.cancel()
        queue.close()
    }

    private func outgoing(_ items: ItemBatch) -> [OutgoingItem] {
        var items = items
        if items.origin == nil, let source = items.source {
            items = items.identified(from: source)
        } else if items.origin == nil {
            items = items.identified(by: "\(session)-\(unnamed.add(1, ordering: .relaxed).newValue)")
        }
        return zip(items.ids, items.splitLines).map { id, line in
            OutgoingItem(identity: id, json: Array(line), isNumbered: items.source == nil)
        }
    }

    private func ended() -> SinkError {
        if Task.isCancelled { abort() }
        return outcome.withLock { $0 } ?? failure("delivery timed out")
    }

    private func failure(_ reason: String) -> SinkError {
        .refused(place: receiver.place, reason: trouble.withLock { $0 } ?? reason)
    }

    // MARK: The sending task

    /// What waits to be sent.
    private struct Waiting {
        /// A slice, so that removing a batch does not move the rest.
        var items: ArraySlice<OutgoingItem> = []
        var bytes = 0
        /// Counts batches.
        var number = 0
        var hasClock = false
        /// The reduced batch size after a batch was rejected.
        var itemsMax: Int?
        /// Consecutive rejected items.
        var refusals = 0
    }

    private func run() async {
        var waiting = Waiting()
        var breaker = CircuitBreakerMachine(options.breaker)
        var orders: [Order] = []
        do throws(SinkError) {
            while true {
                orders = await queue.receiveBatch(max: 64)
                // After an abort, queued items must still be reported as undelivered.
                if orders.isEmpty { orders = queue.tryReceiveBatch(max: 64) }
                if orders.isEmpty { break }
                while !orders.isEmpty {
                    switch orders[0] {
                    case .write(let items):
                        waiting.items += items
                        waiting.bytes += items.reduce(0) { $0 + $1.json.count }
                    case .linger(let number):
                        if number == waiting.number { try await send(&waiting, &breaker, isAll: true) }
                    case .flush(let answer):
                        try await send(&waiting, &breaker, isAll: true)
                        cuts?.areTaken()
                        answer.yield()
                        answer.finish()
                    }
                    orders.removeFirst()
                    try await send(&waiting, &breaker, isAll: false)
                }
                if !waiting.items.isEmpty, !waiting.hasClock { startClock(&waiting) }
            }
            try await send(&waiting, &breaker, isAll: true)
        } catch {
            outcome.withLock { $0 = error }
        }
        // Finish all pending flushes, or their callers would wait forever.
        queue.close()
        repeat {
            for case .flush(let answer) in orders { answer.finish() }
            orders = queue.tryReceiveBatch(max: 64)
        } while !orders.isEmpty
    }

    private func startClock(_ waiting: inout Waiting) {
        waiting.hasClock = true
        let number = waiting.number
        Task { [queue, options] in
            try? await Task.sleep(for: .milliseconds(options.lingerMs))
            // Closing the queue flushes everything, so a failed send is harmless.
            try? await queue.send(.linger(number))
        }
    }

    /// Sends the full batches, or all pending items if `isAll`.
    private func send(
        _ waiting: inout Waiting, _ breaker: inout CircuitBreakerMachine, isAll: Bool
    ) async throws(SinkError) {
        while let first = waiting.items.first {
            let repeated = waiting.itemsMax == nil ? cuts?.count(from: first.identity) : nil
            let countMax = repeated ?? waiting.itemsMax ?? options.itemsMax
            // Counting an incomplete batch again after each page would take quadratic time.
            guard isAll || waiting.items.count >= countMax || waiting.bytes >= options.bytesMax else {
                return
            }
            var count = 0
            var bytes = 0
            for item in waiting.items.prefix(countMax) {
                let size = item.json.count
                if repeated == nil, count > 0, bytes + size > options.bytesMax { break }
                bytes += size
                count += 1
            }
            let isWhole = count == countMax || (repeated == nil && waiting.bytes >= options.bytesMax)
            guard isWhole || isAll else { return }
            let batch = Array(waiting.items.prefix(count))
            try cuts?.note(count, from: first.identity)
            if let reason = try await deliver(batch, &breaker) {
                if count > 1 {
                    waiting.itemsMax = count / 2
                    continue
                }
                try refuse(batch[0], reason, &waiting)
            } else {
                waiting.refusals = 0
                waiting.itemsMax = waiting.itemsMax.flatMap { $0 * 2 < options.itemsMax ? $0 * 2 : nil }
            }
            waiting.items.removeFirst(count)
            if waiting.items.isEmpty { waiting.items = [] }
            waiting.bytes -= bytes
            waiting.number += 1
            waiting.hasClock = false
        }
    }

    /// Saves an item that was rejected on its own to `refusedFile`, so that the others can proceed.
    private func refuse(
        _ item: OutgoingItem, _ reason: String, _ waiting: inout Waiting
    ) throws(SinkError) {
        waiting.refusals += 1
        guard let path = options.refusedFile, waiting.refusals <= options.refusalsMax else {
            throw .refused(place: receiver.place, reason: reason)
        }
        try refused.add(item, reason: reason)
        if waiting.refusals == 1 {
            onTrouble("\(receiver.place) refused an item, which was saved to \(path): \(reason)")
        }
    }

    /// Retries until the batch is accepted. Returns the reason if the receiver rejects its items.
    private func deliver(
        _ batch: [OutgoingItem], _ breaker: inout CircuitBreakerMachine
    ) async throws(SinkError) -> String? {
        var system = SystemRandomNumberGenerator()
        var failures = 0
        while !Task.isCancelled {
            let ticket: CircuitBreakerMachine.Ticket
            switch breaker.admit(at: .now()) {
            case .refuse(let until):
                await rest(ms: until.map { LoopInstant.now().milliseconds(to: $0) + 1 } ?? 1_000)
                continue
            case .pass(let passed): ticket = passed
            }
            guard permitsSending.callback?() ?? true else {
                throw .refused(place: receiver.place, reason: "the node's cluster lease has expired")
            }
            let receipt = await receiver.take(batch)
            switch receipt {
            case .taken:
                breaker.ended(ticket, .success, at: .now())
                if trouble.withLock({ $0.take() }) != nil, failures > 1 { onTrouble(nil) }
                return nil
            case .unfit(let reason):
                breaker.ended(ticket, .success, at: .now())
                return reason
            case .refused(let reason):
                throw .refused(place: receiver.place, reason: reason)
            case .failed(let reason, let retryAfterMs):
                breaker.ended(ticket, .failure, at: .now())
                trouble.withLock { $0 = reason }
                failures += 1
                // Report only the second failure, since a single one is routine.
                if failures == 2 {
                    onTrouble("cannot deliver items to \(receiver.place): \(reason); retrying")
                }
                let waitMs = options.schedule.waitMs(retry: failures - 1, random: system.next())
                await rest(ms: max(waitMs, retryAfterMs ?? 0))
            }
        }
        throw failure("delivery timed out")
    }

    private func rest(ms: Int) async {
        // The caller checks for cancellation.
        try? await Task.sleep(for: .milliseconds(ms))
    }
}
