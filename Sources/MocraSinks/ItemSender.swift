// Items on their way to a server: gathered into batches, sent one after the other, again until they are
// taken. Must not know what kind of server it is: an ItemReceiver does.

package import MocraFastPath
import Synchronization

/// An item with the name that it keeps over restarts.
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
    /// As a person knows it, without secrets.
    var place: String { get }

    /// Hands over a batch, once. A batch may come again when it is not known whether it arrived.
    func take(_ items: [OutgoingItem]) async -> ItemReceipt

    func close() async
}

/// What became of a batch.
package enum ItemReceipt: Sendable, Equatable {
    case taken
    /// Another try may help.
    case failed(String, retryAfterMs: Int? = nil)
    /// No other try will.
    case refused(String)
    /// Not these items; others may do, or fewer.
    case unfit(String)
}

/// How batches are cut and repeated.
package struct ItemSenderOptions: Sendable {
    package var itemsMax = 100
    package var bytesMax = 1 << 20
    /// How long items wait for company when nobody asks for them.
    package var lingerMs = 1_000
    package var schedule = RetrySchedule.fullJitter(baseMs: 1_000, maxMs: 300_000)
    package var breaker = CircuitBreakerMachine.Configuration(
        window: 10, failuresMin: 8, failureRate: 0.8, openMs: 5_000, openMsMax: 300_000)
    /// Where items go that the receiver does not take; nil: the first of them ends the run.
    package var refusedFile: String?
    /// So many of them one after the other are not the items' fault, and end the run all the same.
    package var refusalsMax = 20
    /// How long a receiver that takes nothing is waited for when a run that keeps nothing ends.
    package var closeMs = 60_000

    package init() {}
}

/// Sends batches in order, one at a time.
///
/// Whoever writes waits while `capacity` pages are ahead, so a server that is down slows the crawl down and
/// loses nothing.
package final class ItemSender: Sendable {
    private enum Order: Sendable {
        case write([OutgoingItem])
        /// Send what is there; the answer comes when it was taken.
        case flush(AsyncStream<Void>.Continuation)
        /// Send it if it is still the batch of this number.
        case linger(Int)
    }

    package let refused: RefusedItems
    private let receiver: any ItemReceiver
    private let queue: BoundedQueue<Order>
    private let options: ItemSenderOptions
    private let outcome = Mutex<SinkError?>(nil)
    /// Why the last try failed, for who gives up waiting.
    private let trouble = Mutex<String?>(nil)
    private let onTrouble: @Sendable (String?) -> Void
    private let cuts: BatchCuts?
    private let sending = Mutex<Task<Void, Never>?>(nil)
    private let permitsSending = CallbackSlot<@Sendable () -> Bool>()
    /// These two name the batches that have neither ids nor a source.
    private let session: String
    private let unnamed = Atomic<Int>(0)

    /// - Parameter onTrouble: is told why items are not taken, and nil once they are again.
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

    /// Returns when everything that was written is taken.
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
            // Cancelled once all is taken.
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

    /// Nobody waits any more: what is under way is broken off. A run that keeps its items has them still.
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
        /// Since a batch was not taken: at most so many are sent at a time.
        var itemsMax: Int?
        /// Items that were not taken, one after the other.
        var refusals = 0
    }

    private func run() async {
        var waiting = Waiting()
        var breaker = CircuitBreakerMachine(options.breaker)
        var orders: [Order] = []
        do throws(SinkError) {
            while true {
                orders = await queue.receiveBatch(max: 64)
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
        // An answer that never comes would hold its asker up.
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
            // A queue that is closed sends everything anyway.
            try? await queue.send(.linger(number))
        }
    }

    /// Sends whole batches, or all that waits.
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

    /// One item is not taken, whatever comes with it: it is put into a file, and the others go on.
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

    /// Tries until the batch is taken. Returns why it is not, where that is for its items.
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
                // One that is repaired at once is nobody's trouble.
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
        // Cancelled when nobody waits any more, which the caller looks at.
        try? await Task.sleep(for: .milliseconds(ms))
    }
}
