import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft
import Synchronization

/// Starts the next passes of the jobs that have a schedule. In a cluster, the leader does.
///
/// It stores nothing: a job's latest pass says when the next is due, and a dispatch fails if that pass has
/// changed meanwhile.
struct JobSchedules {
    private static let interval: Duration = .milliseconds(250)
    /// How long a job waits after a limit of its account or of the queue has refused its pass.
    private static let retryMs: Int = 5_000

    /// What is known about the schedule of one latest pass.
    private struct Entry {
        let series: JobSeries
        /// Nil if this node cannot parse it.
        let cron: CronExpression?
        var problem: String?
        var retryAt: LoopInstant = LoopInstant(nanoseconds: 0)
    }

    private let manager: RunManager
    private let cluster: ClusterMember?
    private let gate: AccountGate
    /// By run.
    private var entries: [String: Entry] = [:]

    init(_ manager: RunManager, _ cluster: ClusterMember?, _ gate: AccountGate) {
        self.manager = manager
        self.cluster = cluster
        self.gate = gate
    }

    /// Returns when the task is cancelled.
    func run() async {
        var schedules = self
        while (try? await Task.sleep(for: Self.interval)) != nil {
            if isInCharge { await schedules.startDuePasses() }
        }
    }

    private var isInCharge: Bool {
        guard let cluster else { return true }
        let status = cluster.raft.status
        guard status.role == .leader, let member = status.memberID else { return false }
        return ClusterReport.clockSkewMs(of: member, cluster.control.client.replica) == nil
    }

    private mutating func startDuePasses() async {
        let waiting = await gate.runIndex.latestPasses().filter(\.awaitsNextPass)
        let known = exchange(&entries, with: [:])
        for record in waiting {
            guard let series = record.job?.series else { continue }
            var entry =
                known[record.id].flatMap { $0.series == series ? $0 : nil } ?? parse(series, of: record)
            if entry.retryAt <= .now() { await startPass(after: record, &entry) }
            entries[record.id] = entry
        }
    }

    private func parse(_ series: JobSeries, of record: RunRecord) -> Entry {
        do throws(JobRefusal) {
            return Entry(series: series, cron: try series.schedule())
        } catch {
            manager.log.error("this node cannot schedule job \(Self.name(of: record)): \(error)")
            return Entry(series: series, cron: nil)
        }
    }

    private func startPass(after record: RunRecord, _ entry: inout Entry) async {
        let (now, toleranceMs) = (
            WallClockInstant.now(), manager.setup.configuration.scheduler.misfireToleranceMs
        )
        guard let cron = entry.cron,
            let (time, hasMissed) = record.pass?.nextTime(by: cron, at: now, toleranceMs: toleranceMs)
        else { return }
        if hasMissed, entry.problem == nil {
            report("its last pass had not ended, or no node was running", of: record, &entry)
        }
        guard time <= now else { return }
        do {
            _ = try await gate.dispatch(RunOrder(passAt: time, after: record))
        } catch {
            // An operator's change may have come first.
            guard error as? NodeError != .stopping, error as? NodeError != .jobChanged(record) else { return }
            entry.retryAt = LoopInstant.now().advanced(byMs: Self.retryMs)
            report((error as? APIError)?.message ?? "\(error)", of: record, &entry)
        }
    }

    private func report(_ problem: String, of record: RunRecord, _ entry: inout Entry) {
        guard exchange(&entry.problem, with: problem) != problem else { return }
        manager.pulse.missedPasses.add(1, ordering: .relaxed)
        manager.log.warning("missed a scheduled pass of job \(Self.name(of: record)): \(problem)")
    }

    private static func name(of record: RunRecord) -> String { (record.name ?? "").debugDescription }
}

extension RunOrder {
    fileprivate init(passAt time: WallClockInstant, after earlier: RunRecord) {
        self.init(modules: earlier.modules, origin: .schedule)
        account = earlier.account
        meta = earlier.meta
        mayShed = false
        job = earlier.job
        job?.series?.confirmsRemovals = false
        job?.series?.adoptsRows = false
        if job?.movedCrawl != nil { job?.hasImported = true }
        pass = JobPass(scheduledAt: time, after: earlier)
        predecessor = earlier
    }
}
