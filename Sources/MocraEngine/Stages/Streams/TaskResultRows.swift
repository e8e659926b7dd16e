import MocraFastPath

/// The results of a stream's tasks, in table `meta`. They are grouped into periods, so that one range
/// deletion removes all that have expired.
///
/// ```
/// "task_periods":                                the start of each period, oldest first
/// "task_result/" | period (8 bytes) | task key:  ended at | the result's JSON
/// ```
package struct TaskResultRows: Sendable {
    private static let periodsKey: [UInt8] = Array("task_periods".utf8)
    private static let prefix: [UInt8] = Array("task_result/".utf8)
    /// A result can reach a period for a moment after the next one has begun.
    private static let overlapMs: Int64 = 1_000

    private let store: any Store
    private let retentionMs: Int64
    /// In milliseconds since 1970. Empty until the first call of `advanced`.
    private(set) var periods: [Int64] = []

    init(_ store: any Store, retention: Duration) throws(StoreError) {
        (self.store, retentionMs) = (store, Int64(max(1_000, retention.millisecondsRoundedUp)))
        guard let value = try store.value(.meta, Self.periodsKey) else { return }
        do throws(RowError) {
            var reader = unsafe RowReader(value.span.bytes)
            while !reader.isAtEnd { periods.append(try reader.signed()) }
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"task_periods\": \(error)")
        }
    }

    /// A task's result or its pending state, as JSON. Nil if the run has no such task, or no longer has it.
    package static func json(ofTask id: String, in store: any Store, _ options: TaskStreamOptions)
        throws(StoreError) -> [UInt8]?
    {
        // In this order, because one commit deletes the open row and stores the result.
        let key = TaskKey(id: id)
        guard let (tag, acceptedAt) = try TaskRows(store: store).openTask(key) else {
            return try Self(store, retention: options.retention).results(of: [key], at: .now())[0]
        }
        var writer = JSONWriter()
        writer.value(TaskResult(pending: tag, acceptedAt: acceptedAt))
        return writer.bytes
    }

    /// The JSON of each task's latest result, unless that has expired.
    func results(of keys: [TaskKey], at now: WallClockInstant) throws(StoreError) -> [[UInt8]?] {
        var results = [[UInt8]?](repeating: nil, count: keys.count)
        var failure: RowError?
        for period in periods where !keys.isEmpty {
            var writer = RowWriter(capacity: keys.count * (Self.prefix.count + 24))
            for key in keys { Self.writeName(period, key, to: &writer) }
            let names = writer.bytes
            unsafe try store.read(.meta, keys: names.span.bytes, keyBytes: names.count / keys.count) {
                index, value in
                guard let value else { return }
                do throws(RowError) {
                    var reader = RowReader(value)
                    if try reader.signed() > now.milliseconds - retentionMs {
                        results[index] = try reader.blob()
                    }
                } catch {
                    failure = error
                }
            }
        }
        if let failure { throw .corrupt(path: store.path, reason: "meta row \"task_result\": \(failure)") }
        return results
    }

    func put(_ json: [UInt8], of key: TaskKey, at now: WallClockInstant, _ batch: inout StoreBatch) {
        guard let period = periods.last else { preconditionFailure("a result before the first period") }
        var (name, row) = (RowWriter(capacity: 36), RowWriter(capacity: json.count + 12))
        Self.writeName(period, key, to: &name)
        row.signed(now.milliseconds)
        row.blob(json)
        batch.put(.meta, name.bytes, row.bytes)
    }

    /// A copy with a new period if one is due, and without the expired ones, which `batch` deletes. Nil if
    /// nothing changes. Use the copy for results only once `batch` is written.
    func advanced(to now: WallClockInstant, _ batch: inout StoreBatch) -> TaskResultRows? {
        var next = self
        let limit = now.milliseconds - retentionMs - Self.overlapMs
        while next.periods.count > 1, next.periods[1] < limit { next.periods.removeFirst() }
        if periods.last.map({ now.milliseconds - $0 >= retentionMs / 2 }) ?? true {
            next.periods.append(now.milliseconds)
        }
        guard next.periods != periods else { return nil }
        if let first = periods.first, first != next.periods[0] {
            batch.deleteRange(.meta, from: Self.start(of: first), below: Self.start(of: next.periods[0]))
        }
        var row = RowWriter()
        for period in next.periods { row.signed(period) }
        batch.put(.meta, Self.periodsKey, row.bytes)
        return next
    }

    private static func start(of period: Int64) -> [UInt8] { prefix + LogRow.key(UInt64(clamping: period)) }

    private static func writeName(_ period: Int64, _ key: TaskKey, to writer: inout RowWriter) {
        unsafe writer.append(prefix.span.bytes)
        writer.sortable(UInt64(clamping: period))
        key.write(to: &writer)
    }
}
