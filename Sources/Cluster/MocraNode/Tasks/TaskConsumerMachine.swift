import MocraBrokers
import MocraFastPath

/// Decides when a node takes tasks from the broker, and when it starts, retries, dead-letters and
/// acknowledges each of them.
///
/// A task holds a *slot* while it is dispatched or running. The node prefetches only a few tasks beyond its
/// free slots, so that a backlog stays in the broker, where other nodes can take it. Tasks that cannot make
/// progress (in backoff, or of a paused module) give up their slot, and count only against the capacity.
struct TaskConsumerMachine: ~Copyable {
    /// Identifies one delivery of a message.
    typealias Ticket = Int

    struct Limits: Sendable, Equatable {
        var slots: Int
        /// Unacknowledged tasks, in any phase.
        var capacity: Int
        var capacityBytes: Int
        var retriesMax: Int
        /// The first retry's delay, which doubles with each further retry.
        var backoffMs: Int
    }

    /// How an attempt ended.
    enum Outcome: Sendable, Equatable {
        case done
        /// The attempt counts against the retries.
        case failed
        /// No retry can succeed.
        case invalid
        /// This node or its cluster cannot take any task now. The task keeps its slot and its retries.
        case overloaded
        /// Only this task has to wait. It keeps its retries.
        case postponed(ms: Int)
    }

    enum Event: Sendable, Equatable {
        case received(Ticket, BrokerPosition, bytes: Int)
        case ended(Ticket, Outcome)
        /// The task's run is held up by a pause, a gate or a circuit breaker, or no longer is.
        case blocked(Ticket, Bool)
        /// The task's dead letter is stored, or its run ended while the node was stopping.
        case finished(Ticket)
        /// These partitions move to another node once their running tasks have ended.
        case revoking([Int32])
        case revoked([Int32])
        /// Whether the node takes work: it has warmed up, and is neither paused nor stopping. It is sent
        /// periodically, which also starts the retries that are due.
        case accepting(Bool)
    }

    enum Action: Sendable, Equatable {
        case attempt(Ticket)
        case deadLetter(Ticket)
        case acknowledge(BrokerPosition)
        /// The last action for a ticket.
        case release(Ticket)
        case setPaused(Bool)
        /// No task of the partitions that are being revoked is still in progress.
        case handOver
    }

    private enum Phase: Equatable {
        case prefetched
        case running(isBlocked: Bool)
        case overloaded(until: LoopInstant)
        case delayed(until: LoopInstant)
        case deadLettering
    }

    private struct Delivery {
        let position: BrokerPosition
        let bytes: Int
        var phase = Phase.prefetched
        var failures = 0
        var overloads = 0
        /// False once another member may have the message. Its run continues, but is neither retried nor
        /// acknowledged.
        var isOwned = true

        var holdsSlot: Bool {
            switch phase {
            case .running(let isBlocked): !isBlocked
            case .overloaded: true
            case .prefetched, .delayed, .deadLettering: false
            }
        }

        /// Whether it is on its way to an acknowledgement, and would be repeated by another node.
        var isInProgress: Bool { isOwned && (phase == .running(isBlocked: false) || phase == .deadLettering) }
    }

    private static let overloadBackoff: RetrySchedule = .exponential(baseMs: 100, maxMs: 5_000)

    private var limits: Limits
    private var deliveries: [Ticket: Delivery] = [:]
    private var prefetched: LocalQueue<Ticket>
    private var prefetchMark: WatermarkMachine
    private var capacityMark: WatermarkMachine
    private var isAccepting = false
    /// The partitions that are being revoked.
    private var leaving: [Int32] = []
    /// Starts as true, so the driver must pause the consumer before the first event.
    private(set) var isPaused = true
    private(set) var bytes = 0

    init(_ limits: Limits) {
        self.limits = limits
        // One more than the capacity, for the message of a `receive` that began before a pause.
        prefetched = LocalQueue(capacity: limits.capacity + 1)
        prefetchMark = WatermarkMachine(.init(messagesHigh: max(1, limits.slots / 2)))
        capacityMark = WatermarkMachine(
            .init(
                messagesHigh: limits.capacity, messagesLow: limits.capacity * 3 / 4,
                bytesHigh: limits.capacityBytes))
    }

    /// Unacknowledged tasks.
    var count: Int { deliveries.count }

    /// Whether a task would be repeated if the node stopped now.
    var hasTasksInProgress: Bool { deliveries.values.contains(where: \.isInProgress) }

    /// Whether backpressure has paused the consumer.
    var isPressured: Bool { prefetchMark.isPressured || capacityMark.isPressured }

    /// How many messages the next `receive` may return; 0: do not call it.
    var receiveLimit: Int {
        guard count <= limits.capacity else { return 0 }
        // A paused consumer still has to hear of rebalances.
        guard !isPaused else { return 1 }
        let wanted = max(0, freeSlots) + prefetchMark.configuration.messagesHigh - prefetched.count
        let fitting = (limits.capacityBytes - bytes) / TaskDecoder.bytesMax
        return max(1, min(wanted, limits.capacity - count, fitting))
    }

    private var freeSlots: Int { limits.slots - deliveries.values.count(where: \.holdsSlot) }

