// What the end of an engine says about its run, and what limits the next ones.

import MocraEngine
import MocraFastPath

extension RunOffice {
    /// What a run that could not begin, or not go on, comes to.
    static func end(_ error: any Error) -> RunTableMachine.End {
        switch error as? EngineError {
        case .store(.corrupt), .store(.foreign), .store(.format): .failed("\(error)")
        // No retry brings a deleted or shortened output file back.
        case .sink(.changed): .failed("\(error)")
        case .store, .descriptors, .fetcher, .sink, .stuck: .waits("\(error)")
        case .configuration, .module, .noModules, .moduleStep, .ledger, .alreadyRun: .failed("\(error)")
        // A password file, or a sink, may be there again in a moment.
        case nil:
            if case .store? = error as? NodeError {
                .waits("\(error)")
            } else if error is SinkError || error is FetchError {
                .waits("\(error)")
            } else {
                .failed("\(error)")
            }
        }
    }

    @concurrent nonisolated func letterCount(of id: String) async -> Int {
        do throws(StoreError) {
            let store = try RunDirectory(files.directory(of: id)).openForReading(in: runtime.store)
            defer { store.close() }
            return try DeadLetterStore(store).counts().values.reduce(0, +)
        } catch {
            // A run that never began has no rows.
            return 0
        }
    }
}

extension RunTableMachine.Limits {
    init(_ setup: RunOffice.Setup) {
        let configuration = setup.configuration
        self.init(
            runningMax: configuration.crawler.taskConcurrency,
            waitingMax: configuration.limits.maxQueueDepth, policy: configuration.limits.overflowPolicy,
            breaker: .init(
                failuresMax: configuration.limits.breakerFailures,
                windowMs: Int64(configuration.limits.breakerWindowMs),
                openMs: Int64(configuration.limits.breakerOpenMs),
                probesMax: configuration.limits.halfOpenProbes),
            accounts: configuration.limits.accounts,
            lockedModules: Set(setup.modules.filter(\.traits.isLocked).map(\.name)),
            moduleQueues: ModuleQueueLimits(setup.modules))
    }
}
