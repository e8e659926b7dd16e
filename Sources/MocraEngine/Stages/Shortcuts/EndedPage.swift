import MocraFastPath

/// A page that has its outcome, which later evidence may overturn.
struct EndedPage: Sendable {
    var page: PendingRequest
    var depth: Int

    init(_ attempt: Attempt) {
        page = attempt.entry.payload
        depth = attempt.entry.depth
    }

    /// Nil for a page of a step that the run no longer has.
    init?(_ reader: inout RowReader, _ modules: [CompiledModule]) throws(RowError) {
        let (name, step, encoded) = (try reader.text(), try reader.text(), try reader.blob())
        let row = unsafe try FrontierRow(encoded.span.bytes)
        guard let module = modules.firstIndex(where: { $0.name == name }),
            let node = modules[module].nodeIndex(NodeKey(step))
        else { return nil }
        page = PendingRequest(
            request: row.request, moduleIndex: module, nodeIndex: node, parent: row.parent,
            redirectChain: row.redirectChain, laps: row.laps)
        depth = row.depth
    }

    var url: WebURL { page.request.url }

    func write(to writer: inout RowWriter, _ modules: [CompiledModule]) {
        let module: CompiledModule = modules[page.moduleIndex]
        writer.text(module.name)
        writer.text(module.nodes[page.nodeIndex].key.name)
        var row = RowWriter()
        FrontierRow(
            node: 0, depth: depth, priority: 0, request: page.request, parent: page.parent,
            redirectChain: page.redirectChain, laps: page.laps
        ).write(to: &row)
        writer.blob(row.bytes)
    }
}
