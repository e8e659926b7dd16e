import Synchronization

/// An operator's override of one host's settings, which applies to active runs too.
package struct HostOrder: Codable, Sendable, Equatable {
    /// Replaces `politeness.delay_ms` unless it is nil. A longer Crawl-delay still applies. Units:
    /// milliseconds.
    package var delayMs: Int?
    /// The host is not fetched before this time. Units: milliseconds since 1970.
    package var blockedUntilMs: Int64?
    /// If set, the reason why the host is dropped. Its queued and future URLs are refused.
    package var droppedFor: String?

    /// Creates an override that changes nothing.
    package init() {}

    /// Whether it has no effect at `now`.
    package func isEmpty(at now: WallClockInstant) -> Bool {
        delayMs == nil && droppedFor == nil && (blockedUntilMs ?? 0) <= now.milliseconds
    }
}

/// The overrides of all hosts. A run reads them when it starts, and gets changes through `Engine.order`.
///
/// Isolation: any thread.
package final class HostOrders: Sendable {
    private let orders: Mutex<[String: HostOrder]>

    package init(_ orders: [String: HostOrder] = [:]) { self.orders = Mutex(orders) }

    package var all: [String: HostOrder] { orders.withLock { $0 } }

    /// Nil removes the host's override.
    package func set(_ host: String, _ order: HostOrder?) { orders.withLock { $0[host] = order } }
}
