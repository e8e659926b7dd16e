// What modules do around a run.

import MocraFastPath

extension Engine {
    /// Lets each module prepare itself.
    ///
    /// Errors: `moduleStep`, for the first that fails or takes longer than a module may.
    func preProcess(_ context: RunContext) async throws(EngineError) {
        let hooks = Self.hooks(context)
        guard let watch = context.crashWatch, let preparation = context.part?.node.preparation else {
            if let error = await hooks.preProcess() { throw error }
            return
        }
        let result: EngineError??
        do throws(StoreError) {
            result = try await watch.attempt("preProcess") { await preparation.preProcess(hooks) }
        } catch {
            throw .store(error)
        }
        let names = context.modules.map(\.name).joined(separator: "+")
        if let error = result ?? .moduleStep(module: names, step: "preProcess", reason: CrashWatch.refusal) {
            throw error
        }
    }

    /// Tells each module how the run ended. The end of one shard's engine is not the end of its run.
    func postProcess(_ context: RunContext, _ summary: inout RunSummary) async {
        guard context.part == nil else { return }
        summary.progress.notices += await Self.hooks(context).postProcess(summary)
    }

    /// Tells each module how a sharded run ended, in place of `run`. Returns the failures.
    ///
    /// - Parameter preparation: The node's. Without a shard of the run, it prepares the modules first.
    package func postProcess(
        _ summary: RunSummary, warnings: [CrawlWarning], _ options: RunOptions,
        after preparation: RunPreparation
    ) async throws(EngineError) -> [RunNotice] {
        let cache = moduleCache(options)
        let hooks = ModuleHooks(
            modules: try begin(options, cache).0, run: summary.run, isResumed: true, cache: cache,
            timeoutMs: configuration.crawler.moduleTurnMs)
        if let error = await preparation.preProcess(hooks) { throw error }
        var summary = summary
        summary.progress.counters.warnings.add(contentsOf: warnings)
        return await hooks.postProcess(summary)
    }

    /// A sharded run begins in its home shard.
    private static func hooks(_ context: RunContext) -> ModuleHooks {
        ModuleHooks(
            modules: context.modules, run: context.run,
            isResumed: context.politeness.restartedAt != nil || context.part?.shards.isHome == false,
            cache: context.cache, timeoutMs: context.limits.moduleTimeoutMs)
    }
}
