import MocraEngine
import Synchronization

/// Operators' overrides of readiness checks and modules. They persist across restarts.
///
/// Isolation: any thread. A change is durable on return.
final class NodeGates: Sendable {
    struct Word: Codable, Sendable, Equatable {
        var isReady: Bool
        var reason: String
        /// When it expires; nil for never. Units: milliseconds since 1970.
        var untilMs: Int64?
    }

    private let files: NodeFiles
    private let words: Mutex<[String: Word]>

    init(_ files: NodeFiles) throws(NodeError) {
        self.files = files
        words = Mutex(try files.gates())
    }

    /// Nil removes the override.
    func set(_ name: String, _ word: Word?) throws(NodeError) {
        try words.withLock { words throws(NodeError) in
            var next = words
            next[name] = word
            try files.write(next)
            words = next
        }
    }

    /// The overrides that have not expired.
    func all(at now: WallClockInstant) -> [String: Word] {
        words.withLock { $0.filter { $0.value.untilMs.map { now.milliseconds < $0 } ?? true } }
    }

    /// Why an override blocks new runs of these modules, if one does.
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

    /// When the next override expires; nil if none does.
    func nextEnd(after now: WallClockInstant) -> WallClockInstant? {
        all(at: now).values.compactMap(\.untilMs).min().map(WallClockInstant.init(milliseconds:))
    }
}