    /// Applies reloaded limits. The capacity stays as it was.
    mutating func reconfigure(_ new: Limits) {
        (limits.slots, limits.retriesMax, limits.backoffMs) = (new.slots, new.retriesMax, new.backoffMs)
    }

    mutating func handle(_ event: Event, at now: LoopInstant) -> [Action] {
        var actions: [Action] = []
        switch event {
        case .received(let ticket, let position, let size):
            // A position can repeat if the topic is recreated. The old message must then not acknowledge it.
            actions = disown { $0.position == position }
            deliveries[ticket] = Delivery(position: position, bytes: size)
            bytes += size
            enqueue(ticket)
        case .ended(let ticket, let outcome): actions = end(ticket, outcome, at: now)
        case .blocked(let ticket, let isBlocked):
            if case .running? = deliveries[ticket]?.phase {
                deliveries[ticket]?.phase = .running(isBlocked: isBlocked)
            }
        case .finished(let ticket): actions = finish(ticket)
        case .revoking(let partitions): leaving = partitions
        case .revoked(let partitions):
            leaving.removeAll(where: partitions.contains)
            actions = disown { partitions.contains($0.position.partition) }
        case .accepting(let value): isAccepting = value
        }
        if !leaving.isEmpty { actions += handOver() }
        if isAccepting { actions += startAttempts(at: now) }
        _ = prefetchMark.level(messages: prefetched.count, bytes: 0)
        _ = capacityMark.level(messages: count, bytes: bytes)
        if isPaused != (isPressured || !isAccepting) {
            isPaused.toggle()
            actions.append(.setPaused(isPaused))
        }
        return actions
    }

    private mutating func enqueue(_ ticket: Ticket) {
        guard prefetched.trySend(ticket) == nil else { preconditionFailure("receiveLimit was exceeded") }
    }

    private mutating func end(_ ticket: Ticket, _ outcome: Outcome, at now: LoopInstant) -> [Action] {
        guard var delivery = deliveries[ticket], case .running = delivery.phase else { return [] }
        guard delivery.isOwned else { return finish(ticket) }
        switch outcome {
        case .done: return finish(ticket)
        case .failed where delivery.failures < limits.retriesMax:
            let backoff: RetrySchedule = .exponential(baseMs: limits.backoffMs, maxMs: 60_000)
            let delayMs: Int = backoff.waitMs(retry: delivery.failures, random: 0)
            delivery.failures += 1
            delivery.phase = .delayed(until: now.advanced(byMs: max(delayMs, limits.backoffMs)))
        case .failed, .invalid: delivery.phase = .deadLettering
        case .overloaded:
            let delayMs: Int = Self.overloadBackoff.waitMs(retry: delivery.overloads, random: 0)
            delivery.overloads += 1
            delivery.phase = .overloaded(until: now.advanced(byMs: delayMs))
        case .postponed(let ms): delivery.phase = .delayed(until: now.advanced(byMs: ms))
        }
        deliveries[ticket] = delivery
        return delivery.phase == .deadLettering ? [.deadLetter(ticket)] : []
    }

    private mutating func finish(_ ticket: Ticket) -> [Action] {
        guard let delivery = deliveries.removeValue(forKey: ticket) else { return [] }
        bytes -= delivery.bytes
        return (delivery.isOwned ? [.acknowledge(delivery.position)] : []) + [.release(ticket)]
    }

    /// Leaves every task that is not in progress to the partitions' next owner.
    private mutating func handOver() -> [Action] {
        let partitions = leaving
        let actions = disown { partitions.contains($0.position.partition) && !$0.isInProgress }
        guard
            !deliveries.values.contains(where: {
                $0.isInProgress && partitions.contains($0.position.partition)
            })
        else { return actions }
        leaving = []
        return actions + [.handOver]
    }

    /// Drops the matching tasks that wait, and lets the others end without an acknowledgement.
    private mutating func disown(where matches: (Delivery) -> Bool) -> [Action] {
        let tickets = deliveries.filter { matches($0.value) }.keys.sorted()
        guard !tickets.isEmpty else { return [] }
        var actions: [Action] = []
        for ticket in tickets {
            deliveries[ticket]?.isOwned = false
            switch deliveries[ticket]?.phase {
            case .prefetched?, .overloaded?, .delayed?: actions += finish(ticket)
            case .running?, .deadLettering?, nil: break
            }
        }
        for _ in 0..<prefetched.count {
            if let ticket = prefetched.tryReceive(), deliveries[ticket] != nil { enqueue(ticket) }
        }
        return actions
    }

    /// Retries go before new tasks, since they hold back their partition's committed offset.
    private mutating func startAttempts(at now: LoopInstant) -> [Action] {
        var (tickets, due): ([Ticket], [Ticket]) = ([], [])
        for (ticket, delivery) in deliveries {
            switch delivery.phase {
            case .overloaded(let until): if until <= now { tickets.append(ticket) }
            case .delayed(let until): if until <= now { due.append(ticket) }
            case .prefetched, .running, .deadLettering: break
            }
        }
        tickets.sort()
        due.sort(by: >)
        var free = freeSlots
        while free > 0, let ticket = due.popLast() ?? prefetched.tryReceive() {
            tickets.append(ticket)
            free -= 1
        }
        for ticket in tickets { deliveries[ticket]?.phase = .running(isBlocked: false) }
        return tickets.map(Action.attempt)
    }
}
