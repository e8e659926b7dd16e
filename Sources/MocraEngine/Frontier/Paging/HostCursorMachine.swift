/// Finds the hosts that wait only in the store, by walking the frontier table in key order.
///
/// The walk runs in rounds. It stops after a round during which no host was left in the store, because
/// every host that has rows is then known in memory again.
struct HostCursorMachine: Sendable {
    /// Asks for up to `count` hosts with rows, starting at the key `from`.
    struct Scan: Sendable, Equatable {
        var from: UInt64
        var count: Int
    }

    /// Whether the store may have rows of hosts that are unknown in memory.
    private(set) var isActive = false
    private var position: UInt64 = 0
    private var isScanning = false
    private var needsAnotherRound = false

    /// Records that a host with rows was left only in the store, so that another round must find it.
    mutating func leftHost() {
        isActive = true
        needsAnotherRound = true
    }

    /// The next scan; nil if none is needed, or one is in flight.
    mutating func scan(count: Int) -> Scan? {
        guard isActive, !isScanning else { return nil }
        isScanning = true
        if position == 0 { needsAnotherRound = false }
        return Scan(from: position, count: count)
    }

    /// - Parameter next: The first host after those that the scan found; nil at the end of the table.
    mutating func scanned(next: UInt64?) {
        isScanning = false
        position = next ?? 0
        if next == nil { isActive = needsAnotherRound }
    }
}
