import Logging
import MocraBrokers
import MocraEngine
import MocraFastPath

/// Runs the actions of `TaskConsumerMachine` for one member of the task topic's consumer group.
actor TaskConsumer {
    private typealias Ticket = TaskConsumerMachine.Ticket

    /// How often backoffs and pauses are checked.
    private static let tickMs = 100
    /// How far ahead a task's `not_before` may be.
    private static let delayMsMax: UInt64 = 86_400_000
    /// A persistent overload is logged this often.
    private static let overloadLogMs = 30_000

    private let name: String
    private let group: any GroupConsumer
    private let runs: TaskRuns
    private let letters: TaskDeadLetters
    private let log: Logger
    /// Whether the node has warmed up and is not stopping.
    private let isOpen: @Sendable () -> Bool
    private let identifiers = UUIDv7Generator()
    private var machine: TaskConsumerMachine
    private var deliveries: [Ticket: TaskDelivery] = [:]
    private var jobs: [Ticket: Task<Void, Never>] = [:]
    private var lastTicket = 0
    private var blocked: Set<Ticket> = []
    private var overloadLoggedAt: LoopInstant?
    private var counts = TaskQueueFigures()

    init(
        name: String, _ group: any GroupConsumer, _ runs: TaskRuns, _ letters: TaskDeadLetters, _ log: Logger,
        isOpen: @escaping @Sendable () -> Bool
    ) {
        self.name = name
        self.group = group
        self.runs = runs
        self.letters = letters
        self.log = log
        self.isOpen = isOpen
        machine = TaskConsumerMachine(.init(runs.manager.setup.configuration))
        group.setPaused(true)
    }

    var figures: TaskQueueFigures {
        var figures = counts
        (figures.inFlight, figures.bytes) = (machine.count, machine.bytes)
        figures.isPaused = machine.isPressured || group.saturatedPartitions > 0
        return figures
    }

    /// Consumes until the task is cancelled.
    func run(onFailure: @Sendable (BrokerError) -> Void) async {
        async let ticking: Void = tick()
        while !Task.isCancelled {
            preconditionIsolated()
            let limit = machine.receiveLimit
            guard limit > 0 else {
                try? await Task.sleep(for: .milliseconds(Self.tickMs))
                continue
            }
            switch await group.receive(limit: limit) {
            case .messages(let messages)?: for message in messages { take(message) }
            case .assigned(let partitions)?:
                counts.partitions.formUnion(partitions)
                if !partitions.isEmpty { log.info("reading \(name).task, partitions \(partitions.sorted())") }
            case .revoking(let partitions)?: handle(.revoking(partitions))
            case .revoked(let partitions)?:
                counts.partitions.subtract(partitions)
                handle(.revoked(partitions))
            case .failure(let error)?: onFailure(error)
            case nil: return await ticking
            }
        }
        await ticking
    }

    /// Starts no more tasks, and gives those in progress a moment to end, so that no other node repeats them.
    func drain() async {
        handle(.accepting(false))
        let deadline = LoopInstant.now().advanced(byMs: GroupOptions.handoverMs)
        while machine.hasTasksInProgress, .now() < deadline {
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else { return }
            preconditionIsolated()
        }
    }

    /// Acknowledges the runs that ended while the node drained, and returns the other tasks to the group.
    /// Call it after the runs have stopped.
    func close() async {
        let finished = await runs.manager.finishedRuns(among: deliveries.values.compactMap(\.run?.id))
        for (ticket, delivery) in deliveries where delivery.run.map({ finished.contains($0.id) }) == true {
            handle(.finished(ticket))
        }
        for job in jobs.values { job.cancel() }
        await group.close()
    }

    private func tick() async {
        var saturated = 0
        // The sleep fails only when the task is cancelled.
        repeat {
            preconditionIsolated()
            let before = exchange(&saturated, with: group.saturatedPartitions)
            counts.enforced["max_inflight_per_partition", default: 0] += max(0, saturated - before)
            let manager = runs.manager
            let started = deliveries.compactMapValues(\.run?.id)
            let ids = started.isEmpty ? [] : await manager.blockedRuns(among: Array(started.values))
            let now = Set(started.filter { ids.contains($0.value) }.keys)
            for ticket in now.union(blocked).sorted() { handle(.blocked(ticket, now.contains(ticket))) }
            blocked = now
            let isPaused = await manager.isNodePaused
            machine.reconfigure(.init(manager.setup.configuration))
            handle(.accepting(isOpen() && !isPaused))
        } while (try? await Ticks.next(every: .milliseconds(Self.tickMs))) != nil
    }

    private func take(_ message: BrokerMessage) {
        let delivery = TaskDelivery(message, TaskDecoder(namespace: name))
        counts.operations["receive", default: 0] += 1
        if message.record.value.count > TaskDecoder.bytesMax { counts.enforced["task_size", default: 0] += 1 }
        if message.isRedelivered { counts.operations["redeliver", default: 0] += 1 }
        if delivery.task.envelope != nil,
            EnvelopeCodec(of: message.record.value.span) != runs.manager.setup.configuration.channel.codec
        {
            counts.codecMismatches += 1
        }
        lastTicket += 1
        deliveries[lastTicket] = delivery
        handle(.received(lastTicket, message.position, bytes: delivery.message.record.value.count))
    }

    private func handle(_ event: TaskConsumerMachine.Event) {
        let wasPressured = machine.isPressured
        for action in machine.handle(event, at: .now()) {
            switch action {
            case .attempt(let ticket): jobs[ticket] = Task { handle(.ended(ticket, await attempt(ticket))) }
            case .deadLetter(let ticket): jobs[ticket] = Task { await deadLetter(ticket) }
            case .acknowledge(let position):
                group.acknowledge(position)
                counts.operations["ack", default: 0] += 1
            case .release(let ticket): (deliveries[ticket], jobs[ticket]) = (nil, nil)
            case .setPaused(let isPaused): group.setPaused(isPaused)
            case .handOver: group.handOver()
            }
        }
        if machine.isPressured, !wasPressured { counts.pauses += 1 }
    }

    private func attempt(_ ticket: Ticket) async -> TaskConsumerMachine.Outcome {
        guard let delivery = deliveries[ticket] else { return .done }
        guard let order = delivery.task.order else {
            fail(ticket, .decode, delivery.task.error)
            return .invalid
        }
        if let reason = runs.manager.setup.regions?.refusal(of: order.account) {
            deliveries[ticket]?.isForeign = true
            fail(ticket, .config, reason)
            return .invalid
        }
        if let notBefore = delivery.task.envelope?.notBefore, notBefore > Self.nowMs {
            guard notBefore &- Self.nowMs <= Self.delayMsMax else {
                // It would count as in flight until then, and enough such tasks block their partition.
                fail(ticket, .decode, "not_before is more than 24 hours away; its unit is milliseconds")
                return .invalid
            }
            // Waits at most a minute at a time, since the wall clock may be adjusted.
            return .postponed(ms: Int(min(notBefore &- Self.nowMs, 60_000)))
        }
        if let kind = delivery.unretriedError {
            deliveries[ticket]?.unretriedError = nil
            counts.retries[.init(module: label(of: order), kind: kind), default: 0] += 1
        }
        switch await runs.attempt(order, observe: { deliveries[ticket]?.run = $0 }) {
        case .done: return .done
        case .postponed(let ms): return .postponed(ms: ms)
        case .failed(let kind, let reason):
            fail(ticket, kind, reason)
            return .failed
        case .overloaded(let reason):
            if isOpen(), overloadLoggedAt?.milliseconds(to: .now()) ?? .max >= Self.overloadLogMs {
                overloadLoggedAt = .now()
                log.warning("tasks are waiting: \(reason)")
            }
            return .overloaded
        }
    }

    private func fail(_ ticket: Ticket, _ kind: ErrorKind, _ reason: String) {
        counts.operations["nack", default: 0] += 1
        deliveries[ticket]?.fail(kind, reason, atMs: Self.nowMs)
    }

    /// The task stays unacknowledged until the broker has stored its dead letter.
    private func deadLetter(_ ticket: Ticket) async {
        guard let delivery = deliveries[ticket] else { return }
        let letter = delivery.deadLetter(
            id: identifiers.next(), namespace: name, topic: "\(name).task", nodeID: runs.manager.setup.nodeID)
        guard await letters.publishUntilStored(letter, of: delivery.place) else { return }
        counts.deadLettered[letter.kind, default: 0] += 1
        let retriesMax = runs.manager.setup.configuration.channel.nackMaxRetries
        if delivery.task.order != nil, !delivery.isForeign, delivery.attempts > retriesMax {
            counts.enforced["nack_max_retries", default: 0] += 1
        }
        handle(.finished(ticket))
    }

    /// The task's module, or `unknown`. Producers choose the names, which must not make labels unbounded.
    private func label(of order: RunOrder) -> String {
        let known = runs.manager.setup.modules.map(\.name)
        return order.modules.first.flatMap { known.contains($0) ? $0 : nil } ?? "unknown"
    }

    private static var nowMs: UInt64 { UInt64(clamping: WallClockInstant.now().milliseconds) }
}

extension TaskConsumerMachine.Limits {
    /// The machine visits every task for each event, so the capacity has an upper bound of its own.
    fileprivate init(_ configuration: EngineConfiguration) {
        let channel = configuration.channel
        self.init(
            slots: configuration.crawler.taskConcurrency, capacity: min(channel.capacity, 16_384),
            capacityBytes: channel.capacityBytes, retriesMax: channel.nackMaxRetries,
            backoffMs: channel.nackBackoffMs)
    }
}
