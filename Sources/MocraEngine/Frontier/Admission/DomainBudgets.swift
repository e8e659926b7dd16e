import MocraFastPath
import Synchronization

/// A run's page budgets per registrable domain. Per-host budgets alone are not enough, because wildcard DNS
/// gives a domain unlimited hosts.
///
/// Isolation: any thread.
final class DomainBudgets: Sendable {
    private let pagesMax: Int
    private let domains = Mutex<[String: DomainBudget]>([:])

    /// - Parameter pagesMax: The maximum number of pages per domain.
    init(pagesMax: Int) {
        self.pagesMax = pagesMax
    }

    /// The budget that all hosts of a domain share. A host without a domain, such as an IP, has its own.
    func budget(ofHost host: Substring) -> DomainBudget {
        let domain = Self.domain(ofHost: host)
        return domains.withLock { domains in
            if let known = domains[domain] { return known }
            let budget = DomainBudget(pagesMax: pagesMax)
            domains[domain] = budget
            return budget
        }
    }

    /// Whether the host's domain has used its budget. Adds no entry for a domain that is only linked to.
    func isUsed(byHost host: Substring) -> Bool {
        let domain = Self.domain(ofHost: host)
        return domains.withLock { $0[domain] }?.isUsed ?? (pagesMax <= 0)
    }

    private static func domain(ofHost host: Substring) -> String {
        // The host came from a URL, so it parses as one again.
        (try? WebURL("http://\(host)/"))?.registrableDomain.map { String($0) } ?? String(host)
    }
}

/// The budget of one domain. Lanes that start pages at the same moment can exceed it by one each.
final class DomainBudget: Sendable {
    private let pagesMax: Int
    private let pages = Atomic<Int>(0)
    private let newHosts: Atomic<Int> = Atomic(0)

    init(pagesMax: Int) {
        self.pagesMax = pagesMax
    }

    var isUsed: Bool { pages.load(ordering: .relaxed) >= pagesMax }

    /// Whether a host without pages may fetch its robots.txt. Twice the budget leaves room for hosts that are
    /// down or forbid crawling.
    func admitsHost() -> Bool { newHosts.wrappingAdd(1, ordering: .relaxed).oldValue / 2 < pagesMax }

    func began(_ count: Int) { pages.wrappingAdd(count, ordering: .relaxed) }
}
