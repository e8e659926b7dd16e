import MocraFastPath
import Synchronization

/// A run's page counts and budgets per registrable domain. Per-host budgets alone are not enough, because
/// wildcard DNS gives a domain unlimited hosts.
///
/// Isolation: any thread. Memory: the domains of the hosts in memory. The others are only in the store.
package final class DomainBudgets: Sendable {
    private struct State {
        var budgets: [String: DomainBudget] = [:]
        /// Operators' budgets, by domain.
        var overrides: [String: Int] = [:]
        /// Whether the store may have the row of a domain that is not in `budgets`.
        var hasStoredDomains: Bool
        var sweepAt: Int
    }

    private static let sweepMin: Int = 4_096

    /// The budget of a domain without an override.
    let pagesMax: Int
    private let weights: DomainWeights?
    private let state: Mutex<State>

    /// - Parameter isStored: Whether the run has a store. Without one, no domain can leave memory.
    init(pagesMax: Int?, weights: DomainWeights? = nil, isStored: Bool = true, isResumed: Bool = false) {
        (self.pagesMax, self.weights) = (pagesMax ?? .max, weights)
        state = Mutex(State(hasStoredDomains: isResumed, sweepAt: isStored ? Self.sweepMin : .max))
    }

    /// The budget that all hosts of a domain share. A host without a domain, such as an IP, has its own.
    func budget(ofHost host: Substring) -> DomainBudget {
        let domain = Self.domain(ofHost: host)
        return state.withLock { state in
            if let known = state.budgets[domain] { return known }
            if state.budgets.count >= state.sweepAt { Self.dropUnused(&state) }
            let budget = DomainBudget(
                domain, pagesMax: state.overrides[domain] ?? pagesMax, weights: weights,
                isLoaded: !state.hasStoredDomains)
            state.budgets[domain] = budget
            return budget
        }
    }

    /// Whether the host's domain has used its budget. Adds no entry for a domain that is only linked to.
    func isUsed(byHost host: Substring) -> Bool {
        let domain = Self.domain(ofHost: host)
        return state.withLock { $0.budgets[domain] }?.isUsed ?? (pagesMax <= 0)
    }

    /// Replaces a domain's budget. Nil restores `pagesMax`.
    func setBudget(_ pages: Int?, of domain: String) {
        state.withLock { state in
            state.overrides[domain] = pages
            state.budgets[domain]?.setBudget(pages ?? pagesMax)
        }
    }

    package static func domain(ofHost host: Substring) -> String {
        // The host came from a URL, so it parses as one again.
        (try? WebURL("http://\(host)/"))?.registrableDomain.map { String($0) } ?? String(host)
    }

    /// Drops the budgets that nothing refers to. A pending commit holds its domain's budget until it is
    /// written, so a dropped domain's row is up to date.
    private static func dropUnused(_ state: inout State) {
        var unused: [String] = []
        var index = state.budgets.startIndex
        // `indices` would hold a second reference to the dictionary, so that no budget is unique.
        while index != state.budgets.endIndex {
            if isKnownUniquelyReferenced(&state.budgets.values[index]),
                !state.budgets.values[index].hasManyHosts
            {
                unused.append(state.budgets.keys[index])
            }
            state.budgets.formIndex(after: &index)
        }
        for domain in unused { state.budgets[domain] = nil }
        if !unused.isEmpty { state.hasStoredDomains = true }
        state.sweepAt = max(sweepMin, 2 * state.budgets.count)
    }
}

/// The budget of one domain. Lanes that start pages at the same moment can exceed it by one each.
final class DomainBudget: Sendable {
    let name: String
    private let rowKey: [UInt8]
    /// Its key in `weights`.
    private let key: UInt64
    private let weights: DomainWeights?
    private let pagesMax: Atomic<Int>
    /// Pages whose first fetch has begun, and those of them that are committed.
    private let pages: Atomic<Int> = Atomic(0)
    private let committedPages: Atomic<Int> = Atomic(0)
    private let newHosts: Atomic<Int> = Atomic(0)
    private let hasRow: Mutex<Bool>

    init(_ domain: String, pagesMax: Int, weights: DomainWeights?, isLoaded: Bool) {
        name = domain
        rowKey = StoredDomain.key(domain)
        key = domain[...].stableHash
        self.weights = weights
        self.pagesMax = Atomic(pagesMax)
        hasRow = Mutex(isLoaded)
    }

    /// False until `restore`. No page of the domain may start before that.
    var isLoaded: Bool { hasRow.withLock { $0 } }
    var isLimited: Bool { pagesMax.load(ordering: .relaxed) < .max }
    var isUsed: Bool { pages.load(ordering: .relaxed) >= pagesMax.load(ordering: .relaxed) }

    /// Whether it has a limit and has admitted more than eight hosts. Such a domain stays in memory, since
    /// its row lacks the host count that `admitsHost` limits.
    var hasManyHosts: Bool { isLimited && newHosts.load(ordering: .relaxed) > 8 }

    /// Whether a host without pages may fetch its robots.txt. Twice the budget leaves room for hosts that are
    /// down or forbid crawling.
    func admitsHost() -> Bool {
        if newHosts.add(1, ordering: .relaxed).oldValue / 2 < pagesMax.load(ordering: .relaxed) {
            return true
        }
        newHosts.subtract(1, ordering: .relaxed)
        return false
    }

    func began(_ count: Int) { pages.wrappingAdd(count, ordering: .relaxed) }

    /// Loads the domain's stored row. Only the first call has an effect.
    func restore(_ row: StoredDomain?) {
        hasRow.withLock { hasRow in
            guard !exchange(&hasRow, with: true), let row else { return }
            began(row.pages)
            committedPages.add(row.pages, ordering: .relaxed)
            if let standing = row.standing { weights?.restore(standing, of: key) }
        }
    }

    /// Returns the new count, for `putRow` in the page's batch.
    func countCommittedPage() -> Int { committedPages.add(1, ordering: .relaxed).newValue }

    func putRow(pages: Int, partition: Int, _ batch: inout StoreBatch) {
        StoredDomain(pages: pages, standing: weights?[key]).put(at: rowKey, partition: partition, &batch)
    }

    fileprivate func setBudget(_ pages: Int) { pagesMax.store(pages, ordering: .relaxed) }
}
