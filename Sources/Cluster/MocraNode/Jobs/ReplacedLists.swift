import MocraEngine
import MocraFastPath
import Synchronization

/// The pattern files that changes of their jobs have replaced, until they can be removed.
///
/// Isolation: any thread.
enum ReplacedLists {
    /// Keeps a job's files while an engine may read them. An engine watches those that it began with.
    final class Hold: Sendable {
        private let paths: [String]

        init(_ paths: [String]) {
            self.paths = paths
            state.withLock { state in
                for path in paths { state.holders[path, default: 0] += 1 }
            }
        }

        deinit {
            state.withLock { [paths] state in
                for path in paths {
                    state.holders[path] = state.holders[path].flatMap { $0 > 1 ? $0 - 1 : nil }
                }
            }
        }
    }

    private struct State {
        var holders: [String: Int] = [:]
        var removableAt: [String: LoopInstant] = [:]
    }

    /// How long an engine or another member may take to learn of a change.
    private static let graceMs: Int = 3_000
    private static let state: Mutex<State> = Mutex(State())

    /// Notes the files that a job no longer lists. Seed files stay, since the run's store may refer to them.
    static func note(_ earlier: [String], replacedBy files: [String], in directory: String) {
        let removableAt = LoopInstant.now().advanced(byMs: graceMs)
        for name in earlier where !files.contains(name) && !SeedFile.isOwnName(name) {
            state.withLock { $0.removableAt["\(directory)/\(name)"] = removableAt }
        }
    }

    /// Removes those that nothing needs any more.
    static func removeUnused() async {
        let now = LoopInstant.now()
        let paths: [String] = state.withLock { state in
            let due = state.removableAt.filter { $0.value <= now && state.holders[$0.key] == nil }.map(\.key)
            for path in due { state.removableAt[path] = nil }
            return due
        }
        if !paths.isEmpty { await BlockingPool.disk.run { paths.forEach(JobLists.remove) } }
    }
}
