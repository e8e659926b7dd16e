import MocraFastPath
import Synchronization

/// Marks the results of tasks whose items a sink has refused. A mark is stored with the sink's position, and
/// lasts until the task's result is corrected and delivered.
///
/// ```
/// meta row "task_refused/" | task key: empty
/// ```
/// Isolation: any thread.
final class TaskRefusals: Sendable {
    private struct State {
        /// By task, the outbox row after which the mark is unneeded. Nil until the stored result is fixed.
        var tasks: [TaskKey: UInt64?]
        var unstored: [TaskKey] = []
    }

    private static let code: String = "items_refused"

    private let state: Mutex<State>

    init(_ rows: TaskRows) throws(StoreError) {
        state = Mutex(
            State(tasks: Dictionary(uniqueKeysWithValues: try rows.refusedTasks().map { ($0, nil) })))
    }

    var isEmpty: Bool { state.withLock { $0.tasks.isEmpty } }

    func add(item: [UInt8]) {
        guard let key = Self.task(of: item) else { return }
        state.withLock { if $0.tasks.updateValue(nil, forKey: key) == nil { $0.unstored.append(key) } }
    }

    /// Adds the new marks to the commit of a sink's position.
    @Sendable func store(_ batch: inout StoreBatch) {
        for key in state.withLock({ exchange(&$0.unstored, with: []) }) {
            TaskRows.setRefused(true, key, &batch)
        }
    }

    /// Corrects the stored results of the tasks that have ended, and deletes the marks that are not needed.
    func settle(_ ledger: TaskLedger, deliveredSequence: UInt64, _ batch: inout StoreBatch) throws(StoreError)
    {
        store(&batch)
        let marks = state.withLock { $0.tasks }
        for case (let key, let sequence?) in marks where sequence <= deliveredSequence {
            TaskRows.setRefused(false, key, &batch)
            state.withLock { $0.tasks[key] = nil }
        }
        let uncorrected = marks.filter { $0.value == nil }.map(\.key)
        let (areOpen, lastSequence) = ledger.areOpen(uncorrected)
        let ended = zip(uncorrected, areOpen).filter { !$1 }.map(\.0)
        let (rows, now) = (ledger.results, WallClockInstant.now())
        for (key, result) in zip(ended, try rows.results(of: ended, at: now)) {
            if let result { rows.put(Self.amended(result), of: key, at: now, &batch) }
            state.withLock { $0.tasks[key] = lastSequence }
        }
    }

    /// The results as their sink is to get them, once their items were delivered or refused.
    @Sendable func amend(_ results: ItemBatch) -> ItemBatch {
        guard !isEmpty else { return results }
        var lines: [UInt8] = []
        for line in results.lines.split(separator: 0x0A).map(Array.init) {
            lines += Self.task(of: line).map(isRefused) == true ? Self.amended(line) : line
            lines.append(0x0A)
        }
        var amended = ItemBatch(lines: lines, count: results.count)
        amended.source = results.source
        return amended
    }

    /// A `TaskResult`'s JSON with the warning, and `incomplete` in place of `completed`.
    private static func amended(_ result: [UInt8]) -> [UInt8] {
        // Only `task_meta` can contain such text too, and it comes before these members.
        guard let start = result.ranges(of: Array(#","state":""#.utf8)).last?.lowerBound else {
            return result
        }
        var rest = String(decoding: result[start...], as: UTF8.self)
        guard rest.contains(#","accepted_at":"#), !rest.contains("\"\(code)\"") else { return result }
        rest.replace(#","state":"completed""#, with: #","state":"incomplete""#)
        if rest.contains(#","warnings":["#) {
            rest.replace(#","warnings":["#, with: ",\"warnings\":[\"\(code)\",")
        } else {
            rest.replace(#","accepted_at":"#, with: ",\"warnings\":[\"\(code)\"],\"accepted_at\":")
        }
        return Array(result[..<start]) + Array(rest.utf8)
    }

    private func isRefused(_ key: TaskKey) -> Bool { state.withLock { $0.tasks[key] != nil } }

    private static func task(of line: [UInt8]) -> TaskKey? {
        let document = try? JSONDocument(String(decoding: line, as: UTF8.self))
        return document?.root["task_id"].map { TaskKey(id: $0.text) }
    }
}
