// What operators say of checks and modules, whatever is found out about them. Must not know how it is asked.

import MocraEngine
import Synchronization

/// Words of operators, which hold over restarts.
///
/// Isolation: any thread; a change is on the disk when it returns.
final class NodeGates: Sendable {
    struct Word: Codable, Sendable, Equatable {
        var isReady: Bool
        var reason: String
        /// Nil: until it is taken back. Units: milliseconds since 1970.
        var untilMs: Int64?
    }

    private let files: NodeFiles
    private let words: Mutex<[String: Word]>

    init(_ files: NodeFiles) throws(NodeError) {
        self.files = files
        words = Mutex(try files.gates())
    }

    /// Nil takes an earlier word back.
    func set(_ name: String, _ word: Word?) throws(NodeError) {
        try words.withLock { words throws(NodeError) in
            var next = words
            next[name] = word
            try files.write(next)
            words = next
        }
    }

    /// Those that hold.
    func all(at now: WallClockInstant) -> [String: Word] {
        words.withLock { $0.filter { $0.value.untilMs.map { now.milliseconds < $0 } ?? true } }
    }

    /// Why modules get no run now; nil: they may have one.
    func refusal(of modules: [String], at now: WallClockInstant) -> String? {
        let words = all(at: now)
        guard !words.isEmpty else { return nil }
        if let disk = words["disk"], !disk.isReady { return "new runs are blocked: \(disk.reason)" }
        for module in modules {
            guard let word = words["module:" + module], !word.isReady else { continue }
            return "new runs of module \(module) are blocked: \(word.reason)"
        }
        return nil
    }

    /// When the first of them is over; nil: none ends by itself.
    func nextEnd(after now: WallClockInstant) -> WallClockInstant? {
        all(at: now).values.compactMap(\.untilMs).min().map(WallClockInstant.init(milliseconds:))
    }
}
