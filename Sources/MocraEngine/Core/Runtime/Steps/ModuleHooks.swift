import Synchronization

/// Calls the modules' `preProcess` and `postProcess`, each within the time that a module may take.
struct ModuleHooks: Sendable {
    let modules: [CompiledModule]
    let run: RunIdentifier
    let isResumed: Bool
    let cache: ModuleCache
    let timeoutMs: Int

    /// Prepares the modules in order. Returns the error of the first one that fails.
    func preProcess() async -> EngineError? {
        for module in modules {
            guard let preProcess = module.preProcess else { continue }
            let context = context(of: module)
            if let reason = await failure(of: { try await preProcess(context) }) {
                return .moduleStep(module: module.name, step: "preProcess", reason: reason)
            }
        }
        return nil
    }

    /// Tells each module how the run ended. The run is over, so failures only become notices.
    func postProcess(_ summary: RunSummary) async -> [RunNotice] {
        var notices: [RunNotice] = []
        for module in modules {
            guard let postProcess = module.postProcess else { continue }
            let context = context(of: module)
            guard let reason = await failure(of: { try await postProcess(context, summary) }) else {
                continue
            }
            let message = "module \"\(module.name)\": postProcess failed: \(reason)"
            notices.append(RunNotice(url: "", kind: "module", message: message))
        }
        return notices
    }

    private func failure(of body: @escaping @Sendable () async throws -> Void) async -> String? {
        let reason = await TimeLimit.result(withinMs: timeoutMs) { () -> String in
            do {
                try await body()
                return ""
            } catch {
                return "\(error)"
            }
        }
        guard let reason else { return "it did not return within \(HumanText.duration(ms: timeoutMs))" }
        return reason.isEmpty ? nil : reason
    }

    private func context(of module: CompiledModule) -> ModuleContext {
        ModuleContext(run: run, module: module.name, isResumed: isResumed, moduleCache: cache)
    }
}

/// Lets a node call `preProcess` once for all its shards of a run.
package final class RunPreparation: Sendable {
    private let task: Mutex<Task<EngineError?, Never>?> = Mutex(nil)

    package init() {}

    /// Every caller gets the result of the first call.
    func preProcess(_ hooks: ModuleHooks) async -> EngineError? {
        await task.withLock { task in
            let first = task ?? Task { await hooks.preProcess() }
            task = first
            return first
        }.value
    }
}
