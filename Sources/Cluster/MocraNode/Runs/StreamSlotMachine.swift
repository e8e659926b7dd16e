import MocraEngine

/// The slots of standing runs, which are apart from those of other runs. If more streams have work than there
/// are slots, they take turns.
struct StreamSlotMachine: Sendable {
    private static let turnMs: Int64 = 30_000

    /// When each stream's run last started.
    private var startedAt: [String: WallClockInstant] = [:]
    private(set) var running: Set<String> = []

    mutating func began(_ id: String, at now: WallClockInstant) { startedAt[id] = now }

    mutating func setRunning(_ isRunning: Bool, _ id: String) {
        if isRunning { running.insert(id) } else { running.remove(id) }
    }

    mutating func forget(_ id: String) { startedAt[id] = nil }

    /// The run that has waited longest for a turn.
    func next(among queued: [String]) -> String? {
        queued.min { (startedAt[$0]?.milliseconds ?? .min, $0) < (startedAt[$1]?.milliseconds ?? .min, $1) }
    }

    /// The running runs with the ends of their turns, earliest first.
    var turns: [(id: String, endsAt: WallClockInstant)] {
        running.map { ($0, WallClockInstant(milliseconds: (startedAt[$0]?.milliseconds ?? 0) + Self.turnMs)) }
            .sorted { $0.1 < $1.1 }
    }
}
