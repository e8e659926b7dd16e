// A queue's messages and who waits: for room, or for something to hand out.
// Must not know a disk or a clock. What it gives back as `QueueWakes` is called without the lock.

import MocraFastPath
import MocraStore

/// Who is to be called once the lock is given back.
struct QueueWakes {
    typealias Leased = Result<[LeaseMachine.Handed], QueueError>

    fileprivate var leased: [(Awaiter<Leased>, Leased)] = []
    fileprivate var room: [(Awaiter<QueueError?>, QueueError?)] = []

    consuming func call() {
        for (continuation, result) in leased { continuation.resume(result) }
        for (continuation, error) in room { continuation.resume(error) }
    }
}

/// State of a queue, behind its owner's lock.
struct QueueCore {
    private struct LeaseWaiter {
        var number: UInt64
        var max: Int
        var forMs: Int
        var until: LoopInstant
        var continuation: Awaiter<QueueWakes.Leased>
    }

    private struct RoomWaiter {
        var number: UInt64
        var messages: Int
        var bytes: Int
        var continuation: Awaiter<QueueError?>
    }

    private static let alarmMsMax = 1_000

    var machine: LeaseMachine
    /// What a queue on the disk has to write; nil: nothing is ever written.
    var journal: QueueJournalMachine?
    /// Set once: everything asked for later gets it.
    private(set) var ended: QueueError?
    private var leaseWaiters = FirstInFirstOut<LeaseWaiter>()
    private var roomWaiters = FirstInFirstOut<RoomWaiter>()
    /// Those whose task was cancelled before they began to wait.
    private var cancelled: Set<UInt64> = []
    private var lastNumber: UInt64 = 0
    /// When the owner's alarm rings next.
    private var alarm: LoopInstant?

    init(_ limits: MessageQueueLimits, journal: QueueJournalMachine? = nil) {
        machine = LeaseMachine(limits)
        self.journal = journal
    }

    /// The name of a wait, for its cancellation.
    mutating func number() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    // MARK: Room

    /// Nil: there is room, and it is kept. Who comes while others wait waits behind them.
    mutating func reserve(messages: Int, bytes: Int, queue: String) -> QueueError? {
        if let ended { return ended }
        guard machine.fits(messages: messages, bytes: bytes) else {
            return .tooLarge(queue: queue, bytes: bytes, bytesMax: machine.limits.bytesMax)
        }
        guard roomWaiters.isEmpty, machine.reserve(messages: messages, bytes: bytes) else {
            return .full(queue: queue)
        }
        return nil
    }

    /// Keeps room as soon as there is some. Says whether it waits; otherwise the answer is in `wakes`.
    mutating func awaitRoom(
        _ number: UInt64, messages: Int, bytes: Int, queue: String,
        _ continuation: Awaiter<QueueError?>, _ wakes: inout QueueWakes
    ) {
        guard cancelled.remove(number) == nil else {
            return wakes.room.append((continuation, .cancelled))
        }
        let error = reserve(messages: messages, bytes: bytes, queue: queue)
        guard case .full = error else { return wakes.room.append((continuation, error)) }
        roomWaiters.append(
            RoomWaiter(number: number, messages: messages, bytes: bytes, continuation: continuation))
    }

    /// Gives room to those who wait for it, in their order.
    mutating func giveRoom(_ wakes: inout QueueWakes) {
        while let waiter = roomWaiters.first {
            guard machine.reserve(messages: waiter.messages, bytes: waiter.bytes) else { return }
            _ = roomWaiters.popFirst()
            wakes.room.append((waiter.continuation, nil))
        }
    }

    /// Who waits for room.
    var publishersWaiting: Int { roomWaiters.count }

    // MARK: Leases

    /// Hands out what is ready; nil: nothing is, or others wait for it.
    mutating func lease(max: Int, forMs: Int, at now: LoopInstant) -> QueueWakes.Leased? {
        if let ended { return .failure(ended) }
        guard leaseWaiters.isEmpty else { return nil }
        let handed = handOut(max: max, forMs: forMs, at: now)
        return handed.isEmpty ? nil : .success(handed)
    }

