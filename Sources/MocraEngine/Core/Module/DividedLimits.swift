import Synchronization

/// A node's shares of the rate limits and `max_inflight` limits of sharded runs, which all its shards use.
/// A share is zero until `divide` has set it.
///
/// Isolation: any thread.
package final class DividedLimits: Sendable {
    private struct Key: Hashable {
        /// Nil for a module's own rate limit, which holds across its runs.
        let run: String?
        let module: String
    }

    private struct State {
        var paces: [Key: ModulePace] = [:]
        var places: [Key: ModuleLimiter] = [:]
        var runs: Set<String> = []
    }

    private let state: Mutex<State> = Mutex(State())

    package init() {}

    /// Whether any module of a run has a limit.
    package func apply(to run: String) -> Bool { state.withLock { $0.runs.contains(run) } }

    /// Sets all shares, and forgets the runs that are not active.
    ///
    /// - Parameter position: This node's place among the nodes that have work for a run, or for any run of a
    ///   module if the run is nil. It returns nil if this node is not among them.
    package func divide(
        activeRuns: Set<String>, position: (_ run: String?, _ module: String) -> NodeShare?
    ) {
        let (paces, places) = state.withLock { state in
            let before = (state.paces, state.places)
            state.runs.formIntersection(activeRuns)
            state.paces = state.paces.filter { $0.key.run.map(activeRuns.contains) ?? true }
            state.places = state.places.filter { $0.key.run.map(activeRuns.contains) ?? true }
            return before
        }
        for (key, pace) in paces { pace.setDivisor(position(key.run, key.module)?.count ?? 0) }
        for (key, places) in places {
            places.setLimit(position(key.run, key.module)?.portion(of: places.count) ?? 0)
        }
    }

    /// - Parameter acrossRuns: Whether the rate holds for all runs of the module together.
    func shared(_ own: ModulePace, of module: String, in run: String, acrossRuns: Bool) -> ModulePace {
        state.withLock { state in
            let key = Key(run: acrossRuns ? nil : run, module: module)
            state.runs.insert(run)
            if let pace = state.paces[key] {
                pace.adoptRate(of: own)
                return pace
            }
            own.setDivisor(0)
            state.paces[key] = own
            return own
        }
    }

    func shared(_ own: ModuleLimiter, of module: String, in run: String) -> ModuleLimiter {
        state.withLock { state in
            let key = Key(run: run, module: module)
            state.runs.insert(run)
            if let places = state.places[key] { return places }
            own.setLimit(0)
            state.places[key] = own
            return own
        }
    }
}
