import MocraFastPath
import Synchronization

/// Where a run's modules start. Only these origins may get a module's credentials.
package final class RunSeeds: Sendable {
    private struct State {
        /// By module.
        var origins: [Set<String>]
        /// The hosts of all origins, as hashed by `KeyLayout.hash`.
        var hosts: Set<UInt64> = []
        /// Modules whose seeds are being streamed.
        var feeds: Set<Int> = []
    }

    let added: AddedSeeds = AddedSeeds()
    let progress: SeedProgress = SeedProgress()
    /// The streamed seeds, by module. Their origins are not in `State.origins`.
    private let indexes: [SeedIndex?]
    private let state: Mutex<State>

    init(_ modules: [CompiledModule]) {
        indexes = modules.map(\.taskRules.streamedSeeds?.index)
        state = Mutex(State(origins: []))
        reset(modules)
    }

    /// Forgets the origins that start inputs have added.
    package func reset(_ modules: [CompiledModule]) {
        state.withLock { $0 = State(origins: Array(repeating: [], count: modules.count)) }
        for (index, module) in modules.enumerated() {
            // A seed that was added to a running job has been queued without a start input.
            let seeds: [WebURL] = module.isSiteCrawl ? module.taskRules.seeds?() ?? [] : []
            addStartOrigins(module.trustedOrigins.union(seeds.lazy.map(\.origin)), module: index)
        }
    }

    func addStartOrigins(_ origins: Set<String>, module: Int) {
        let hosts = origins.compactMap { origin in (try? WebURL(origin)).map { KeyLayout.hash($0.host) } }
        state.withLock { state in
            state.origins[module].formUnion(origins)
            state.hosts.formUnion(hosts)
        }
    }

    package func isSeedHost(_ host: Substring) -> Bool {
        if indexes.contains(where: { $0?.contains(host: host) == true }) { return true }
        if added.contains(where: { $0.contains(host: host) }) { return true }
        let key = KeyLayout.hash(host)
        return state.withLock { $0.hosts.contains(key) }
    }

    package func isStartOrigin(_ origin: String, module: Int) -> Bool {
        indexes[module]?.contains(origin: origin) == true
            || added.contains(module: module) { $0.contains(origin: origin) }
            || state.withLock { $0.origins[module].contains(origin) }
    }

    func startsOnlyOverHTTP(module: Int) -> Bool {
        state.withLock { state in
            !state.origins[module].isEmpty
                && state.origins[module].allSatisfy { $0.hasPrefix("http:") }
        }
    }

    /// True for the first caller only. A run that resumes with a list can have two start inputs.
    func claimSeedFeed(module: Int) -> Bool {
        state.withLock { $0.feeds.insert(module).inserted }
    }
}
