import MocraEngine
import Synchronization

/// The scrapes and maps in flight on a node: it limits their number, and ends them when the node stops.
final class ScrapeSlots: Sendable {
    private struct Entry {
        let isMap: Bool
        let account: String
        var engine: Engine?
    }

    private struct State {
        var entries: [Int: Entry] = [:]
        var lastSlot = 0
        var isAborted = false
        var drainWaiters: [CheckedContinuation<Void, Never>] = []
    }

    let idle: IdleRuns = IdleRuns()
    private let state = Mutex(State())

    var isAborted: Bool { state.withLock { $0.isAborted } }

    /// Returns a slot, which the caller must release. Half of the API's concurrency stays free for its other
    /// routes.
    func acquire(isMap: Bool, account: String, _ configuration: EngineConfiguration) throws(APIError) -> Int {
        let allMax = max(1, configuration.api.maxConcurrency / 2)
        let mapsMax = configuration.crawler.taskConcurrency
        let limit = configuration.limits.accounts.first { $0.matches(account) }
        func busy(_ reason: String) -> APIError { APIError(429, "busy", reason, retryAfterS: 1) }
        return try state.withLock { state throws(APIError) in
            if state.entries.count >= allMax {
                throw busy("\(allMax) scrapes are in flight (half of api.max_concurrency)")
            }
            if isMap, state.entries.values.count(where: \.isMap) >= mapsMax {
                throw busy("\(mapsMax) maps are in flight (crawler.task_concurrency)")
            }
            if let most = limit?.runsMax, state.entries.values.count(where: { $0.account == account }) >= most
            {
                throw busy("\(most) scrapes of the account are in flight (limits.accounts, max_runs)")
            }
            state.lastSlot += 1
            state.entries[state.lastSlot] = Entry(isMap: isMap, account: account)
            return state.lastSlot
        }
    }

    /// Sets the engine that `abort` cancels.
    func attach(_ engine: Engine, to slot: Int) {
        let isAborted = state.withLock { state in
            state.entries[slot]?.engine = engine
            return state.isAborted
        }
        if isAborted { engine.cancel() }
    }

    func release(_ slot: Int) {
        // The engine is freed outside the lock.
        let (_, waiters) = state.withLock { state in
            let entry = state.entries.removeValue(forKey: slot)
            let waiters = state.entries.isEmpty ? state.drainWaiters : []
            if !waiters.isEmpty { state.drainWaiters = [] }
            return (entry, waiters)
        }
        for waiter in waiters { waiter.resume() }
    }

    /// Returns once nothing is in flight, and the idle runs have ended.
    func drain() async {
        await withCheckedContinuation { (waiter: CheckedContinuation<Void, Never>) in
            state.withLock { state in
                if state.entries.isEmpty { waiter.resume() } else { state.drainWaiters.append(waiter) }
            }
        }
        await idle.endAll()
    }

    /// Cancels the engines in flight, and all later ones.
    func abort() {
        let engines = state.withLock { state in
            state.isAborted = true
            return state.entries.values.compactMap(\.engine)
        }
        for engine in engines { engine.cancel() }
    }
}
