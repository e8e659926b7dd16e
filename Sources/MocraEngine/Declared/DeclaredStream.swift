/// The key with which a declared module takes a stream of tasks.
extension TableReader {
    /// Reads `stream = true`, or the table of its options.
    mutating func taskStream() -> TaskStreamOptions? {
        guard let value = value("stream") else { return nil }
        guard case .table = value.kind, var table = table("stream", value) else {
            return flag("stream") == true ? TaskStreamOptions() : nil
        }
        var options = TaskStreamOptions(resultSink: table.text("results"))
        if let count = table.count("max_pages", 1...100_000) { options.maxPages = count }
        if let count = table.count("max_backlog", 1...10_000_000) { options.maxBacklog = count }
        if let count = table.count("retention_secs", 1...31_536_000) { options.retention = .seconds(count) }
        table.finish()
        return options
    }

    /// Refuses what would separate pages or items from their task.
    func checkStream(_ nodes: [DeclaredNode], _ options: ModuleOptions) {
        guard let stream = options.stream else { return }
        if nodes.contains(where: { !$0.edges.isEmpty }) {
            fault("stream", "a task cannot pass items along edges: use follow, paginate or submit")
        }
        if options.changes != nil { fault("stream", "a stream cannot track changes: remove changes") }
        for name in nodes.flatMap(\.fields).map(\.name) where StreamTask.itemFields.contains(name) {
            fault("stream", "every item of a task has the field \(name): rename or remove yours")
        }
        if stream.resultSink != nil, options.sinks == nil {
            fault("stream", "with a sink for results, list the sinks for items in sinks")
        }
    }
}
