internal import Synchronization

/// The retry budgets of a client's hosts. Hosts whose names hash alike share one, which bounds the memory.
final class RetryBudgets: Sendable {
    private static let count = 128
    private let budgets: Mutex<[RetryBudget]>

    init(_ configuration: RetryBudget.Configuration) {
        budgets = Mutex(Array(repeating: RetryBudget(configuration), count: Self.count))
    }

    func began(_ url: WebURL, at now: LoopInstant) {
        let index = Self.index(url)
        budgets.withLock { $0[index].began(at: now) }
    }

    /// Spends one retry, if there is one.
    func take(_ url: WebURL, at now: LoopInstant) -> Bool {
        let index = Self.index(url)
        return budgets.withLock { $0[index].take(at: now) }
    }

    private static func index(_ url: WebURL) -> Int {
        var hash = UInt32(url.effectivePort)
        for byte in url.host.utf8 { hash = (hash ^ UInt32(byte)) &* 0x0100_0193 }
        return Int(hash >> 16) % count
    }
}