    private mutating func handOut(max: Int, forMs: Int, at now: LoopInstant) -> [LeaseMachine.Handed] {
        let handed = machine.lease(max: max, forMs: forMs, at: now)
        if journal != nil { for one in handed { journal?.handedOut(one.entry) } }
        return handed
    }

    /// How many of these were not done yet.
    mutating func acknowledge(_ leases: [QueueLease], _ wakes: inout QueueWakes) -> Int {
        var count = 0
        for lease in leases {
            guard let entry = machine.acknowledge(lease) else { continue }
            journal?.acknowledged(entry)
            count += 1
        }
        if !roomWaiters.isEmpty { giveRoom(&wakes) }
        return count
    }

    /// Waits for something to hand out.
    mutating func awaitLease(
        _ number: UInt64, max: Int, forMs: Int, until: LoopInstant, at now: LoopInstant,
        _ continuation: Awaiter<QueueWakes.Leased>, _ wakes: inout QueueWakes
    ) {
        guard cancelled.remove(number) == nil else {
            return wakes.leased.append((continuation, .success([])))
        }
        if let result = lease(max: max, forMs: forMs, at: now) {
            return wakes.leased.append((continuation, result))
        }
        leaseWaiters.append(
            LeaseWaiter(number: number, max: max, forMs: forMs, until: until, continuation: continuation))
    }

    /// Hands out what is ready to those who wait, in their order, and lets go those who waited long enough.
    mutating func serve(at now: LoopInstant, _ wakes: inout QueueWakes) {
        machine.advance(to: now)
        while machine.depth.ready > 0, let waiter = leaseWaiters.popFirst() {
            let handed = handOut(max: waiter.max, forMs: waiter.forMs, at: now)
            wakes.leased.append((waiter.continuation, .success(handed)))
        }
        while let late = leaseWaiters.remove(where: { $0.until <= now }) {
            wakes.leased.append((late.continuation, .success([])))
        }
    }

    // MARK: Ends

    /// The task of this wait was cancelled, be it that it waits already or not yet.
    mutating func cancel(_ number: UInt64, _ wakes: inout QueueWakes) {
        if let waiter = leaseWaiters.remove(where: { $0.number == number }) {
            wakes.leased.append((waiter.continuation, .success([])))
        } else if let waiter = roomWaiters.remove(where: { $0.number == number }) {
            wakes.room.append((waiter.continuation, .cancelled))
            // It may have stood in the way of a smaller one.
            giveRoom(&wakes)
        } else {
            cancelled.insert(number)
        }
    }

    /// The wait is over; a cancellation that came too late is forgotten.
    mutating func forget(_ number: UInt64) {
        if !cancelled.isEmpty { cancelled.remove(number) }
    }

    /// Everybody who waits is told, and everybody who comes.
    mutating func end(_ error: QueueError, _ wakes: inout QueueWakes) {
        guard ended == nil else { return }
        ended = error
        while let waiter = leaseWaiters.popFirst() {
            wakes.leased.append((waiter.continuation, .failure(error)))
        }
        while let waiter = roomWaiters.popFirst() {
            wakes.room.append((waiter.continuation, error))
        }
    }

    // MARK: Alarms

    /// When to look again, where no alarm rings by then already.
    mutating func newAlarm(at now: LoopInstant) -> LoopInstant? {
        guard ended == nil else { return nil }
        var earliest = journal?.dueAt
        func include(_ instant: LoopInstant?) {
            if let instant { earliest = min(earliest ?? instant, instant) }
        }
        // Nobody has to be called for a message that comes back while nobody waits.
        if !leaseWaiters.isEmpty {
            include(machine.nextDeadline)
            leaseWaiters.forEach { include($0.until) }
        }
        // Alarms cannot be taken back. One for far away is looked for again in between, so that those which
        // turn out to be needless do not pile up.
        earliest = earliest.map { min($0, now.advanced(byMs: Self.alarmMsMax)) }
        guard let earliest, alarm.map({ earliest < $0 }) ?? true else { return nil }
        alarm = earliest
        return earliest
    }

    /// The alarm of this instant rang.
    mutating func rang(_ instant: LoopInstant) {
        if alarm == instant { alarm = nil }
    }
}
