import MocraEngine

/// The backlog of each stream module, over all its accounts. In a cluster, that of this node's shards.
struct StreamMetrics {
    private var tasks: [String: Int] = [:]
    private var ageSeconds: [String: Int] = [:]

    init() {}

    init(_ modules: [NodeModule], _ table: RunTableMachine, _ look: NodePulse.Look, at now: WallClockInstant)
    {
        for module in modules where module.traits.stream != nil {
            (tasks[module.name], ageSeconds[module.name]) = (0, 0)
        }
        // A run that waits has the backlog that it stopped with.
        let waiting = table.standingRuns.filter { look.runs[$0.id]?.progress.backlog == nil }
        let all =
            look.runs.values.map { ($0.modules, $0.progress.backlog) }
            + waiting.map { ($0.modules[0], $0.figures.backlog) }
        for case (let module, let backlog?) in all {
            let ageMs = now.milliseconds - (backlog.oldestMs ?? now.milliseconds)
            tasks[module, default: 0] += backlog.tasks
            ageSeconds[module] = max(ageSeconds[module] ?? 0, Int(ageMs / 1_000))
        }
    }

    func write(to writer: inout MetricsWriter) {
        writer.family("mocra_stream_backlog", .gauge, "Unfinished tasks of a stream module.")
        writer.samples(tasks) { ["module": $0] }
        writer.family(
            "mocra_stream_backlog_age_seconds", .gauge, "Age of a stream module's oldest unfinished task.")
        writer.samples(ageSeconds) { ["module": $0] }
    }
}
