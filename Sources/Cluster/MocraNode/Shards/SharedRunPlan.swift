import MocraCluster
import MocraEngine
import Synchronization

/// What a sharded run's shards on this node have in common, so that each of them only attaches its rows: the
/// record, the compiled modules with the run's task, and their `preProcess`.
///
/// Isolation: any thread.
final class SharedRunPlan: Sendable {
    /// As of the first shard's start. Its state and figures are not current.
    let record: RunRecord
    /// `ControlRun.amendments` as of `record`.
    let amendments: Int
    /// What its job has gained since. Nil without a job.
    let additions: JobAdditionCache?
    let preparation: RunPreparation = RunPreparation()
    private let template: Mutex<(revision: EngineFactory.Revision, engine: Engine)?> = Mutex(nil)

    init(_ record: RunRecord, amendments: Int, _ factory: EngineFactory) {
        self.record = record
        self.amendments = amendments
        additions = factory.job(of: record).map(JobAdditionCache.init)
    }

    /// Returns an engine for one shard, copied from a template that already has the run's task, so its
    /// options must have none. The template is rebuilt after a reload or a change of the run's settings.
    func attach(sinks: [any Sink], _ factory: EngineFactory) throws -> Engine {
        let revision = factory.revision(for: record)
        let engine = try template.withLock { template in
            if let template, template.revision == revision { return template.engine }
            let engine = try factory.engine(for: record, sinks: [])
            try engine.apply(record.task)
            template = (revision, engine)
            return engine
        }.copy()
        for sink in sinks { try engine.add(sink, named: sink.name) }
        return engine
    }
}
