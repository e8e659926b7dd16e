/// The cluster's runs, with the indexes that keep commands independent of the number of finished runs.
package struct ControlRunTable: Sendable, Equatable {
    /// Bounds on finished runs, whatever the retention time. They limit snapshot size and start-up time.
    static let endedCountMax = 10_000
    static let endedBytesMax = 64 << 20

    package private(set) var all: [String: ControlRun] = [:]
    /// Runs that have not ended.
    package private(set) var openIDs: Set<String> = []
    /// The size of the records of runs that have not ended.
    private(set) var openBytes = 0
    private var endedBytes = 0
    /// Ordered by end time, then id.
    private var ended: [Ending] = []
    private var idsByKey: [String: String] = [:]
    /// Runs that changed since `takeChanged`.
    private var changed: Set<String> = []

    private struct Ending: Comparable, Sendable {
        let atMs: Int64
        let id: String

        init(_ run: ControlRun) { (atMs, id) = (run.endedAtMs ?? 0, run.id) }

        static func < (left: Self, right: Self) -> Bool { (left.atMs, left.id) < (right.atMs, right.id) }
    }

    package subscript(id: String) -> ControlRun? { all[id] }

    /// Runs that have not ended, in no particular order.
    package var open: [ControlRun] { openIDs.compactMap { all[$0] } }

    /// The runs that count against `limits.max_queue_depth`.
    package var waiting: [ControlRun] { open.filter { $0.phase == .queued || $0.waitsFor != nil } }

    package func id(forKey key: String?) -> String? { key.flatMap { idsByKey[$0] } }

    mutating func put(_ run: ControlRun) {
        remove(run.id)
        all[run.id] = run
        if let key = run.idempotencyKey { idsByKey[key] = run.id }
        if run.phase == .ended {
            let ending = Ending(run)
            ended.insert(ending, at: ended.lastIndex { $0 < ending }.map { $0 + 1 } ?? 0)
            endedBytes += run.record.utf8.count
        } else {
            openIDs.insert(run.id)
            openBytes += run.record.utf8.count
        }
        changed.insert(run.id)
    }

    /// Drops the runs that ended before a time, and the oldest ones beyond the bounds.
    mutating func trim(endedBeforeMs: Int64) {
        while let oldest = ended.first,
            oldest.atMs < endedBeforeMs || ended.count > Self.endedCountMax || endedBytes > Self.endedBytesMax
        {
            remove(oldest.id)
        }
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
        if run.phase == .ended {
            if let index = ended.firstIndex(of: Ending(run)) { ended.remove(at: index) }
            endedBytes -= run.record.utf8.count
        } else {
            openIDs.remove(id)
            openBytes -= run.record.utf8.count
        }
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
        try (ended.map(\.id) + openIDs.sorted()).compactMap { all[$0] }.encode(to: encoder)
    }
}
