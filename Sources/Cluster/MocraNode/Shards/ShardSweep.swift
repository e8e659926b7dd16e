import MocraEngine

/// Leads all shards of a run that tracks changes through the stages that end its pass.
///
/// Stages can be repeated, so a new coordinator starts again with the first.
struct ShardSweep {
    /// What the next poll asks of every shard.
    private(set) var order: SweepOrder?
    private var stages: ArraySlice<SweepOrder.Stage>

    init(tracksChanges: Bool) { stages = tracksChanges ? [.recheck, .inspect] : [] }

    /// Starts the next stage when the run is idle. Returns false if none is left, so that the run can end.
    mutating func begin() -> Bool {
        order = stages.popFirst().map { SweepOrder($0) }
        return order != nil
    }

    /// Takes each shard's result for `order`. Returns true if the round had no order.
    mutating func observe(_ results: [Bool?]) -> Bool {
        guard let stage = order?.stage else { return true }
        if !results.contains(nil) {
            order = stage == .inspect ? SweepOrder(.remove, isComplete: !results.contains(false)) : nil
        }
        return false
    }
}
