// What modules do around a run.

import MocraFastPath

extension Engine {
    /// Lets each module prepare itself, one after the other.
    ///
    /// Errors: `moduleStep`, the first that fails, or takes longer than a module may.
    func preProcess(_ context: RunContext) async throws(EngineError) {
        for module in context.modules {
            guard let preProcess = module.preProcess else { continue }
            let place = Self.place(of: module, context)
            let failure = await Self.failure(context) { try await preProcess(place) }
            if let failure { throw .moduleStep(module: module.name, step: "preProcess", reason: failure) }
        }
    }

    /// Tells each module how the run ended. What fails is noted: the run is over.
    func postProcess(_ context: RunContext, _ summary: inout RunSummary) async {
        for module in context.modules {
            guard let postProcess = module.postProcess else { continue }
            let (place, ended) = (Self.place(of: module, context), summary)
            guard let failure = await Self.failure(context, { try await postProcess(place, ended) }) else {
                continue
            }
            summary.progress.notices.append(
                RunNotice(
                    url: "", kind: "module",
                    message: "module \"\(module.name)\": postProcess failed: \(failure)"))
        }
    }

    /// What went wrong; nil: nothing.
    private static func failure(
        _ context: RunContext, _ body: @escaping @Sendable () async throws -> Void
    ) async -> String? {
        let reason = await LaneWatch.result(withinMs: context.limits.moduleTimeoutMs) { () -> String in
            do {
                try await body()
                return ""
            } catch {
                return "\(error)"
            }
        }
        guard let reason else {
            return "it did not return within \(HumanText.duration(ms: context.limits.moduleTimeoutMs))"
        }
        return reason.isEmpty ? nil : reason
    }

    private static func place(of module: CompiledModule, _ context: RunContext) -> ModuleContext {
        ModuleContext(
            run: context.run, module: module.name, isResumed: context.politeness.restartedAt != nil,
            moduleCache: context.cache)
    }
}
