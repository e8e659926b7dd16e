// Queues against a model of what they promise: random operations, virtual time, crashes.

import MocraFastPath
import TestSupport
import Testing

@testable import BenchQueues
@testable import MocraEngine

/// What is known of each message from outside.
private struct Known {
    var deliveries = 0
    /// Deliveries as of the last commit that is known of.
    var deliveriesFlushed = 0
    /// Held until then.
    var heldUntilNs: UInt64 = 0
    var isDone = false
    var isDoneForGood = false
    var lease: QueueLease?
}

private struct Model {
    let rig: QueueRig
    var random: SeededRandom
    var known: [UInt64: Known] = [:]
    var lastFresh: UInt64 = 0
    var number: UInt64 = 0
    /// Since the last crash, in which order says nothing any more.
    var isOrdered = true
    var fault: String?

    init(_ backend: QueueBackend, seed: UInt64) throws {
        random = SeededRandom(seed: seed)
        var limits = SeededRandom(seed: seed &+ 1)
        rig = try QueueRig(backend) {
            $0.messagesMax = Int.random(in: 5...60, using: &limits)
            $0.overflow = .reject
            $0.memoryBytesMax = [0, 30, 10_000].randomElement(using: &limits)!
        }
    }

    private var nowNs: UInt64 { rig.clock.now().nanoseconds }

    mutating func step() async throws {
        switch Int.random(in: 0..<100, using: &random) {
        case 0..<30: await publish()
        case 30..<60: try await lease()
        case 60..<88: acknowledge()
        case 88..<96: rig.clock.advance(ms: Int.random(in: 0...700, using: &random))
        case 96..<98:
            try await rig.queue.flush()
            flushed()
        default: try await crash()
        }
        let open = known.values.count { !$0.isDone }
        if rig.queue.depth.messages != open {
            fault = fault ?? "depth \(rig.queue.depth) beside \(open) open messages"
        }
    }

    private mutating func publish() async {
        var messages: [QueueMessage] = []
        for _ in 0..<Int.random(in: 1...8, using: &random) {
            number += 1
            messages.append(
                QueueMessage(id: UUIDv7(high: 1, low: number), body: Array("body \(number)".utf8)))
        }
        if let error = await refusal(messages) {
            let open = known.values.count { !$0.isDone }
            switch error {
            case .full where open + messages.count > rig.limits.messagesMax: return
            case .tooLarge where messages.count > rig.limits.messagesMax: return
            default:
                fault = fault ?? "\(error), with \(open) open and \(messages.count) more"
                return
            }
        }
        for message in messages { known[message.id.low] = Known() }
    }

    private func refusal(_ messages: [QueueMessage]) async -> QueueError? {
        do throws(QueueError) {
            try await rig.queue.publish(messages)
            return nil
        } catch {
            return error
        }
    }

    private mutating func lease() async throws {
        let max = Int.random(in: 1...12, using: &random)
        let forMs = [1, 50, 400, 5_000].randomElement(using: &random)!
        let taken = try await rig.queue.lease(max: max, forMs: forMs, waitMs: 0)
        for one in taken { take(one, forMs: forMs) }
        let free = known.values.contains {
            !$0.isDone && $0.heldUntilNs <= nowNs
        }
        if taken.count < max, free { fault = fault ?? "\(taken.count) of \(max) handed out, others are free" }
    }

    private mutating func take(_ one: LeasedMessage, forMs: Int) {
        let id = one.message.id.low
        guard var message = known[id] else {
            fault = fault ?? "\(id) was never published"
            return
        }
        defer { known[id] = message }
        if one.message.body != Array("body \(id)".utf8) { fault = fault ?? "\(id) has another body" }
        if message.isDone { fault = fault ?? "\(id) is done and came again" }
        if message.heldUntilNs > nowNs { fault = fault ?? "\(id) is out twice" }
        if one.deliveries != message.deliveries + 1 {
            fault = fault ?? "\(id) has \(one.deliveries) deliveries, not \(message.deliveries + 1)"
        }
        if one.deliveries == 1, isOrdered {
            if lastFresh > id { fault = fault ?? "\(id) came after \(lastFresh)" }
            lastFresh = id
        }
        message.deliveries = one.deliveries
        message.heldUntilNs = nowNs + UInt64(forMs) * 1_000_000
        message.lease = one.lease
    }

    private mutating func some() -> (UInt64, QueueLease)? {
        let candidates = known.filter { $0.value.lease != nil }.keys.sorted()
        guard let id = candidates.randomElement(using: &random), let lease = known[id]?.lease else {
            return nil
        }
        return (id, lease)
    }

    private mutating func acknowledge() {
        for _ in 0..<Int.random(in: 1...6, using: &random) {
            guard let (id, lease) = some() else { return }
            let wasOpen = !known[id]!.isDone
            if rig.queue.acknowledge(lease) != wasOpen { fault = fault ?? "\(id) done twice, or not at all" }
            known[id]?.isDone = true
        }
    }

