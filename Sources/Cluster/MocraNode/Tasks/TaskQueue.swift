import Logging
import MocraBrokers
import MocraEngine
import MocraFastPath
import Synchronization

/// A node's connection to the task topic. It connects in the background, and keeps trying while the broker
/// is down.
final class TaskQueue: Sendable {
    private struct State {
        var job: Task<Void, Never>?
        var consumer: TaskConsumer?
        var streamJob: Task<Void, Never>?
        var streamGroup: (any GroupConsumer)?
        var streamConsumer: StreamConsumer?
        var streamLag: [Int32: Int64] = [:]
        var isOpen = false
        var isClosed = false
        /// Nil while the broker is reachable.
        var error: String? = "not connected yet"
        var failedAttempts = 0
        var lag: [Int32: Int64] = [:]
        /// When the checks began to fail.
        var failingSince: LoopInstant?
        var loggedFailure: (text: String, at: LoopInstant)?
        var warnedAt: LoopInstant?
    }

    private static let monitorMs = 2_000
    private static let streamCheckMs: Int = 500
    /// A failure that persists is logged this often.
    private static let repeatLogMs = 60_000
    /// A transient failure becomes an error after this time. Replacing a dead leader takes less.
    private static let electionMs: Int = 30_000

    let letters: TaskDeadLetters
    private let name: String
    private let broker: any Broker
    private let runs: TaskRuns
    private let streams: NodeStreams
    private let configuration: EngineConfiguration
    private let log: Logger
    private let state = Mutex(State())

    /// Nil if no broker is configured.
    init?(name: String, _ manager: RunManager, _ gate: AccountGate, _ shards: ShardHost?, _ log: Logger)
        throws(NodeError)
    {
        configuration = manager.setup.configuration
        do throws(BrokerError) {
            guard let broker = try Brokers.open(configuration) else { return nil }
            self.broker = broker
        } catch {
            throw .configuration("\(error)")
        }
        self.name = name
        self.log = log
        runs = TaskRuns(manager: manager, gate: gate)
        streams = NodeStreams(manager: manager, gate: gate, shards: shards)
        letters = TaskDeadLetters(name: name, broker, configuration.channel, log)
    }

    private var topic: String { "\(name).task" }

    var isConnected: Bool { state.withLock { $0.error == nil } }

    /// Failed attempts to connect for the first time.
    var failedAttempts: Int { state.withLock { $0.failedAttempts } }

    // MARK: Life cycle

    /// Starts to connect. Returns once that has succeeded, or `warmup.attempts` have failed or timed out.
    func warmUp() async {
        state.withLock { state in
            if !state.isClosed {
                (state.job, state.streamJob) = (
                    Task { await self.run() }, Task { await self.consumeStreams() }
                )
            }
        }
        let warmup = configuration.warmup
        let deadline = LoopInstant.now().advanced(byMs: warmup.attempts * warmup.timeoutMs)
        while !isConnected, failedAttempts < warmup.attempts, .now() < deadline {
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else { return }
        }
        if !isConnected { log.error("starting without the broker: tasks are read once it is available") }
    }

    /// Whether the node takes new tasks.
    func setOpen(_ isOpen: Bool) { state.withLock { $0.isOpen = isOpen } }

    /// Takes no more tasks, and waits briefly for those in progress. Call it before the runs are stopped.
    func drain() async {
        setOpen(false)
        await state.withLock { $0.consumer }?.drain()
    }

    /// Commits the acknowledgements and disconnects. Call it after the runs have stopped.
    func close() async {
        let (job, streamJob, consumer) = state.withLock { state in
            state.isClosed = true
            return (state.job, state.streamJob, state.consumer)
        }
        job?.cancel()
        streamJob?.cancel()
        await consumer?.close()
        await streamJob?.value
        await broker.close()
        await job?.value
    }

    private func run() async {
        guard let group = await connect() else { return }
        defer { state.withLock { $0.consumer = nil } }
        let consumer = TaskConsumer(name: name, group, runs, letters, log) {
            self.state.withLock { $0.isOpen } && self.runs.dispatcher.mayTakeTasks
        }
        let isWanted = state.withLock { state in
            guard !state.isClosed else { return false }
            (state.consumer, state.error) = (consumer, nil)
            return true
        }
        guard isWanted else { return await group.close() }
        async let consuming: Void = consumer.run { error in
            // The next check finds out whether the topic is really missing.
            if case .missingTopic = error { return }
            self.report(error)
        }
        repeat {
            await check(group)
        } while (try? await Task.sleep(for: .milliseconds(Self.monitorMs))) != nil
        await consuming
    }

    /// Reads the stream topic once the node has a stream module, which a reload can add.
    private func consumeStreams() async {
        var options = Brokers.groupOptions(configuration, name: name)
        options.group += ".stream"
        options.inFlightPerPartitionMax = StreamConsumer.inFlightPerPartitionMax
        // If the node has stream modules from the start, `connect` prepares their topic.
        let isPrepared = hasStreams
        while (try? await Task.sleep(for: .milliseconds(Self.streamCheckMs))) != nil {
            guard isConnected, hasStreams else { continue }
            do throws(BrokerError) {
                if !isPrepared { try await prepareTopics() }
                let group = try await broker.join(letters.streamTopic, options: options)
                let consumer = StreamConsumer(name: name, broker, group, streams, letters, log) {
                    self.state.withLock { $0.isOpen } && self.runs.dispatcher.mayTakeTasks
                }
                state.withLock { ($0.streamGroup, $0.streamConsumer) = (group, consumer) }
                defer { state.withLock { ($0.streamGroup, $0.streamConsumer) = (nil, nil) } }
                await consumer.run { self.report($0) }
            } catch {
                if !Task.isCancelled { report(error) }
            }
        }
    }

