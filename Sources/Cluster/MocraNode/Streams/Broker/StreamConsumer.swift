import Logging
import MocraBrokers
import MocraEngine
import MocraFastPath

/// Passes the messages of the stream topic to their standing runs, and acknowledges them after delivery.
/// A sharded cluster acknowledges them once they are stored, since its journals outlive any disk.
///
/// `BrokerIntakeMachine` decides what is taken and what is deferred. Each stream has its own batch in flight.
actor StreamConsumer {
    private struct Stored {
        var tasks: TaskAcknowledgementMachine = TaskAcknowledgementMachine()
        var checkAt: LoopInstant = .now()
    }

    /// The limit can be high, because a task that has ended but is not yet delivered costs only its position.
    static let inFlightPerPartitionMax: Int = 100_000
    private static let batchMax: Int = 1_000
    private static let tickMs: Int = 100
    private static let warningMs: Int = 30_000
    /// The pause after the broker has not taken a deferred batch.
    private static let deferRetryMs: Int = 5_000

    private let name: String
    private let broker: any Broker
    private let group: any GroupConsumer
    private let streams: NodeStreams
    private let letters: TaskDeadLetters
    private let log: Logger
    /// Whether the node has warmed up and is not stopping.
    private let isOpen: @Sendable () -> Bool
    private let identifiers: UUIDv7Generator = UUIDv7Generator()
    private var intake: BrokerIntakeMachine
    private var feeders: [NodeStreams.Name: Task<Void, Never>] = [:]
    /// Publishes deferred batches. Acknowledgements do not wait for it.
    private var deferring: Task<Void, Never>?
    private var defersAt: LoopInstant = .now()
    /// By run.
    private var stored: [String: Stored] = [:]
    /// The partitions that are moving to another member, and the unstarted tasks of their batches.
    private var revoking: Set<Int32> = []
    private var remainders: [BrokerTask] = []
    private var isNodePaused: Bool = false
    private var isPaused: Bool = true
    private var warnedAt: LoopInstant?

    init(
        name: String, _ broker: any Broker, _ group: any GroupConsumer, _ streams: NodeStreams,
        _ letters: TaskDeadLetters, _ log: Logger, isOpen: @escaping @Sendable () -> Bool
    ) {
        self.name = name
        self.broker = broker
        self.group = group
        self.streams = streams
        self.letters = letters
        self.log = log
        self.isOpen = isOpen
        intake = BrokerIntakeMachine(canPostpone: group.canPostpone)
        group.setPaused(true)
    }

    var deferredCount: Int { intake.deferredCount }

    private var now: BrokerIntakeMachine.Time { BrokerIntakeMachine.Time(loop: .now(), wall: .now()) }

    /// Consumes until the task is cancelled, and then returns the unacknowledged messages to the group.
    func run(onFailure: @Sendable (BrokerError) -> Void) async {
        async let ticking: Void = tick()
        while let event = await group.receive(limit: Self.batchMax) {
            preconditionIsolated()
            switch event {
            case .messages(let messages): await deadLetter(receive(messages, wereParked: false), .decode)
            case .assigned(let partitions):
                if !partitions.isEmpty {
                    log.info("reading \(letters.streamTopic), partitions \(partitions.sorted())")
                }
            case .revoking(let partitions):
                revoking.formUnion(partitions)
                await giveUpRevokedTasks()
            // Stored tasks stay, since their messages may have been deleted with the topic.
            case .revoked(let partitions):
                revoking.subtract(partitions)
                intake.messages.revoke(Set(partitions))
                _ = intake.giveUp(Set(partitions))
            case .failure(let error): onFailure(error)
            }
        }
        for feeder in feeders.values { feeder.cancel() }
        await ticking
        await deferring?.value
        await group.close()
    }

    // MARK: Intake

    private typealias Refusal = (message: Int, source: [UInt8], reason: String)

    /// Returns the messages that cannot be read.
    private func receive(_ messages: [BrokerMessage], wereParked: Bool) -> [Refusal] {
        var (invalid, now): ([Refusal], BrokerIntakeMachine.Time) = ([], now)
        for message in messages {
            do throws(StreamTaskReader.Invalid) {
                if let delayMs = intake.receive(try StreamMessage(message), wasParked: wereParked, at: now) {
                    group.postpone(message.position, byMs: delayMs)
                }
            } catch {
                invalid.append((intake.messages.nextNumber, message.record.value, error.reason))
                intake.messages.add(message, isBatch: false, taskCount: 1)
            }
        }
        startFeeders()
        updatePause()
        return invalid
    }

    private func startFeeders() {
        for stream in intake.waitingStreams where feeders[stream] == nil && isOpen() {
            feeders[stream] = Task { await self.feed(stream) }
        }
    }

    /// Stores batches in the stream until no task is ready. After a refusal it waits for one tick.
    private func feed(_ stream: NodeStreams.Name) async {
        defer { feeders[stream] = nil }
        while !Task.isCancelled, isOpen(),
            case let batch = intake.take(for: stream, limit: Self.batchMax, at: .now()), !batch.isEmpty
        {
            preconditionIsolated()
            let left = await store(batch, in: stream)
            if left.count < batch.count { intake.accepted(by: stream) }
            if !left.isEmpty { intake.refused(left, by: stream, at: now) }
            updatePause()
            // Cancellation ends the loop.
            if !left.isEmpty { try? await Task.sleep(for: .milliseconds(Self.tickMs)) }
        }
    }

    /// Returns the tasks that must be tried again.
    private func store(_ batch: [BrokerTask], in stream: NodeStreams.Name) async -> [BrokerTask] {
        var refusal = streams.manager.setup.regions?.refusal(of: stream.account)
        do throws(NodeError) {
            _ = try streams.options(of: stream.module)
        } catch {
            // After a reload, the messages of the run's unfinished tasks must still wait for it.
            if await streams.manager.read({ $0.standingRun(stream)?.state.isOver }) == false {
                streams.manager.intakeRefusals.note("\(error)", for: stream, log)
                return batch
            }
            refusal = "\(error)"
        }
        if let refusal {
            await refuse(batch.map { ($0, refusal) }, .config)
            return []
        }
        // `NodeStreams` logs why it has not taken them.
        guard let receipt = try? await streams.add(batch.map(\.task), to: stream, reportsRefusals: true)
        else {
            return batch
        }
        var (refused, left): ([(BrokerTask, String)], [BrokerTask]) = ([], [])
        for (task, verdict) in zip(batch, receipt.verdicts) {
            switch verdict {
            case nil: left.append(task)
            case .refused(let reason)?: refused.append((task, task.task.problem ?? reason))
            case _ where streams.shards != nil:
                intake.left([task], haveEnded: true, at: .now())
                release([task.message])
            default: stored[receipt.run, default: Stored()].tasks.stored(task)
            }
        }
        await refuse(refused, .decode)
        return left
    }

    private func refuse(_ tasks: [(task: BrokerTask, reason: String)], _ kind: ErrorKind) async {
        let refusals = tasks.map { task, reason -> Refusal in
            (task.message, task.source ?? StreamMessage.encode([task.task], of: task.host.stream), reason)
        }
        await deadLetter(refusals, kind)
        intake.left(tasks.map(\.task), haveEnded: true, at: .now())
    }

    /// Each message stays unacknowledged until the broker has stored its dead letter.
    private func deadLetter(_ refusals: [Refusal], _ kind: ErrorKind) async {
        for (number, source, reason) in refusals {
            guard let held = intake.messages[number] else { continue }
            let message = BrokerMessage(
                BrokerRecord(key: held.key, value: source), position: held.position, timestampMs: 0)
            var delivery = TaskDelivery(message, invalidBecause: reason)
            delivery.fail(kind, reason, atMs: UInt64(clamping: WallClockInstant.now().milliseconds))
            let letter = delivery.deadLetter(
                id: identifiers.next(), namespace: name, topic: letters.streamTopic,
                nodeID: streams.manager.setup.nodeID)
            guard await letters.publishUntilStored(letter, of: delivery.place) else { return }
            release([number])
        }
    }

    private func updatePause() {
        guard isPaused != (intake.isFull || isNodePaused || !isOpen()) else { return }
        isPaused.toggle()
        group.setPaused(isPaused)
    }

    private func tick() async {
        repeat {
            preconditionIsolated()
            isNodePaused = await streams.manager.isNodePaused
            for (run, entry) in stored where entry.checkAt <= .now() { await acknowledgeDelivered(in: run) }
            if !revoking.isEmpty { await giveUpRevokedTasks() }
            // Parked batches were decoded before, so none of them is invalid.
            _ = receive(intake.advance(to: now), wereParked: true)
            deferExcess()
        } while (try? await Ticks.next(every: .milliseconds(Self.tickMs))) != nil
    }

    // MARK: Acknowledgements

    private func release(_ messages: [Int]) {
        for number in messages {
            if let position = intake.messages.release(number) { group.acknowledge(position) }
        }
    }

    private func acknowledgeDelivered(in run: String) async {
        let before = stored[run]?.tasks.count
        let (engine, state) = await Self.look(at: run, on: streams.manager)
        guard var entry = stored.removeValue(forKey: run) else { return }
        var (ended, delivered): ([BrokerTask], [Int]) = ([], [])
        if let progress = engine?.progress(of: entry.tasks.unfinishedKeys) {
            (ended, delivered) = entry.tasks.advance(
                areOpen: progress.areOpen, lastSequence: progress.lastSequence,
                deliveredSequence: progress.deliveredSequence)
        } else if [.completed, .cancelled, nil].contains(state), entry.tasks.count == before {
            // The count must be unchanged. Otherwise a new batch has resumed the run since its state was
            // read.
            (ended, delivered) = entry.tasks.finish()
        }
        intake.left(ended, haveEnded: true, at: .now())
        release(delivered)
        // A check visits every task, so a long backlog is checked less often.
        entry.checkAt = LoopInstant.now().advanced(byMs: entry.tasks.count / 100)
        if entry.tasks.count > 0 { stored[run] = entry }
    }

    private static func look(at run: String, on manager: isolated RunManager) -> (Engine?, RunRecord.State?) {
        (manager.engines[run], manager.table.runs[run]?.state)
    }

    // MARK: Giving tasks back

    private func deferExcess() {
        guard deferring == nil, defersAt <= .now(), isOpen(), !isNodePaused else { return }
        let rests = Dictionary(grouping: exchange(&remainders, with: []), by: \.message).values
        let deferrals =
            rests.map { intake.deferral(of: $0, isForHost: false) } + intake.takeExcess(at: .now())
        guard !deferrals.isEmpty else { return }
        deferring = Task {
            defer { deferring = nil }
            let failures = await broker.append(deferrals.map(\.record), to: letters.streamTopic)
            for (index, deferral) in deferrals.enumerated() {
                if failures[index] == nil {
                    release(deferral.tasks.map(\.message))
                } else {
                    intake.restore(deferral.tasks, at: now)
                }
            }
            updatePause()
            if let error = failures.values.first { deferralFailed(error) }
        }
    }

    private func deferralFailed(_ error: BrokerError) {
        defersAt = LoopInstant.now().advanced(byMs: Self.deferRetryMs)
        guard warnedAt?.milliseconds(to: .now()) ?? .max >= Self.warningMs else { return }
        warnedAt = .now()
        log.warning("a slow host's tasks cannot go back to the topic, and may hold up other hosts: \(error)")
    }

    /// Leaves the unstarted tasks of the moving partitions to their next owner, and hands the partitions over
    /// once the started ones are delivered. The rest of a batch is sent again, or the whole would be
    /// repeated.
    private func giveUpRevokedTasks() async {
        let engines = await streams.manager.engines
        var unstarted = intake.giveUp(revoking)
        let (messages, revoking) = (intake.messages, revoking)
        for run in stored.keys {
            let tasks = stored[run]?.tasks.withdraw { task in
                messages[task.message].map { revoking.contains($0.position.partition) } ?? false
            } _: {
                engines[run]?.withdraw($0)
            }
            intake.left(tasks ?? [], haveEnded: false, at: .now())
            unstarted += tasks ?? []
        }
        for task in unstarted {
            if messages[task.message]?.isBatch == true, task.host.kind != .irregular {
                remainders.append(task)
            } else {
                intake.messages.abandon(task.message)
            }
        }
        if !revoking.isEmpty, !intake.messages.holdsAny(of: revoking) { group.handOver() }
    }
}
