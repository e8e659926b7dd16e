/// What operators have set for hosts: overrides by name or by `*.NAME`, and block lists.
struct HostRules: Sendable {
    var lists: [BlockList] = []
    /// Whether every host is dropped. Set when a stream is cancelled.
    var dropsAll: Bool = false
    private var hosts: [Substring: FrontierOrder] = [:]
    /// For a name and all its subdomains.
    private var domains: [Substring: FrontierOrder] = [:]

    init(lists: [BlockList] = []) { self.lists = lists }

    static func isWildcard(_ name: String) -> Bool { name.hasPrefix("*.") }

    /// The names of the overrides that apply to all hosts of a name, which may itself be `*.NAME`.
    static func names(covering name: String) -> [String] {
        let host = name.dropFirst(isWildcard(name) ? 2 : 0)
        return [String(name[...].withoutFinalDot)] + host.domainSuffixes.map { "*.\($0)" }
    }

    /// Replaces an override. Returns the earlier one.
    @discardableResult
    mutating func set(_ order: FrontierOrder, for name: String) -> FrontierOrder? {
        let value = order == FrontierOrder() ? nil : order
        guard Self.isWildcard(name) else { return exchange(&hosts[name[...]], with: value) }
        return exchange(&domains[name.dropFirst(2)], with: value)
    }

    /// The budget that an operator has given a registrable domain.
    func budget(of domain: String) -> Int? { domains[domain[...]]?.maxPages }

    /// Identifies the blocks, in every process.
    var blocksDigest: UInt64 {
        var digest: UInt64 = lists.map(\.digest).reduce(0, &+)
        for (name, order) in hosts where order.isDropped { digest &+= "=\(name)"[...].stableHash }
        for (name, order) in domains where order.isDropped { digest &+= name.stableHash }
        return digest
    }

    /// Identifies the budgets, in every process.
    var budgetsDigest: UInt64 {
        domains.compactMap { name, order in order.maxPages.map { "\(name) \($0)"[...].stableHash } }.reduce(
            0, &+)
    }

    /// Combines the rules for a host. The most specific delay and pause apply, and the host is dropped if any
    /// rule drops it.
    func order(for host: Substring) -> FrontierOrder {
        var order = hosts[host] ?? hosts[host.withoutFinalDot] ?? FrontierOrder()
        if !domains.isEmpty {
            for suffix in host.domainSuffixes {
                guard let wider = domains[suffix] else { continue }
                order.delayMs = order.delayMs ?? wider.delayMs
                order.blockedUntil = order.blockedUntil ?? wider.blockedUntil
                order.isDropped = order.isDropped || wider.isDropped
            }
        }
        order.isDropped = order.isDropped || dropsAll || lists.contains { $0.contains(host) }
        return order
    }
}

/// Why none of a host's queued URLs is fetched. They count as filtered meanwhile.
package enum HoldReason: UInt8, CaseIterable, Sendable {
    case budget = 254
    case blocked = 255

    init?(_ skip: SkipReason) {
        guard skip == .budget || skip == .withdrawn else { return nil }
        self = skip == .budget ? .budget : .blocked
    }

    package var skip: SkipReason { self == .budget ? .budget : .withdrawn }
}

struct HostRefusal: Sendable {
    let reason: HoldReason
    /// False if only its domain's allowance of robots.txt requests is used up, which each start renews.
    let isLasting: Bool
}