    private var hasStreams: Bool { runs.manager.setup.modules.contains { $0.traits.stream != nil } }

    /// Nil if the task is cancelled first.
    private func connect() async -> (any GroupConsumer)? {
        let warmup = configuration.warmup
        while true {
            do throws(BrokerError) {
                try await prepareTopics()
                return try await broker.join(topic, options: Brokers.groupOptions(configuration, name: name))
            } catch {
                if Task.isCancelled { return nil }
                let failed = state.withLock { state in
                    (state.error, state.failedAttempts) = ("\(error)", state.failedAttempts + 1)
                    return state.failedAttempts
                }
                if failed <= warmup.attempts {
                    log.warning("the broker, attempt \(failed) of \(warmup.attempts): \(error)")
                } else {
                    logError(error)
                }
                let backoff: RetrySchedule = .exponential(baseMs: max(warmup.backoffMs, 10), maxMs: 10_000)
                let pauseMs: Int = backoff.waitMs(retry: failed - 1, random: 0)
                guard (try? await Task.sleep(for: .milliseconds(pauseMs))) != nil else { return nil }
            }
        }
    }

    private func prepareTopics() async throws(BrokerError) {
        var topics = [
            TopicSpecification(topic, purpose: .tasks), .init(letters.topic, purpose: .deadLetters),
        ]
        if hasStreams { topics.append(TopicSpecification(letters.streamTopic, purpose: .tasks)) }
        for topic in topics {
            for warning in try await broker.prepare(topic) { log.warning("\(warning)") }
        }
    }

    // MARK: Monitoring

    private func check(_ group: any GroupConsumer) async {
        var isReachable = false
        do throws(BrokerError) {
            try await broker.checkHealth()
            isReachable = true
            do throws(BrokerError) {
                try await measure(group)
            } catch {
                guard case .missingTopic = error else { throw error }
                logError(error)
                try await prepareTopics()
                try await measure(group)
            }
        } catch {
            if Task.isCancelled { return }
            let isLasting = state.withLock { [isReachable] state in
                let since = state.failingSince ?? .now()
                state.failingSince = since
                let isLasting = !error.isTransient || since.milliseconds(to: .now()) >= Self.electionMs
                // While one partition has no leader, the others still deliver tasks.
                if isLasting || !isReachable { (state.error, state.lag) = ("\(error)", [:]) }
                return isLasting
            }
            if isLasting { logError(error) } else { report(error) }
        }
    }

    private func measure(_ group: any GroupConsumer) async throws(BrokerError) {
        let lag = try await group.lag()
        let streamLag = try await state.withLock { $0.streamGroup }?.lag() ?? [:]
        let hadFailed = state.withLock { state in
            state.streamLag = streamLag
            defer { (state.error, state.lag, state.failingSince) = (nil, lag, nil) }
            return state.error != nil
        }
        if hadFailed { log.info("the broker is available again") }
        do throws(BrokerError) {
            try await letters.refresh()
        } catch {
            // Tasks still flow while the dead letters cannot be read.
            if case .missingTopic = error { throw error }
            if !Task.isCancelled { report(error) }
        }
    }

    /// A transient failure is only a warning, since the client retries.
    private func report(_ error: BrokerError) {
        guard error.isTransient else { return logError(error) }
        let isDue = state.withLock { state in
            if let last = state.warnedAt, last.milliseconds(to: .now()) < Self.repeatLogMs { return false }
            state.warnedAt = .now()
            return true
        }
        if isDue { log.warning("retrying: \(error)") }
    }

    private func logError(_ error: BrokerError) {
        let (text, now) = ("\(error)", LoopInstant.now())
        let isNew = state.withLock { state in
            if let last = state.loggedFailure, last.text == text,
                last.at.milliseconds(to: now) < Self.repeatLogMs
            {
                return false
            }
            state.loggedFailure = (text, now)
            return true
        }
        if isNew { log.error("\(text)") }
    }

    func figures() async -> TaskQueueFigures {
        let (consumer, error, lag) = state.withLock { ($0.consumer, $0.error, $0.lag) }
        var figures = await consumer?.figures ?? TaskQueueFigures()
        (figures.topic, figures.deadLetterTopic) = (topic, letters.topic)
        figures.broker = configuration.channel.broker?.rawValue ?? ""
        figures.error = error
        figures.lag = lag
        if error == nil { figures.stream = (letters.streamTopic, state.withLock { $0.streamLag }) }
        figures.deferredTasks = await state.withLock { $0.streamConsumer }?.deferredCount ?? 0
        let index = await letters.index
        figures.deadLetters = index.entries.count + index.unlisted
        figures.operations["publish"] = await letters.requeuedCount
        return figures
    }

    /// Whether an idle node may stop. While the broker is down, nobody knows whether there is work.
    func isIdle() async -> Bool {
        let figures = await figures()
        guard state.withLock({ $0.failingSince == nil }) else { return false }
        guard figures.error == nil, figures.inFlight == 0, !figures.lag.isEmpty else { return false }
        guard !hasStreams || Set(figures.stream.lag.values) == [0] else { return false }
        // Without partitions, the node may still be joining the group.
        return figures.lag.allSatisfy { partition, lag in
            lag == 0 || !(figures.partitions.isEmpty || figures.partitions.contains(partition))
        }
    }
}
