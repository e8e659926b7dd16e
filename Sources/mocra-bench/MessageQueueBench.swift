internal import MocraEngine
internal import MocraFastPath
internal import Synchronization

/// Passes tasks through a stream's intake, the frontier and the outbox, with responses from memory.
struct MessageQueueBench {
    private struct Pages: Spider {
        static let name: String = "bench"
        let start: [Request] = []
        let options: ModuleOptions

        func parse(_ page: borrowing Response, into output: inout Output<String>) {}
    }

    private final class ResultCounter: Sink {
        let count: Atomic<Int> = Atomic(0)

        func write(_ items: ItemBatch) { count.add(items.count, ordering: .relaxed) }
        func close() {}
    }

    /// Gives each task about 500 bytes.
    private static let meta: String = "{\"text\":\"\(String(repeating: "x", count: 450))\"}"

    /// The parent of the temporary store.
    let directory: String
    let isDurable: Bool
    /// Tasks that are being stored at a time.
    let inFlight: Int
    /// Tasks in one call.
    let batch: Int
    let seconds: Double

    func run() async throws -> MessageQueueResult.Row {
        let folder = try TemporaryFolder.make(in: directory)
        defer { TemporaryFolder.remove(folder) }
        let results = ResultCounter()
        let engine = try engine(in: folder, results)
        var options = RunOptions()
        options.standing = StandingRun()
        let running = Task { [options] in
            try await engine.run(options, downloader: FunctionDownloader { _ in OwnedAnswer(status: 204) })
        }
        let row = await Task { try await measure(engine, results) }.result
        engine.stop()
        _ = try await running.value
        return try row.get()
    }

    private func engine(in folder: String, _ results: ResultCounter) throws -> Engine {
        var configuration = EngineConfiguration()
        (configuration.channel.backend, configuration.node.dataDirectory) = (.rocksdb, folder)
        (configuration.store.syncMode, configuration.store.diskReserveBytes) = (
            isDurable ? .fsync : .async, 0
        )
        (configuration.politeness.robots, configuration.politeness.delayMs) = (.ignore, 0)
        var options = ModuleOptions()
        options.sinks = ["items"]
        options.stream = TaskStreamOptions(resultSink: "results", maxBacklog: max(1_024, 16 * inFlight))
        let engine = try Engine(configuration: configuration)
        try engine.register(Pages(options: options))
        try engine.add(ResultCounter(), named: "items")
        try engine.add(results, named: "results")
        return engine
    }

    private func measure(_ engine: Engine, _ results: ResultCounter) async throws -> MessageQueueResult.Row {
        try await wait(for: "the run to start") { try await engine.add([], reportsRefusals: false) != nil }
        let started = Usage.now()
        let end = LoopInstant.now().advanced(byMs: Int(seconds * 1_000))
        let accepted = try await withThrowingTaskGroup(of: Int.self) { group in
            for publisher in 0..<max(1, inFlight / batch) {
                group.addTask { try await publish(to: engine, as: publisher, until: end) }
            }
            return try await group.reduce(0, +)
        }
        try await wait(for: "\(accepted) results") { results.count.load(ordering: .relaxed) == accepted }
        let used = Usage.now().since(started)
        return MessageQueueResult.Row(
            inFlight: inFlight, batch: batch, messages: accepted, seconds: used.seconds,
            cpuUsPerMessage: (used.userUs + used.systemUs) / Double(max(1, accepted)))
    }

    private func publish(to engine: Engine, as publisher: Int, until end: LoopInstant) async throws -> Int {
        var count = 0
        while LoopInstant.now() < end {
            let tasks = (count..<count + batch).map {
                StreamTask(id: "\(publisher)-\($0)", url: "http://h\($0 % 100).test/", metaJSON: Self.meta)
            }
            switch try await engine.add(tasks, reportsRefusals: false) {
            case .verdicts(let verdicts)? where verdicts.allSatisfy({ $0 == .accepted }): count += batch
            case .full?: try await Task.sleep(for: .milliseconds(1))
            case let receipt: throw BenchFailure("a batch was not accepted: \(String(describing: receipt))")
            }
        }
        return count
    }

    private func wait(for goal: String, until isMet: () async throws -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(120)
        while try await !isMet() {
            guard ContinuousClock.now < deadline else { throw BenchFailure("waited in vain for \(goal)") }
            try await Task.sleep(for: .milliseconds(1))
        }
    }
}
