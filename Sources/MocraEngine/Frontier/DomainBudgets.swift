// What a run may take from one registrable domain, whichever hosts it has: a name server can make them up
// without end. Must not know lanes.

import MocraFastPath
import Synchronization

/// The budgets of a run's domains.
///
/// Isolation: any thread.
final class DomainBudgets: Sendable {
    private let pagesMax: Int
    private let domains = Mutex<[String: DomainBudget]>([:])

    /// - Parameter pagesMax: Pages of a domain.
    init(pagesMax: Int) {
        self.pagesMax = pagesMax
    }

    /// The same object for all hosts of a domain. A host without one, such as an address, is its own.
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
        // Hosts come out of URLs, so they make one again.
        (try? WebURL("http://\(host)/"))?.registrableDomain.map { String($0) } ?? String(host)
    }
}

/// The budget of one domain. Lanes that begin a page at the same moment may each begin the last one.
final class DomainBudget: Sendable {
    private let pagesMax: Int
    private let pages = Atomic<Int>(0)

    init(pagesMax: Int) {
        self.pagesMax = pagesMax
    }

    var isUsed: Bool { pages.load(ordering: .relaxed) >= pagesMax }

    func began(_ count: Int) { pages.wrappingAdd(count, ordering: .relaxed) }
}
