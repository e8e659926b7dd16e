import MocraFastPath

/// The hosts of a persistent run that have no requests in memory. They stay cached within a byte budget, so
/// that a host which comes back soon needs no new robots.txt. The least recently used is evicted first.
struct IdleHostsMachine: Sendable {
    /// How much longer a host stays whose state would take many requests to learn again.
    private static let preferenceMs = 3_600_000

    private let bytesMax: Int
    private var order = ReadyHosts()
    /// By host; 0 for one that is not idle.
    private var sizes: [Int32] = []
    private var bytes = 0

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// The host to evict; nil while the budget holds. Complexity: O(1).
    var excess: Int? { bytes > bytesMax ? order.first?.host : nil }

    /// Adds a host, or marks it as used. Complexity: O(log n).
    mutating func insert(_ host: Int, bytes size: Int, isPreferred: Bool, at now: LoopInstant) {
        while sizes.count <= host { sizes.append(0) }
        bytes += size - Int(sizes[host])
        sizes[host] = Int32(size)
        order.set(host, at: isPreferred ? now.advanced(byMs: Self.preferenceMs) : now)
        order.yield(host)
    }

    /// Complexity: O(log n).
    mutating func remove(_ host: Int) {
        guard host < sizes.count, sizes[host] > 0 else { return }
        bytes -= Int(sizes[host])
        sizes[host] = 0
        order.set(host, at: nil)
    }
}
