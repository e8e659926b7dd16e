// How the engine closes its lanes and sinks at the end of a run.

import MocraFastPath

extension Engine {
    /// Ends what the lanes do, all at once, since each may have to wait for a module. Returns whether one has
    /// not returned all the same.
    static func close(_ lanes: [CrawlLane]) async -> Bool {
        for lane in lanes { lane.requestStop() }
        return await withTaskGroup(of: Bool.self) { group in
            for lane in lanes { group.addTask { await lane.close() } }
            return await group.reduce(false) { $0 || $1 }
        }
    }

    /// Closes the sinks, unless they belong to a shard's node. Those that upload get to write their manifest
    /// if the run has completed.
    ///
    /// - Parameter end: Nil if a sink has not taken all items.
    func close(_ sinks: [any Sink], _ lanes: [CrawlLane], _ context: RunContext, end: RunCoordinator.End?)
        async -> EngineError?
    {
        guard context.part == nil else { return nil }
        let uploading = sinks.compactMap { $0 as? any UploadingSink }
        if !uploading.isEmpty, let end,
            summary(end, context, await Self.report(lanes, .now(), context)).outcome == .completed
        {
            for sink in uploading { sink.runHasCompleted() }
        }
        return await Self.close(sinks)
    }

    /// Closes every sink, whatever becomes of the others; the first error.
    static func close(_ sinks: [any Sink]) async -> EngineError? {
        // Each may have to wait for its server.
        await withTaskGroup(of: (index: Int, error: SinkError)?.self) { group in
            for (index, sink) in sinks.enumerated() {
                group.addTask {
                    do throws(SinkError) {
                        try await sink.close()
                        return nil
                    } catch {
                        return (index, error)
                    }
                }
            }
            var failures: [(index: Int, error: SinkError)] = []
            for await case let failure? in group { failures.append(failure) }
            return failures.min { $0.index < $1.index }.map { EngineError.sink($0.error) }
        }
    }
}
