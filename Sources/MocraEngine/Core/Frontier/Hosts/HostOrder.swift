import MocraFastPath
import Synchronization

/// An operator's override for one host, or under the name `*.NAME` for a host and its subdomains. It applies
/// to active runs too.
package struct HostOrder: Codable, Sendable, Equatable {
    /// The parts that can be removed one by one, named as in the API.
    package enum Field: String, Sendable, CaseIterable {
        case delay = "delay_ms"
        case block = "dropped_for"
        case budget = "max_pages"
    }

    /// Replaces `politeness.delay_ms` unless it is nil. A longer Crawl-delay still applies. Units:
    /// milliseconds.
    package var delayMs: Int?
    /// The host is not fetched before this time. Units: milliseconds since 1970.
    package var blockedUntilMs: Int64?
    /// If set, the reason why the host is dropped. Its queued and future URLs are refused.
    package var droppedFor: String?
    /// When the operator asked that a dropped host's items be removed too. Units: milliseconds since 1970.
    package var removesSinceMs: Int64?
    /// Replaces `frontier.max_pages_per_domain` unless it is nil. See `budgetName`.
    package var maxPages: Int?

    /// Creates an override that changes nothing.
    package init() {}

    package var removesSince: String? {
        removesSinceMs.map { WallClockInstant(milliseconds: $0).description }
    }

    /// Drops the host. An earlier request to remove its items stays in force.
    package mutating func block(for reason: String, removes: Bool) {
        droppedFor = reason
        if removes { removesSinceMs = WallClockInstant.now().milliseconds }
    }

    package mutating func unset(_ field: Field) {
        switch field {
        case .delay: delayMs = nil
        case .block:
            droppedFor = nil
            removesSinceMs = nil
        case .budget: maxPages = nil
        }
    }

    /// Whether it has no effect at `now`.
    package func isEmpty(at now: WallClockInstant) -> Bool {
        delayMs == nil && droppedFor == nil && maxPages == nil && (blockedUntilMs ?? 0) <= now.milliseconds
    }

    /// `HOST` or `*.HOST`, with the host as a URL has it: in lowercase and IDNA-encoded, but without a final
    /// dot. Nil if it is invalid.
    package static func name(_ text: String) -> String? {
        let prefix = HostRules.isWildcard(text) ? "*." : ""
        let host = text.dropFirst(prefix.count)
        guard !host.contains(where: { "/?#@*,;".contains($0) }), let url = try? WebURL("http://\(host)/"),
            url.path == "/", url.port == nil, case let name = url.host.withoutFinalDot,
            !name.split(separator: ".", omittingEmptySubsequences: false).contains("")
        else { return nil }
        return prefix + name
    }

    /// The names of the overrides that apply to a host.
    package static func names(covering host: String) -> [String] { HostRules.names(covering: host) }

    /// `*.` and the registrable domain that a name is in. Only such a name can have a budget.
    package static func budgetName(for name: String) -> String {
        "*." + DomainBudgets.domain(ofHost: name.dropFirst(HostRules.isWildcard(name) ? 2 : 0))
    }
}

/// The overrides of all hosts. A run reads them when it starts, and gets changes through `Engine.order`.
///
/// Isolation: any thread.
package final class HostOrders: Sendable {
    private let orders: Mutex<[String: HostOrder]>

    package init(_ orders: [String: HostOrder] = [:]) { self.orders = Mutex(orders) }

    package var all: [String: HostOrder] { orders.withLock { $0 } }

    /// `HostOrder.removesSinceMs`, by name.
    package var removals: [String: Int64] { all.compactMapValues(\.removesSinceMs) }

    /// Nil removes the host's override.
    package func set(_ host: String, _ order: HostOrder?) { orders.withLock { $0[host] = order } }
}
