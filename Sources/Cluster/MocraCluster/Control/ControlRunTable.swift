/// The cluster's runs, with the indexes that keep commands independent of the number of finished runs.
package struct ControlRunTable: Sendable, Equatable {
    /// Bounds on finished runs, whatever the retention time. They limit snapshot size and start-up time.
    static let endedCountMax = 10_000
    static let endedBytesMax = 64 << 20

    /// The runs that this replica has dropped before their retention time. Not part of the replicated state.
    package struct Evictions: Sendable {
        package var count = 0
        package var lastAccount: String?
    }

    package private(set) var all: [String: ControlRun] = [:]
    /// Runs that have not ended.
    package private(set) var openIDs: Set<String> = []
    /// The size of the records of runs that have not ended, or that are kept.
    private(set) var openBytes = 0
    private var endedBytes = 0
    /// Ordered by end time, then id.
    private var ended: [Ending] = []
    /// What the ended runs of each account use of the two bounds.
    private var shares: [String?: (count: Int, bytes: Int)] = [:]
    package private(set) var evictions = Evictions()
    private var idsByKey: [String: String] = [:]
    /// The id of each job's latest pass.
    private var idsBySeries: [String: String] = [:]
    /// Runs that changed since `takeChanged`.
    private var changed: Set<String> = []

    private struct Ending: Comparable, Sendable {
        let atMs: Int64
        let id: String
        let account: String?

        init(_ run: ControlRun) { (atMs, id, account) = (run.endedAtMs ?? 0, run.id, run.account) }

        static func < (left: Self, right: Self) -> Bool { (left.atMs, left.id) < (right.atMs, right.id) }
    }

    package subscript(id: String) -> ControlRun? { all[id] }

    /// Runs that have not ended, in no particular order.
    package var open: [ControlRun] { openIDs.compactMap { all[$0] } }

    /// The runs that count against `limits.max_queue_depth`.
    package var waiting: [ControlRun] { open.filter { $0.phase == .queued || $0.waitsFor != nil } }

    package func id(forKey key: String?) -> String? { key.flatMap { idsByKey[$0] } }

    package var latestPasses: [ControlRun] { idsBySeries.values.compactMap { all[$0] } }

    package func latestPass(of series: String?) -> ControlRun? {
        series.flatMap { idsBySeries[$0] }.flatMap { all[$0] }
    }

    mutating func put(_ new: ControlRun) {
        var run = new
        if run.phase == .ended, let summary = run.summary { (run.record, run.summary) = (summary, nil) }
        remove(run.id)
        all[run.id] = run
        if let key = run.idempotencyKey { idsByKey[key] = run.id }
        if run.isLatestPass, let series = run.series { idsBySeries[series] = run.id }
        if run.isKept == true || run.phase == .ended && run.isPinned {
            openBytes += run.record.utf8.count
        } else if run.phase == .ended {
            let ending = Ending(run)
            ended.insert(ending, at: ended.lastIndex { $0 < ending }.map { $0 + 1 } ?? 0)
            count(run, sign: 1)
        } else {
            openIDs.insert(run.id)
            openBytes += run.record.utf8.count
        }
        changed.insert(run.id)
    }

    /// Drops the runs that ended before a time. While a bound is exceeded, it then drops the oldest run of
    /// the account that uses the most of that bound.
    mutating func trim(endedBeforeMs: Int64) {
        while let oldest = ended.first, oldest.atMs < endedBeforeMs { remove(oldest.id) }
        while let victim = nextEviction {
            remove(victim.id)
            evictions = Evictions(count: evictions.count + 1, lastAccount: victim.account)
        }
    }

    /// Among accounts with equal shares, the oldest run decides, so that all members choose the same one.
    private var nextEviction: Ending? {
        let isTooLarge = endedBytes > Self.endedBytesMax
        guard isTooLarge || ended.count > Self.endedCountMax else { return nil }
        let sizes = shares.mapValues { isTooLarge ? $0.bytes : $0.count }
        let largest = sizes.values.max()
        return ended.first { sizes[$0.account] == largest }
    }

    /// Drops ended runs. Drops none, and returns false, if one of them has not ended.
    mutating func erase(_ ids: [String]) -> Bool {
        guard openIDs.isDisjoint(with: ids) else { return false }
        for id in ids { remove(id) }
        return true
    }

    mutating func takeChanged() -> Set<String> {
        defer { changed = [] }
        return changed
    }

    private mutating func remove(_ id: String) {
        guard let run = all.removeValue(forKey: id) else { return }
        if let key = run.idempotencyKey { idsByKey[key] = nil }
        if let series = run.series, idsBySeries[series] == id { idsBySeries[series] = nil }
        if run.phase == .ended, !run.isPinned {
            if let index = ended.firstIndex(of: Ending(run)) { ended.remove(at: index) }
            count(run, sign: -1)
        } else {
            openIDs.remove(id)
            openBytes -= run.record.utf8.count
        }
    }

    /// Adds an ended run to the totals, or with a `sign` of -1 subtracts it.
    private mutating func count(_ run: ControlRun, sign: Int) {
        let (share, bytes) = (shares[run.account] ?? (0, 0), sign * run.record.utf8.count)
        endedBytes += bytes
        shares[run.account] = share.count + sign > 0 ? (share.count + sign, share.bytes + bytes) : nil
    }

    package static func == (left: Self, right: Self) -> Bool { left.all == right.all }
}

extension ControlRunTable: Codable {
    package init(from decoder: any Decoder) throws {
        self.init()
        for run in try [ControlRun](from: decoder) { put(run) }
    }

    /// Finished runs come in order, so that decoding only appends to the index.
    package func encode(to encoder: any Encoder) throws {
        let others = all.values.filter { $0.phase != .ended || $0.isPinned }.sorted { $0.id < $1.id }
        try (ended.compactMap { all[$0.id] } + others).encode(to: encoder)
    }
}
