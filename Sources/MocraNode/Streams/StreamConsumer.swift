import Logging
import MocraBrokers
import MocraEngine
import MocraFastPath

/// Passes the messages of the stream topic to their standing runs, and acknowledges them after delivery.
/// A sharded cluster acknowledges them once they are stored, since its journals outlive any disk.
///
/// Each stream has its own batch in flight, so one that is full or paused holds up the others only once its
/// waiting messages have used up the consumer's capacity.
actor StreamConsumer {
    /// A message that no run has stored yet.
    private struct Waiting {
        let content: StreamMessage
        /// As `epochs` had it on arrival.
        let epoch: Int
    }

    private struct Stored {
        var messages: TaskAcknowledgementMachine = TaskAcknowledgementMachine()
        var checkAt: LoopInstant = .now()
    }

    /// Stored tasks are on the disk, and cost only their position here.
    static let inFlightPerPartitionMax: Int = 100_000
    private static let batchMax: Int = 1_000
    private static let capacity: (messages: Int, bytes: Int) = (10_000, 32 << 20)
    private static let tickMs: Int = 100
    private static let warningMs: Int = 30_000

    private let name: String
    private let group: any GroupConsumer
    private let streams: NodeStreams
    private let letters: TaskDeadLetters
    private let log: Logger
    /// Whether the node has warmed up and is not stopping.
    private let isOpen: @Sendable () -> Bool
    private let identifiers: UUIDv7Generator = UUIDv7Generator()
    /// A stream is in both while it has a feeder.
    private var waiting: [NodeStreams.Name: [Waiting]] = [:]
    private var feeders: [NodeStreams.Name: Task<Void, Never>] = [:]
    private var load: (messages: Int, bytes: Int) = (0, 0)
    /// By run.
    private var stored: [String: Stored] = [:]
    /// How often each partition was revoked. A message of an earlier epoch must not be acknowledged.
    private var epochs: [Int32: Int] = [:]
    private var isNodePaused: Bool = false
    private var isPaused: Bool = true
    private var warnedAt: LoopInstant?

    init(
        name: String, _ group: any GroupConsumer, _ streams: NodeStreams, _ letters: TaskDeadLetters,
        _ log: Logger,
        isOpen: @escaping @Sendable () -> Bool
    ) {
        (self.name, self.group, self.streams, self.letters) = (name, group, streams, letters)
        (self.log, self.isOpen) = (log, isOpen)
        group.setPaused(true)
    }

    /// Consumes until the task is cancelled, and then returns the unacknowledged messages to the group.
    func run(onFailure: @Sendable (BrokerError) -> Void) async {
        async let ticking: Void = tick()
        while let event = await group.receive(limit: Self.batchMax) {
            preconditionIsolated()
            switch event {
            case .messages(let messages): await take(messages)
            case .assigned(let partitions):
                if !partitions.isEmpty {
                    log.info("reading \(letters.streamTopic), partitions \(partitions.sorted())")
                }
            // The group waits a few seconds for the tasks in progress.
            case .revoking: break
            case .revoked(let partitions):
                for partition in partitions { epochs[partition, default: 0] += 1 }
                for run in stored.keys { stored[run]?.messages.revoke(partitions) }
            case .failure(let error): onFailure(error)
            }
        }
        for feeder in feeders.values { feeder.cancel() }
        await ticking
        await group.close()
    }

    // MARK: Intake

    private func take(_ messages: [BrokerMessage]) async {
        var invalid: [(BrokerMessage, reason: String, epoch: Int)] = []
        for message in messages {
            let epoch = epochs[message.position.partition, default: 0]
            do throws(StreamTaskReader.Invalid) {
                let content = try StreamMessage(message)
                waiting[content.stream, default: []].append(Waiting(content: content, epoch: epoch))
                load = (load.messages + 1, load.bytes + message.record.value.count)
            } catch {
                invalid.append((message, error.reason, epoch))
            }
        }
        for stream in waiting.keys where feeders[stream] == nil {
            feeders[stream] = Task { await self.feed(stream) }
        }
        updatePause()
        await deadLetter(invalid, .decode)
    }

    private func feed(_ stream: NodeStreams.Name) async {
        defer { (waiting[stream], feeders[stream]) = (nil, nil) }
        while !Task.isCancelled, let all = waiting[stream], !all.isEmpty {
            preconditionIsolated()
            let batch = Array(all.prefix(Self.batchMax))
            let left = await store(batch.filter { isHeld($0.content.message, epoch: $0.epoch) }, in: stream)
            waiting[stream]?.replaceSubrange(..<batch.count, with: left)
            load.messages -= batch.count - left.count
            load.bytes -= Self.bytes(of: batch) - Self.bytes(of: left)
            updatePause()
            // Cancellation ends the loop.
            if !left.isEmpty { try? await Task.sleep(for: .milliseconds(Self.tickMs)) }
        }
    }

    private static func bytes(of messages: [Waiting]) -> Int {
        messages.reduce(0) { $0 + $1.content.message.record.value.count }
    }

    /// Returns the messages that must be tried again.
    private func store(_ batch: [Waiting], in stream: NodeStreams.Name) async -> [Waiting] {
        guard !batch.isEmpty, isOpen() else { return batch }
        var refusal = streams.manager.setup.regions?.refusal(of: stream.account)
        do throws(NodeError) {
            _ = try streams.options(of: stream.module)
        } catch {
            refusal = "\(error)"
        }
        if let refusal {
            await deadLetter(batch.map { ($0.content.message, refusal, $0.epoch) }, .config)
            return []
        }
        do {
            let receipt = try await streams.add(batch.map(\.content.task), to: stream, reportsRefusals: true)
            var refused: [(BrokerMessage, reason: String, epoch: Int)] = []
            for (entry, verdict) in zip(batch, receipt.verdicts)
            where verdict != nil && isHeld(entry.content.message, epoch: entry.epoch) {
                let (task, message) = (entry.content.task, entry.content.message)
                if case .refused(let reason)? = verdict {
                    refused.append((message, reason, entry.epoch))
                } else if streams.shards != nil {
                    group.acknowledge(message.position)
                } else {
                    stored[receipt.run, default: Stored()].messages.stored(
                        TaskKey(id: task.id), at: message.position)
                }
            }
            await deadLetter(refused, .decode)
            if let fault = receipt.fault { warn(fault.message, about: stream) }
            return zip(batch, receipt.verdicts).filter { $1 == nil }.map(\.0)
        } catch {
            warn((error as? APIFault)?.message ?? "\(error)", about: stream)
            return batch
        }
    }

    private func warn(_ reason: String, about stream: NodeStreams.Name) {
        guard isOpen(), warnedAt?.milliseconds(to: .now()) ?? .max >= Self.warningMs else { return }
        warnedAt = .now()
        log.warning("tasks for module \(stream.module) are waiting: \(reason)")
    }

    /// Each message stays unacknowledged until the broker has stored its dead letter.
    private func deadLetter(_ messages: [(BrokerMessage, reason: String, epoch: Int)], _ kind: ErrorKind)
        async
    {
        for (message, reason, epoch) in messages {
            var delivery = TaskDelivery(message, invalidBecause: reason)
            delivery.fail(kind, reason, atMs: UInt64(clamping: WallClockInstant.now().milliseconds))
            let letter = delivery.deadLetter(
                id: identifiers.next(), namespace: name, topic: letters.streamTopic,
                nodeID: streams.manager.setup.nodeID)
            guard await letters.publishUntilStored(letter, of: delivery.place) else { return }
            if isHeld(message, epoch: epoch) { group.acknowledge(message.position) }
        }
    }

    private func isHeld(_ message: BrokerMessage, epoch: Int) -> Bool {
        epochs[message.position.partition, default: 0] == epoch
    }

    private func updatePause() {
        let isFull = load.messages >= Self.capacity.messages || load.bytes >= Self.capacity.bytes
        guard isPaused != (isFull || isNodePaused || !isOpen()) else { return }
        isPaused.toggle()
        group.setPaused(isPaused)
    }

    // MARK: Acknowledgements

    private func tick() async {
        repeat {
            preconditionIsolated()
            isNodePaused = await streams.manager.isNodePaused
            updatePause()
            for (run, entry) in stored where entry.checkAt <= .now() { await acknowledgeDelivered(in: run) }
        } while (try? await Ticks.next(every: .milliseconds(Self.tickMs))) != nil
    }

    private func acknowledgeDelivered(in run: String) async {
        let before = stored[run]?.messages.count
        let (engine, state) = await Self.look(at: run, on: streams.manager)
        guard var entry = stored.removeValue(forKey: run) else { return }
        var positions: [BrokerPosition] = []
        if let progress = engine?.progress(of: entry.messages.unfinishedKeys) {
            positions = entry.messages.advance(
                areOpen: progress.areOpen, lastSequence: progress.lastSequence,
                deliveredSequence: progress.deliveredSequence)
        } else if [.completed, .cancelled, nil].contains(state), entry.messages.count == before {
            // With more messages than before, a batch has resumed the run since.
            positions = entry.messages.finish()
            if state != .completed {
                log.warning("run \(run) was cancelled: \(positions.count) of the broker's tasks are given up")
            }
        }
        for position in positions { group.acknowledge(position) }
        // A check visits every message, so a long backlog is checked less often.
        entry.checkAt = LoopInstant.now().advanced(byMs: entry.messages.count / 100)
        if entry.messages.count > 0 { stored[run] = entry }
    }

    private static func look(at run: String, on manager: isolated RunManager) -> (Engine?, RunRecord.State?) {
        (manager.engines[run], manager.table.runs[run]?.state)
    }
}
