// What the tests of message queues share: a clock that stands still, and a queue of either backend.

import MocraFastPath
import TestSupport

@testable import BenchQueues
@testable import MocraEngine

/// Time that passes when a test says so.
final class ManualQueueClock: QueueClock {
    private struct State: Sendable {
        var ns: UInt64 = 1_000_000_000
        var alarms: [Alarm] = []
    }

    private struct Alarm: Sendable {
        var at: LoopInstant
        var body: @Sendable () -> Void
    }

    private let state = Locked(State())

    func now() -> LoopInstant { LoopInstant(nanoseconds: state.value.ns) }

    func call(at instant: LoopInstant, _ body: @escaping @Sendable () -> Void) {
        state.update { $0.alarms.append(Alarm(at: instant, body: body)) }
    }

    /// The clock goes on, and the alarms of that time ring.
    func advance(ms: Int) {
        state.update { $0.ns += UInt64(ms) * 1_000_000 }
        var due: [Alarm] = []
        state.update { state in
            let now = LoopInstant(nanoseconds: state.ns)
            due = state.alarms.filter { $0.at <= now }
            state.alarms.removeAll { $0.at <= now }
        }
        for alarm in due { alarm.body() }
    }
}

enum QueueBackend: String, Sendable, CaseIterable {
    case memory
    case rocksdb
}

/// A queue with what it stands on.
final class QueueRig {
    let backend: QueueBackend
    let clock = ManualQueueClock()
    let limits: MessageQueueLimits
    let inner = MemoryStore()
    private(set) var store: FailingStore
    private(set) var writer: StoreWriter?
    private(set) var queue: any MessageQueue
    private var number: UInt64 = 0

    init(_ backend: QueueBackend, _ change: (inout MessageQueueLimits) -> Void = { _ in }) throws {
        self.backend = backend
        var limits = MessageQueueLimits()
        change(&limits)
        self.limits = limits
        store = FailingStore(inner)
        switch backend {
        case .memory: queue = MemoryMessageQueue(name: "q", limits: limits, clock: clock)
        case .rocksdb:
            let writer = StoreWriter(store, syncMode: .fsync)
            self.writer = writer
            queue = try StoredMessageQueue(name: "q", store, writer: writer, limits: limits, clock: clock)
        }
    }

    /// The process ends here: what was not written is lost. The next one opens what is there.
    func crash() async throws {
        store.fail()
        if let writer { await writer.stop() }
        store = FailingStore(inner)
        let writer = StoreWriter(store, syncMode: .fsync)
        self.writer = writer
        queue = try StoredMessageQueue(name: "q", store, writer: writer, limits: limits, clock: clock)
    }

    func end() async {
        if let writer { await writer.stop() }
    }

    /// Returns when so many publishers wait for room.
    func publishersWait(_ count: Int) async throws {
        guard let waits = (queue as? StoredMessageQueue)?.waits ?? (queue as? MemoryMessageQueue)?.waits
        else {
            throw TestSupportError("a queue of another kind")
        }
        guard try await eventually({ waits.publishersWaiting == count }) else {
            throw TestSupportError("\(waits.publishersWaiting) publishers wait, not \(count)")
        }
    }

    func message(_ text: String = "") -> QueueMessage {
        number += 1
        return QueueMessage(id: UUIDv7(high: 0x7000, low: number), body: Array(text.utf8))
    }

    func publish(_ texts: [String]) async throws {
        try await queue.publish(texts.map { message($0) })
    }

    /// Hands out without waiting.
    func take(_ max: Int = 100, forMs: Int = 10_000) async throws -> [LeasedMessage] {
        try await queue.lease(max: max, forMs: forMs, waitMs: 0)
    }

    func rows() throws -> Int {
        var count = 0
        try inner.scan(.queue, from: [], below: nil, reversed: false) { _, _ in
            count += 1
            return true
        }
        return count
    }
}

extension [LeasedMessage] {
    var texts: [String] { map { String(decoding: $0.message.body, as: UTF8.self) } }
    var leases: [QueueLease] { map(\.lease) }
}

/// What a test wants of a queue's limits.
typealias LimitsChange = (inout MessageQueueLimits) -> Void