    private mutating func flushed() {
        for id in known.keys {
            known[id]!.isDoneForGood = known[id]!.isDone
            known[id]!.deliveriesFlushed = known[id]!.deliveries
        }
    }

    /// With a flush before it everything has to be as it was; without one what was not committed may come
    /// again, and this model then takes the queue's word for it.
    private mutating func crash() async throws {
        guard rig.backend == .rocksdb else { return }
        let isFlushed = Bool.random(using: &random)
        if isFlushed {
            try await rig.queue.flush()
            flushed()
        }
        try await rig.crash()
        isOrdered = false
        let all = try await look()
        for id in known.keys.sorted() {
            let isThere = all[id] != nil
            if isThere, known[id]!.isDoneForGood { fault = fault ?? "\(id) was undone by a crash" }
            if !isThere, !known[id]!.isDone { fault = fault ?? "\(id) was lost by a crash" }
            known[id]!.isDone = !isThere
            known[id]!.isDoneForGood = !isThere
            known[id]!.heldUntilNs = 0
            guard let found = all[id] else { continue }
            let range = known[id]!.deliveriesFlushed...known[id]!.deliveries
            if !range.contains(found) { fault = fault ?? "\(id): \(found) deliveries, not \(range)" }
            known[id]!.deliveries = found
            known[id]!.deliveriesFlushed = found
        }
        if let strange = all.keys.first(where: { known[$0] == nil }) { fault = fault ?? "\(strange) is new" }
        for id in known.keys { known[id]!.lease = nil }
    }

    /// Deliveries of all messages that are there, read by another queue over a copy of the rows.
    private func look() async throws -> [UInt64: Int] {
        let copy = MemoryStore()
        var batch = StoreBatch()
        try rig.inner.scan(.queue, from: [], below: nil, reversed: false) { key, value in
            batch.put(.queue, key, value)
            return true
        }
        try copy.write(batch, durably: true)
        let writer = StoreWriter(copy, syncMode: .fsync)
        let clock = ManualQueueClock()
        let queue = try StoredMessageQueue(
            name: "q", copy, writer: writer, limits: rig.limits, clock: clock)
        var found: [UInt64: Int] = [:]
        for one in try await queue.lease(max: .max, forMs: 1, waitMs: 0) {
            found[one.message.id.low] = one.deliveries - 1
        }
        await writer.stop()
        return found
    }

    /// Everything that is open comes out in the end.
    mutating func drain() async throws {
        rig.clock.advance(ms: 100_000)
        while case let taken = try await rig.queue.lease(max: 50, forMs: 1_000, waitMs: 0), !taken.isEmpty {
            for one in taken { take(one, forMs: 1_000) }
            rig.queue.acknowledge(taken.leases)
            for one in taken { known[one.message.id.low]?.isDone = true }
        }
        let left = known.filter { !$0.value.isDone }.keys.sorted()
        if !left.isEmpty { fault = fault ?? "\(left) never came" }
        if rig.queue.depth != QueueDepth() { fault = fault ?? "\(rig.queue.depth) is left" }
        await rig.end()
    }
}

@Suite("Message queues against a model", .timeLimit(.minutes(5)))
struct MessageQueueModelTests {
    @Test(arguments: QueueBackend.allCases) func `random operations`(backend: QueueBackend) async throws {
        for _ in 0..<15 {
            let seed = UInt64.random(in: 0...(.max))
            var model = try Model(backend, seed: seed)
            var step = 0
            while step < 400, model.fault == nil {
                try await model.step()
                step += 1
            }
            if model.fault == nil { try await model.drain() } else { await model.rig.end() }
            guard model.fault == nil else {
                Issue.record("seed \(seed), step \(step): \(model.fault ?? "")")
                return
            }
        }
    }

    @Test func `a cursor and its gaps are the set of what is done`() {
        let seed = UInt64.random(in: 0...(.max))
        var random = SeededRandom(seed: seed)
        for round in 0..<200 {
            var machine = AcknowledgementMachine()
            var (rows, done, below) = (Set<UInt64>(0..<300), Set<UInt64>(), UInt64(0))
            var left = Array(rows)
            while !left.isEmpty {
                let place = min(left.count - 1, Int.random(in: 0..<40, using: &random))
                let index = Bool.random(using: &random) ? left.firstIndex(of: left.min()!)! : place
                machine.acknowledge(left[index])
                done.insert(left.remove(at: index))
                guard Int.random(in: 0..<5, using: &random) == 0, let changes = machine.take() else {
                    continue
                }
                below = changes.acknowledgedBelow
                rows.subtract(changes.gaps)
                let open = rows.filter { $0 >= below }
                guard open == Set<UInt64>(0..<300).subtracting(done), changes.deliveredBelow >= below else {
                    Issue.record("seed \(seed), round \(round): \(changes)")
                    return
                }
            }
            let end = machine.take()
            #expect(end.map(\.acknowledgedBelow) ?? below == 300 && machine.take() == nil)
        }
    }
}
