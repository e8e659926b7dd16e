// How the engine closes its lanes and sinks at the end of a run.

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

    /// Closes every sink, whatever becomes of the others; the first error.
    static func close(_ sinks: [any Sink]) async -> EngineError? {
        var failure: EngineError?
        for sink in sinks {
            do throws(SinkError) {
                try await sink.close()
            } catch {
                failure = failure ?? .sink(error)
            }
        }
        return failure
    }
}
