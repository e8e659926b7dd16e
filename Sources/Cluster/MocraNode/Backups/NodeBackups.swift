import Logging
package import MocraEngine
import Synchronization

/// Makes backups for a node. The program supplies it, so that embedders need not link libarchive.
package protocol NodeBackupWriter: Sendable {
    /// When the newest backup in the destination began. Blocks.
    func newest(in destination: String) throws -> WallClockInstant?

    /// Adds a backup and applies the retention. Returns what to log. Blocks.
    func add(to destination: String, _ configuration: EngineConfiguration, isCancelled: @escaping () -> Bool)
        throws -> (line: String, warning: String?)
}

/// Runs a node's scheduled backups, and reports their age.
package final class NodeBackups: Sendable {
    private struct State {
        /// When the newest backup began; nil if none is known.
        var newest: WallClockInstant?
        var failures = 0
        var task: Task<Void, Never>?
        var isStopping = false
    }

    package static let writer = CallbackSlot<any NodeBackupWriter>()
    private static let retryMs = 60_000
    private static let stopMs = 5_000

    private let writer: any NodeBackupWriter
    private let configuration: EngineConfiguration
    private let destination: String
    private let log: Logger
    private let startedAt = WallClockInstant.now()
    private let pool = BlockingPool(name: "mocra-backup", threadsMax: 1)
    private let state = Mutex(State())

    /// Nil without `backup.destination`.
    init?(_ setup: NodeSetup, _ log: Logger) throws(NodeError) {
        guard let destination = setup.configuration.backup.destination else { return nil }
        guard let writer = Self.writer.callback else {
            throw .configuration(
                "backup.destination needs the mocra command: run `mocra backup stream` instead")
        }
        self.writer = writer
        configuration = setup.configuration
        self.log = log
        self.destination = destination.replacing("{node}", with: setup.nodeID)
    }

    func start() { state.withLock { $0.task = Task { await run() } } }

    /// Abandons a backup in progress, which leaves the earlier ones as they are.
    func stop() async {
        let task = state.withLock { state in
            state.isStopping = true
            return state.task
        }
        task?.cancel()
        _ = await TimeLimit.result(withinMs: Self.stopMs) { await task?.value }
    }

    private func run() async {
        let intervalMs = configuration.backup.intervalMs
        // The first backup reports a destination that cannot be read.
        let newest = await pool.run { [self] in try? writer.newest(in: destination) }
        state.withLock { $0.newest = newest }
        var waitMs = newest.map { intervalMs - Self.elapsedMs(since: $0) } ?? 0
        var lastWarning: String?
        while (try? await Task.sleep(for: .milliseconds(max(0, waitMs)))) != nil, !Task.isCancelled {
            let began = WallClockInstant.now()
            do {
                let (line, warning) = try await pool.run { [self] in
                    try writer.add(to: destination, configuration) { self.state.withLock { $0.isStopping } }
                }
                state.withLock { $0.newest = began }
                log.info("backup \(line)")
                if exchange(&lastWarning, with: warning) != warning, let warning { log.warning("\(warning)") }
                // Wait at least a second, because a backup's name is its time in whole seconds.
                waitMs = max(1_000, intervalMs - Self.elapsedMs(since: began))
            } catch {
                if Task.isCancelled { return }
                state.withLock { $0.failures += 1 }
                log.error("the scheduled backup failed: \(error)")
                waitMs = min(intervalMs, Self.retryMs)
            }
        }
    }

    private static func elapsedMs(since time: WallClockInstant) -> Int {
        max(0, Int(WallClockInstant.now().milliseconds - time.milliseconds))
    }

    /// Writes the backup metrics. If `backups` is nil, the families are declared without samples.
    static func writeMetrics(of backups: NodeBackups?, _ writer: inout MetricsWriter) {
        let state = backups?.state.withLock { (newest: $0.newest, failures: $0.failures) }
        writer.family(
            "mocra_backup_age_seconds", .gauge,
            "Age of the newest backup, or of the process if there is none.")
        if let backups { writer.sample(elapsedMs(since: state?.newest ?? backups.startedAt) / 1_000) }
        writer.family("mocra_backup_interval_seconds", .gauge, "Time between scheduled backups.")
        if let backups { writer.sample(backups.configuration.backup.intervalMs / 1_000) }
        writer.family("mocra_backup_failures_total", .counter, "Scheduled backups that failed.")
        if let state { writer.sample(state.failures) }
    }
}
