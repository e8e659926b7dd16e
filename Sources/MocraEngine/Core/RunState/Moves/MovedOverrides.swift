import MocraFastPath
import Synchronization

/// The overrides that a crawl has brought to a node. They apply to its run alone, and give way to the delays
/// and budgets of the node's operator. Blocks and pauses of both apply.
///
/// Isolation: any thread.
final class MovedOverrides: Sendable {
    private let own: [String: HostOrder]
    /// The operator's overrides, as far as the run has been told of them.
    private let operators: Mutex<[String: HostOrder]> = Mutex([:])

    /// Nil if no override concerns the run or its shard.
    init?(_ crawl: MovedCrawl, _ shards: ShardMap?) {
        own = crawl.overrides.filter { name, _ in
            HostRules.isWildcard(name)
                || MovedCrawl.Section(hostKey: KeyLayout.sharded.hostKey(name[...])).belongs(to: shards)
        }
        if own.isEmpty { return nil }
    }

    /// Takes changes to the operator's overrides, and returns those that the run must apply. Without any
    /// change, it returns all that the crawl has brought.
    func merging(_ changes: [String: HostOrder]) -> [String: HostOrder] {
        let known = operators.withLock { known in
            known.merge(changes) { $1 }
            return known
        }
        var names = Set(changes.keys)
        if changes.isEmpty || names.contains(where: HostRules.isWildcard) { names.formUnion(own.keys) }
        return Dictionary(uniqueKeysWithValues: names.map { ($0, order(for: $0, under: known)) })
    }

    /// All overrides of the run, given all of the operator's.
    func merged(with known: [String: HostOrder]) -> [String: HostOrder] {
        let names = Set(known.keys).union(own.keys)
        return Dictionary(uniqueKeysWithValues: names.map { ($0, order(for: $0, under: known)) })
    }

    /// Whether the host's delay is one that the crawl has brought.
    func setsDelay(of host: Substring) -> Bool {
        let names = HostRules.names(covering: String(host))
        return names.contains { own[$0]?.delayMs != nil }
            && operators.withLock { known in names.allSatisfy { known[$0]?.delayMs == nil } }
    }

    /// A host's most specific delay and pause apply, so the crawl's must not hide an operator's wider one.
    private func order(for name: String, under known: [String: HostOrder]) -> HostOrder {
        var order = known[name] ?? HostOrder()
        guard let brought = own[name] else { return order }
        let covering = HostRules.names(covering: name).compactMap { known[$0] }
        if covering.allSatisfy({ $0.delayMs == nil }) { order.delayMs = brought.delayMs }
        if let untilMs = brought.blockedUntilMs {
            order.blockedUntilMs = covering.compactMap(\.blockedUntilMs).reduce(untilMs, max)
        }
        order.droppedFor = order.droppedFor ?? brought.droppedFor
        order.maxPages = order.maxPages ?? brought.maxPages
        return order
    }
}
