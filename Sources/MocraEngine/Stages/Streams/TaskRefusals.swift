import MocraFastPath
import Synchronization

/// Marks the results of tasks whose items a sink has refused.
///
/// Isolation: any thread.
final class TaskRefusals: Sendable {
    private struct State {
        var tasks: RecentTable<Bool> = RecentTable(generationMax: 1 << 16)
        /// Those whose stored result has not been corrected.
        var unstored: Set<TaskKey> = []
    }

    private static let code: String = "items_refused"

    private let state: Mutex<State> = Mutex(State())
    private let hasAny: Atomic<Bool> = Atomic(false)

    func add(item: [UInt8]) {
        guard let key = Self.task(of: item) else { return }
        state.withLock { state in
            state.tasks.update(key.hash.low, default: true) { $0 = true }
            state.unstored.insert(key)
        }
        hasAny.store(true, ordering: .releasing)
    }

    /// A new task has taken an expired task's id.
    func forget(_ key: TaskKey) {
        guard hasAny.load(ordering: .acquiring), isRefused(key) else { return }
        state.withLock { $0.tasks.update(key.hash.low, default: false) { $0 = false } }
    }

    /// The ended tasks whose stored results need `amended`. Each is returned once.
    func takeUnstored(areOpen: ([TaskKey]) -> [Bool]) -> [TaskKey] {
        let keys = state.withLock { Array($0.unstored) }
        let ended = zip(keys, areOpen(keys)).filter { !$1 }.map(\.0)
        state.withLock { $0.unstored.subtract(ended) }
        return ended
    }

    /// The results as their sink is to get them, once their items were delivered or refused.
    @Sendable func amend(_ results: ItemBatch) -> ItemBatch {
        guard hasAny.load(ordering: .acquiring) else { return results }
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
    static func amended(_ result: [UInt8]) -> [UInt8] {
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

    private func isRefused(_ key: TaskKey) -> Bool { state.withLock { $0.tasks[key.hash.low] == true } }

    private static func task(of line: [UInt8]) -> TaskKey? {
        let document = try? JSONDocument(String(decoding: line, as: UTF8.self))
        return document?.root["task_id"].map { TaskKey(id: $0.text) }
    }
}
