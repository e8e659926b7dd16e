// Which message is handed out next, who has it until when, what comes back: the rules of every queue here.
// Must not know a clock, a disk, or who waits. Time comes in; slots and numbers go out.

import MocraFastPath
import MocraStore

/// The messages of a queue, from the moment they are published to their acknowledgement.
///
/// Redeliveries go first, then the other messages in order.
///
/// Complexity: O(1) per message.
struct LeaseMachine: Sendable {
    /// A message and what is known of it.
    struct Entry: Sendable {
        var id: UUIDv7
        /// Nil: it is not in memory.
        var body: [UInt8]?
        var bodyBytes: Int
        /// Its position on disk; unused in memory.
        var sequence: UInt64 = 0
        /// Times it was handed out.
        var deliveries: UInt32 = 0

        /// The cursor records first deliveries, so only later ones need a row.
        var hasDeliveryRow: Bool { deliveries > 1 }
    }

    /// A message that was handed out, and its entry as it is now.
    struct Handed: Sendable {
        var lease: QueueLease
        var entry: Entry
    }

    private enum Phase: Sendable { case free, ready, leased }

    private struct Slot: Sendable {
        var phase = Phase.free
        var generation: UInt32 = 0
        var entry: Entry?
        /// While it is leased: until when, and its neighbours in the list of its duration.
        var deadline = LoopInstant(nanoseconds: 0)
        var durationMs = 0
        var previous: Int32 = -1
        var next: Int32 = -1
    }

    /// A slot at a certain time of its life: a waiting list may name one that is free by now.
    private struct Reference: Sendable {
        var slot: Int32
        var generation: UInt32
        /// Deliveries when it was put in the list: another number means that it was listed again.
        var deliveries: UInt32
    }

    /// The leases of one duration, the first to run out first.
    private struct Leases: Sendable {
        var head: Int32 = -1
        var tail: Int32 = -1
    }

    let limits: MessageQueueLimits
    private(set) var depth = QueueDepth()
    /// Bodies in memory. Units: bytes.
    private(set) var memoryBytes = 0
    private var reservedMessages = 0
    private var reservedBytes = 0
    private var slots: [Slot] = []
    private var free: [Int32] = []
    private var fresh = FirstInFirstOut<Reference>()
    private var again = FirstInFirstOut<Reference>()
    private var leases: [Int: Leases] = [:]
    private var now = LoopInstant(nanoseconds: 0)

    init(_ limits: MessageQueueLimits) {
        self.limits = limits
    }

    // MARK: Room

    /// Whether so much ever fits.
    func fits(messages: Int, bytes: Int) -> Bool {
        messages <= limits.messagesMax && bytes <= limits.bytesMax
    }

    /// Keeps room for messages that are on their way, if there is some.
    mutating func reserve(messages: Int, bytes: Int) -> Bool {
        guard depth.messages + reservedMessages + messages <= limits.messagesMax,
            depth.bytes + reservedBytes + bytes <= limits.bytesMax
        else { return false }
        reservedMessages += messages
        reservedBytes += bytes
        return true
    }

    /// What was reserved arrives now, or never does.
    mutating func release(messages: Int, bytes: Int) {
        reservedMessages -= messages
        reservedBytes -= bytes
    }

    // MARK: Events

    /// A message was published.
    mutating func insert(_ entry: Entry) {
        let index = take()
        slots[index].entry = entry
        depth.bytes += entry.bodyBytes
        memoryBytes += entry.body == nil ? 0 : entry.bodyBytes
        makeReady(index)
    }

    /// Hands out what is ready, up to `max`.
    mutating func lease(max: Int, forMs: Int, at instant: LoopInstant) -> [Handed] {
        advance(to: instant)
        var handed: [Handed] = []
        while handed.count < max, let index = next() {
            slots[index].phase = .leased
            slots[index].entry!.deliveries &+= 1
            depth.ready -= 1
            depth.leased += 1
            link(index, durationMs: forMs)
            let entry = slots[index].entry!
            handed.append(
                Handed(
                    lease: QueueLease(
                        slot: Int32(index), generation: slots[index].generation,
                        deliveries: entry.deliveries),
                    entry: entry))
        }
        return handed
    }

