import MocraEngine

/// A run's place among the passes of a job with a history or a schedule.
///
/// The latest pass stands for the whole job. Retention keeps it, changes apply to it, and the next pass
/// copies its options.
struct JobPass: Codable, Sendable, Equatable {
    /// A time further ahead was recorded by a wrong clock, and must not stall the schedule.
    private static let clockErrorMs: Int64 = 60_000

    var number: Int = 1
    /// The run under whose id the job's lists are stored.
    var lists: String
    /// From when an interval counts. Units: milliseconds since 1970, as for the next.
    var anchorMs: Int64
    /// The time for which it was scheduled or submitted.
    var timeMs: Int64
    /// The pass that it supersedes.
    var previous: String?
    /// Set if the history is in one node's store, and so not in the shards that a cluster may have.
    var isOnOneNode: Bool?
    /// Set once a later pass exists, or the history is deleted. The run is then final.
    var isSuperseded: Bool?

    /// The pass of a job that a user submits as run `id`.
    init(submitted id: String, after earlier: RunRecord?, at now: WallClockInstant) {
        lists = id
        anchorMs = now.milliseconds
        timeMs = now.milliseconds
        guard let earlier else { return }
        number = (earlier.pass?.number ?? 0) + 1
        previous = earlier.id
        if earlier.shards == nil, earlier.job?.series?.hasHistory == true { isOnOneNode = true }
    }

    /// The pass that a schedule starts after `earlier`.
    init(scheduledAt time: WallClockInstant, after earlier: RunRecord) {
        self.init(submitted: earlier.pass?.lists ?? earlier.id, after: earlier, at: time)
        anchorMs = earlier.pass?.anchorMs ?? anchorMs
    }

    /// When the next pass is due, which may be up to `toleranceMs` ago, and whether an earlier time has been
    /// missed. Nil if the schedule has no more times.
    func nextTime(by cron: CronExpression, at now: WallClockInstant, toleranceMs: Int)
        -> (time: WallClockInstant, hasMissed: Bool)?
    {
        let anchor = WallClockInstant(milliseconds: anchorMs)
        let lastMs = timeMs > now.milliseconds + Self.clockErrorMs ? 0 : timeMs
        guard let first = cron.next(after: WallClockInstant(milliseconds: lastMs), anchor: anchor) else {
            return nil
        }
        guard first <= now else { return (first, false) }
        let soon = WallClockInstant(milliseconds: now.milliseconds + 1)
        let latest = max(first, cron.previous(before: soon, anchor: anchor) ?? first)
        // The loop's own latency is no misfire, even with a tolerance of 0.
        if now.milliseconds - latest.milliseconds <= max(toleranceMs, 1_000) {
            return (latest, latest > first)
        }
        return cron.next(after: now, anchor: anchor).map { ($0, true) }
    }
}

extension RunRecord {
    /// What one page of a history counts against `retained_bytes_max`.
    private static let historyBytesPerPage: Int = 1_000

    /// Identifies a job's passes among those of all accounts, even before the record has its `job`. Nil for
    /// any other run.
    var seriesKey: String? {
        pass == nil ? nil : "\(account.utf8.count):\(account)/\(meta[Self.nameKey] ?? "")"
    }

    var isLatestPass: Bool { pass != nil && pass?.isSuperseded != true }

    /// Whether a schedule starts another pass once this one has ended.
    var isScheduled: Bool {
        isLatestPass && job?.series?.every != nil && isStopped != true && state != .cancelled
            && isCancelled != true
    }

    var awaitsNextPass: Bool { isScheduled && state.isOver }

    var hasHistory: Bool { job?.series?.hasHistory == true }

    var historyBytes: Int {
        isLatestPass
            ? (figures.changes?.freshness?.pages ?? 0) * Self.historyBytesPerPage : 0
    }

    func checkNotSuperseded() throws(NodeError) {
        guard pass?.isSuperseded == true else { return }
        throw .state(
            "run \(id) is an earlier pass of job \(name ?? ""), and cannot continue: use the job's name")
    }
}

extension RunTableMachine {
    var latestPasses: [RunRecord] { runs.values.filter(\.isLatestPass) }

    /// The latest pass of the job that `record` is a pass of.
    func latestPass(of record: RunRecord) -> RunRecord? {
        record.seriesKey.flatMap { key in runs.values.first { $0.isLatestPass && $0.seriesKey == key } }
    }

    /// Marks a pass that has ended as superseded. False undoes that.
    mutating func setSuperseded(_ id: String?, _ isSuperseded: Bool = true) {
        guard var record = id.flatMap({ runs[$0] }), record.state.isOver else { return }
        record.pass?.isSuperseded = isSuperseded ? true : nil
        put(record)
    }

    /// Throws unless the job is as the caller has seen it, so that its passes never overlap.
    func checkSuccession(of record: RunRecord, after expected: RunRecord?) throws(NodeError) {
        guard record.pass != nil, latestPass(of: record) != expected else { return }
        throw .jobChanged(record)
    }
}

extension NodeError {
    static func jobChanged(_ record: RunRecord) -> NodeError {
        .state("job \(record.name ?? "") has just been started or changed by another request: try again")
    }
}
