import MocraEngine

extension RunOffice {
    /// Refuses a task that its modules cannot take. A module that only other nodes have is checked there.
    func checkTask(of record: RunRecord) throws(NodeError) {
        if record.scrapeJob == nil, record.modules.contains(where: { modulesByName[$0]?.isScrapeAPI == true })
        {
            throw .state("the runs of module \(ScrapeModule.name) start through the routes under /v2")
        }
        guard let task = record.task else { return }
        do throws(EngineError) {
            let engine = try Engine(configuration: setup.configuration.withoutClusterSettings)
            for module in setup.modules where record.modules.contains(module.name) {
                try module.register(engine)
            }
            try engine.check(task)
        } catch {
            throw .state("\(error)")
        }
    }
}

extension EngineConfiguration {
    /// The node handles Raft, the shared cache and brokers; an engine refuses their settings.
    var withoutClusterSettings: EngineConfiguration {
        var configuration = self
        configuration.raft = RaftConfiguration()
        configuration.cache.backend = .local
        configuration.channel.sharedBackend = nil
        configuration.channel.kafka = .init()
        configuration.channel.nats = .init()
        return configuration
    }
}
