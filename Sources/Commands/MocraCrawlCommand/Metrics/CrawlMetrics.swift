internal import MocraEngine
internal import MocraFastPath
internal import Synchronization

/// The metrics of a process's crawls. It samples them once a second, so that a request costs them nothing.
///
/// Isolation: any thread.
final class CrawlMetrics: Sendable {
    /// The latest sample of a crawl.
    private struct Sample {
        var progress: RunProgress = RunProgress()
        var loops: [LoopStatistics] = []
        var sinkNames: [String] = []
        var isPaused: Bool = false
    }

    private struct State {
        var totals: RunTotals = RunTotals()
        var sample: Sample = Sample()
        var directory: String?
        var sampler: Task<Void, Never>?
    }

    static let shared: CrawlMetrics = CrawlMetrics()

    private let state: Mutex<State> = Mutex(State())
    private let startedAt: Double = Double(WallClockInstant.now().milliseconds) / 1_000

    var text: String {
        let (totals, sample, directory) = state.withLock { ($0.totals, $0.sample, $0.directory) }
        let outbox = zip(sample.sinkNames, sample.progress.sinks.map(\.waitingBytes))
        let metrics = RunMetrics(
            totals: totals, runs: [sample.progress], loops: [sample.loops],
            outbox: Dictionary(outbox) { $0 + $1 },
            outage: sample.progress.outage, freeBytes: directory.flatMap(DiskGuard.freeBytes(of:)),
            startedAt: startedAt)
        var writer = MetricsWriter()
        metrics.write(to: &writer, version: Engine.version, swiftVersion: Engine.swiftVersion)
        metrics.writeRetries(&writer)
        metrics.writeDeadLetters(&writer)
        writer.family("mocra_queue_depth", .gauge, "Queued URLs.")
        writer.sample(sample.progress.ledger.queued, ["queue": "frontier"])
        writer.family("mocra_queue_paused", .gauge, "1 if the crawl is paused for disk space.")
        writer.sample(sample.isPaused ? 1 : 0, ["queue": "frontier"])
        return writer.text
    }

    /// Samples an engine that is about to run, in place of the one before.
    func watch(_ engine: Engine, state directory: String?) {
        if !engine.configuration.telemetry.metricsEnabled {
            Terminal.printError(
                "mocra: warning: --metrics has no page counts or timings, since"
                    + " telemetry.metrics_enabled is false"
            )
        }
        let isResumed = directory.map(CrawlState.exists) ?? false
        state.withLock { state in
            state.sampler?.cancel()
            state.directory = directory
            state.sampler = Task.detached { [previous = state.sampler] in
                await previous?.value
                await self.sample(engine, isResumed: isResumed)
            }
        }
    }

    /// Samples until it is cancelled, and then once more.
    private func sample(_ engine: Engine, isResumed: Bool) async {
        var last = Sample()
        // A resumed crawl's stored counters count from its first sample.
        var counted = isResumed ? nil : RunProgress()
        var modules = ""
        var goesOn = true
        while goesOn {
            // The sleep fails on cancellation.
            goesOn = (try? await Task.sleep(for: .milliseconds(modules.isEmpty ? 20 : 1_000))) != nil
            if modules.isEmpty { modules = engine.moduleNames.joined(separator: "+") }
            guard let now = await Self.read(engine) else { continue }
            state.withLock { [last, counted, modules] state in
                state.totals.add(
                    now.progress, since: last.progress, counted: counted, modules: modules,
                    sinkNames: now.sinkNames)
                state.totals.add(now.loops, since: last.loops)
                state.sample = now
            }
            last = now
            counted = now.progress
        }
    }

    /// Nil while the run opens its store.
    private static func read(_ engine: Engine) async -> Sample? {
        var progress = await engine.progress()
        guard progress.elapsedMs > 0 else { return nil }
        // The path or URL of an output could hold a secret.
        let names = engine.itemSinkNames.indices.map { "output-\($0 + 1)" }
        // Without a store, pages write to the sinks directly.
        if progress.sinks.isEmpty {
            var direct = SinkProgress()
            direct.items = progress.counters.items
            progress.sinks = names.map { _ in direct }
        }
        return Sample(
            progress: progress, loops: await engine.loops(), sinkNames: names, isPaused: engine.pause != nil)
    }
}
