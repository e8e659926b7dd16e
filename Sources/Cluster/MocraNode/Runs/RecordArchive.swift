import Foundation
import MocraEngine

/// The finished runs that a node keeps only in its store. Memory holds their totals by `RunGroup`.
///
/// An archived run never changes: whoever wants to change one takes it out first. The rows are in the shared
/// store's table `meta`:
///
/// ```
/// "finished/run/ID"          the record, in place of "record/ID"
/// "finished/group/GROUP/ID"  lists a group's runs
/// "finished/end/TIME/ID"     lists all runs by their end, for retention
/// "finished/key/KEY"         the id of the run with this idempotency key
/// "finished/total/GROUP"     a group with its `Usage`
/// "finished/standalone"      present if a standalone node has archived runs
/// "finished/boot"            the machine's boot id at the last start
/// ```
/// Each change is one batch. None is synced, since a run is whole on either side of it.
struct RecordArchive {
    private struct Total: Codable {
        let group: RunGroup
        let usage: Usage
    }

    private static let (runs, groups): (String, String) = ("finished/run/", "finished/group/")
    private static let (ends, keys): (String, String) = ("finished/end/", "finished/key/")
    private static let totalsName: String = "finished/total"
    private static let standaloneKey: [UInt8] = Array("finished/standalone".utf8)
    private static let bootKey: [UInt8] = Array("finished/boot".utf8)
    /// Linux writes a file back within about 35 seconds.
    private static let unsyncedMs: Int64 = 120_000

    private let store: SharedStore
    private(set) var totals: [RunGroup: Usage] = [:]
    private(set) var count: Int = 0
    /// No run ended before this. It also lets a scan skip the rows of deleted runs.
    private var oldestEnd: String = ""

    init(_ store: SharedStore) throws(NodeError) {
        self.store = store
        for row in try rows(Self.totalsName + "/", limit: .max, takesValues: true) {
            let total: Total = try decode(row, "a total of finished runs")
            totals[total.group] = total.usage
            count += total.usage.runs.values.reduce(0, +)
        }
    }

    // MARK: Reading

    func record(_ id: String) throws(NodeError) -> RunRecord? {
        guard count > 0, let row = try value(SharedStore.finishedKey(id)) else { return nil }
        return try decode(row, "the record of run \(id)") as RunRecord
    }

    /// The run with this id, or else with this scoped idempotency key.
    func known(_ key: String?, id: String?) throws(NodeError) -> RunRecord? {
        if let id, let record = try record(id) { return record }
        guard count > 0, let key, let row = try value(Self.name(ofKey: key)) else { return nil }
        return try record(String(decoding: row, as: UTF8.self))
    }

    /// The newest runs that match, newest first.
    ///
    /// - Parameter others: At most `limit` ids from outside the archive, newest first, which are merged in.
    func ids(_ query: RunQuery, limit: Int, with others: [String] = []) throws(NodeError) -> [String] {
        let matching = totals.keys.filter(query.includes)
        guard !matching.isEmpty else { return others }
        // One scan is cheaper than one for each of many groups.
        let prefixes =
            matching.count == totals.count ? [Self.runs] : matching.map { Self.groups + $0.name + "/" }
        var newest = others
        for prefix in prefixes {
            let floor = newest.count == limit ? newest.last : nil
            newest += try names(prefix, from: floor, below: query.before, isReversed: true, limit: limit)
            newest = Array(newest.sorted(by: >).prefix(limit))
        }
        return newest
    }

    /// The oldest runs that ended before a moment.
    mutating func ids(endedBefore moment: WallClockInstant, limit: Int) throws(NodeError) -> [String] {
        let end = moment.description
        guard count > 0, oldestEnd < end else { return [] }
        let found = try names(Self.ends, from: oldestEnd, limit: limit).map { $0.split(separator: "/") }
        oldestEnd = found.first.map { String($0[0]) } ?? end
        return found.filter { $0[0] < end }.map { String($0[1]) }
    }

