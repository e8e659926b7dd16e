extension Engine {
    /// Adds a sink that takes every item. The run closes it.
    ///
    /// Errors: `alreadyRun` once the run began.
    public func add(_ sink: any Sink) throws(EngineError) { try add(sink, name: nil) }

    /// Adds a sink that `ModuleOptions.sinks` and `Node.sinks` can choose by its name. It also takes the
    /// items of steps that choose none. Once a sink has a name, `run` refuses modules with unknown ones.
    ///
    /// Errors: `sink` if the name is taken; `alreadyRun` once the run began.
    public func add(_ sink: any Sink, named name: String) throws(EngineError) { try add(sink, name: name) }

    /// Lets modules name sinks that take no items in this run.
    package func allowIdleSinks(_ names: [String]) throws(EngineError) {
        try add(nil) { routing in routing.idleNames.formUnion(names) }
    }

    /// In the order of `RunProgress.sinks`.
    package var itemSinkNames: [String] { routing.names.map { $0 ?? "unnamed" } }
    package var archiveNames: [String] { routing.archiveNames }

    private func add(_ sink: any Sink, name: String?) throws(EngineError) {
        try add(sink) { routing throws(EngineError) in
            do throws(SinkError) {
                try routing.add(name, takesItems: !(sink is any ArchiveSink))
            } catch {
                throw .sink(error)
            }
        }
    }
}