    /// The message of this lease is done, whoever has it now. Nil where it is not known any more.
    mutating func acknowledge(_ lease: QueueLease) -> Entry? {
        guard let index = index(lease), let entry = slots[index].entry else { return nil }
        switch slots[index].phase {
        case .free: return nil
        case .ready: depth.ready -= 1
        case .leased:
            unlink(index)
            depth.leased -= 1
        }
        depth.bytes -= entry.bodyBytes
        memoryBytes -= entry.body == nil ? 0 : entry.bodyBytes
        slots[index].phase = .free
        slots[index].entry = nil
        slots[index].generation &+= 1
        free.append(Int32(index))
        return entry
    }

    /// Leases run out.
    mutating func advance(to instant: LoopInstant) {
        now = max(now, instant)
        for durationMs in leases.keys {
            while let head = leases[durationMs]?.head, head >= 0, slots[Int(head)].deadline <= now {
                unlink(Int(head))
                depth.leased -= 1
                makeReady(Int(head))
            }
        }
    }

    // MARK: Queries

    /// When `advance` has something to do next; nil: nothing runs.
    var nextDeadline: LoopInstant? {
        var earliest: LoopInstant?
        for list in leases.values {
            let deadline = slots[Int(list.head)].deadline
            earliest = min(earliest ?? deadline, deadline)
        }
        return earliest
    }

    // MARK: Private

    private func index(_ lease: QueueLease) -> Int? {
        let index = Int(lease.slot)
        guard slots.indices.contains(index), slots[index].generation == lease.generation,
            slots[index].phase != .free
        else { return nil }
        return index
    }

    private func index(_ reference: Reference, _ phase: Phase) -> Int? {
        let slot = slots[Int(reference.slot)]
        guard slot.generation == reference.generation, slot.phase == phase,
            slot.entry?.deliveries == reference.deliveries
        else { return nil }
        return Int(reference.slot)
    }

    private mutating func take() -> Int {
        if let index = free.popLast() { return Int(index) }
        slots.append(Slot())
        return slots.count - 1
    }

    private func reference(_ index: Int) -> Reference {
        Reference(
            slot: Int32(index), generation: slots[index].generation,
            deliveries: slots[index].entry!.deliveries)
    }

    private mutating func makeReady(_ index: Int) {
        slots[index].phase = .ready
        depth.ready += 1
        let entry = slots[index].entry!
        let reference = reference(index)
        if entry.deliveries > 0 {
            again.append(reference)
        } else {
            fresh.append(reference)
        }
    }

    /// The next message to hand out.
    private mutating func next() -> Int? {
        guard depth.ready > 0 else { return nil }
        while let reference = again.popFirst() ?? fresh.popFirst() {
            if let index = index(reference, .ready) { return index }
        }
        preconditionFailure("a message that is ready is in a list")
    }

    private mutating func link(_ index: Int, durationMs: Int) {
        slots[index].deadline = now.advanced(byMs: durationMs)
        slots[index].durationMs = durationMs
        var list = leases[durationMs] ?? Leases()
        slots[index].previous = list.tail
        slots[index].next = -1
        if list.tail >= 0 { slots[Int(list.tail)].next = Int32(index) } else { list.head = Int32(index) }
        list.tail = Int32(index)
        leases[durationMs] = list
    }

    private mutating func unlink(_ index: Int) {
        let (slot, durationMs) = (slots[index], slots[index].durationMs)
        guard var list = leases[durationMs] else { preconditionFailure("a lease stands in a list") }
        if slot.previous >= 0 { slots[Int(slot.previous)].next = slot.next } else { list.head = slot.next }
        if slot.next >= 0 {
            slots[Int(slot.next)].previous = slot.previous
        } else {
            list.tail = slot.previous
        }
        leases[durationMs] = list.head < 0 ? nil : list
    }
}