    /// The runs that ended at most `spanMs` before the last one.
    private func latestIDs(spanMs: Int64) throws(NodeError) -> [String] {
        guard let last = try names(Self.ends, isReversed: true, limit: 1).first?.split(separator: "/").first,
            let end = WallClockInstant(archived: String(last))
        else { return [] }
        let start = WallClockInstant(milliseconds: end.milliseconds - spanMs).description
        return try names(Self.ends, from: start, limit: .max).map { String($0.split(separator: "/")[1]) }
    }

    // MARK: Changes

    /// Archives the candidates whose stored record is up to date, and returns them. No write of their records
    /// may be pending.
    mutating func add(_ candidates: [RunRecord], isStandalone: Bool) throws(NodeError) -> [RunRecord] {
        var (batch, records) = (StoreBatch(), [RunRecord]())
        for record in candidates {
            guard let row = try value(SharedStore.recordKey(record.id)) else { continue }
            // Comparing bytes is cheaper, but an earlier release may have encoded the record differently.
            if (try? record.json())?[...] != row.dropLast() {
                guard try decode(row, "the record of run \(record.id)") == record else { continue }
            }
            records.append(record)
            batch.delete(.meta, SharedStore.recordKey(record.id))
            batch.put(.meta, SharedStore.finishedKey(record.id), row)
            for name in Self.indexNames(of: record) { batch.put(.meta, name, []) }
            if let key = record.scopedKey { batch.put(.meta, Self.name(ofKey: key), Array(record.id.utf8)) }
            oldestEnd = min(oldestEnd, record.archivedEnd)
        }
        if isStandalone { batch.put(.meta, Self.standaloneKey, [1]) }
        store.putLastNumber(&batch)
        try write(batch, counting: records, sign: 1)
        return records
    }

    /// After a reboot, rewrites the files of the last runs, which a power cut may have kept from the disk.
    mutating func repairFiles(in dataDirectory: String) throws(NodeError) {
        let boot = (try? SmallFile.read("/proc/sys/kernel/random/boot_id")) ?? []
        guard try value(Self.bootKey) != boot || boot.isEmpty else { return }
        var rows: [String: [UInt8]] = [:]
        for id in try latestIDs(spanMs: Self.unsyncedMs) { rows[id] = try value(SharedStore.finishedKey(id)) }
        do throws(StoreError) {
            try RunDirectory.repair(rows, in: dataDirectory, from: store)
        } catch {
            throw .store(error)
        }
        var batch = StoreBatch()
        batch.put(.meta, Self.bootKey, boot)
        try write(batch, counting: [], sign: 1)
    }

    /// Takes runs out, so that they can change or be removed. Unknown ids are skipped.
    mutating func take(_ ids: [String]) throws(NodeError) -> [RunRecord] {
        var (batch, records) = (StoreBatch(), [RunRecord]())
        for id in Set(ids) where count > 0 {
            guard let row = try value(SharedStore.finishedKey(id)) else { continue }
            let record: RunRecord = try decode(row, "the record of run \(id)")
            batch.delete(.meta, SharedStore.finishedKey(id))
            batch.put(.meta, SharedStore.recordKey(id), row)
            for name in Self.indexNames(of: record) { batch.delete(.meta, name) }
            if let name = record.scopedKey.map(Self.name(ofKey:)), try value(name) == Array(id.utf8) {
                batch.delete(.meta, name)
            }
            records.append(record)
        }
        if !records.isEmpty { try write(batch, counting: records, sign: -1) }
        return records
    }

    /// Takes out all runs if a standalone node has archived any, because a cluster has yet to adopt them.
    mutating func takeStandaloneRuns() throws(NodeError) -> [RunRecord] {
        guard try value(Self.standaloneKey) != nil else { return [] }
        let records = try take(try ids(RunQuery(), limit: .max))
        var batch = StoreBatch()
        batch.delete(.meta, Self.standaloneKey)
        try write(batch, counting: [], sign: 1)
        return records
    }

