import Synchronization

/// Estimates for how long RocksDB has delayed a run's writes.
final class StoreStalls: Sendable {
    /// A burst of writes can cause a brief stall on any disk.
    private static let secondsMin: Int = 3

    private let seconds: Atomic<Int> = Atomic(0)

    /// Call it once a second.
    func sample(isStalled: Bool) {
        if isStalled { seconds.add(1, ordering: .relaxed) }
    }

    var warning: CrawlWarning? {
        let count = seconds.load(ordering: .relaxed)
        guard count >= Self.secondsMin else { return nil }
        return CrawlWarning("store_stalled", count: count)
    }
}