    private mutating func write(_ changes: StoreBatch, counting records: [RunRecord], sign: Int)
        throws(NodeError)
    {
        var (batch, changed) = (changes, [RunGroup: Usage]())
        for record in records {
            let group = RunGroup(record)
            changed[group, default: totals[group] ?? Usage()].add(Usage(record), times: sign)
        }
        for (group, usage) in changed {
            let name = Array("\(Self.totalsName)/\(group.name)".utf8)
            if usage.runs[group.state.rawValue] == 0 {
                batch.delete(.meta, name)
            } else if let json = try? NodeFiles.encoder.encode(Total(group: group, usage: usage)) {
                batch.put(.meta, name, Array(json))
            }
        }
        do throws(StoreError) {
            try store.rows.write(batch, durably: false)
        } catch {
            throw .store(error)
        }
        for (group, usage) in changed { totals[group] = usage.runs[group.state.rawValue] == 0 ? nil : usage }
        count += sign * records.count
    }

    // MARK: Rows

    private static func indexNames(of record: RunRecord) -> [[UInt8]] {
        [groups + RunGroup(record).name, ends + record.archivedEnd].map { Array("\($0)/\(record.id)".utf8) }
    }

    private static func name(ofKey key: String) -> [UInt8] { Array((keys + key.comparedBytes).utf8) }

    private func value(_ name: [UInt8]) throws(NodeError) -> [UInt8]? {
        do throws(StoreError) {
            return try store.rows.value(.meta, name)
        } catch {
            throw .store(error)
        }
    }

    /// What follows `prefix` in the keys of a range.
    private func names(
        _ prefix: String, from lower: String? = nil, below upper: String? = nil, isReversed: Bool = false,
        limit: Int
    ) throws(NodeError) -> [String] {
        try rows(prefix, from: lower, below: upper, isReversed: isReversed, limit: limit, takesValues: false)
            .map { String(decoding: $0, as: UTF8.self) }
    }

    private func rows(
        _ prefix: String, from lower: String? = nil, below upper: String? = nil, isReversed: Bool = false,
        limit: Int, takesValues: Bool
    ) throws(NodeError) -> [[UInt8]] {
        let start = Array(prefix.utf8)
        var found: [[UInt8]] = []
        do throws(StoreError) {
            // No UTF-8 text has the byte 0xFF.
            try store.rows.scan(
                .meta, from: start + (lower ?? "").utf8,
                below: start + (upper.map { Array($0.utf8) } ?? [0xFF]),
                reversed: isReversed
            ) { key, value in
                if takesValues {
                    found.append(unsafe value.withUnsafeBytes { unsafe Array($0) })
                } else {
                    found.append(unsafe key.withUnsafeBytes { unsafe Array($0.dropFirst(start.count)) })
                }
                return found.count < limit
            }
        } catch {
            throw .store(error)
        }
        return found
    }

    private func decode<Value: Decodable>(_ row: [UInt8], _ what: String) throws(NodeError) -> Value {
        guard let value = try? NodeFiles.decoder.decode(Value.self, from: Data(row)) else {
            throw .store(.corrupt(path: store.rows.path, reason: "\(what) is invalid"))
        }
        return value
    }
}

extension RunRecord {
    fileprivate var archivedEnd: String { endedAt ?? createdAt }
}

extension RunGroup {
    /// The group's part of a row key. No name is a prefix of another, so a prefix scan finds one group.
    fileprivate var name: String {
        let texts = ([account] + modules).map(\.comparedBytes).map { "\($0.utf8.count):\($0)" }
        return "\(state.rawValue)/\(hasStarted ? 1 : 0)\(hasDeadLetters ? 1 : 0)/\(texts.joined())."
    }
}

extension String {
    /// Strings that compare as equal have the same bytes in this form.
    fileprivate var comparedBytes: String {
        utf8.allSatisfy { $0 < 0x80 } ? self : precomposedStringWithCanonicalMapping
    }
}
