/// Tracks whether hosts wait only in the store's index, and those that the lane has left to it.
package struct HostCursorMachine: Sendable {
    package struct LeftHost: Sendable, Equatable {
        var host: UInt64
        /// For how long it must get no request.
        var pauseMs: Int = 0
    }

    /// Whether the store may have rows of hosts that are unknown in memory.
    private(set) var isActive: Bool = false
    /// Whether the last scan stopped before the end of the index.
    private(set) var hasMore: Bool = false
    private var left: [LeftHost] = []
    private var isScanning: Bool = false
    private var needsAnotherScan: Bool = false

    /// Records that the index has gained hosts.
    mutating func activate() {
        isActive = true
        needsAnotherScan = true
    }

    mutating func leave(_ host: UInt64, pauseMs: Int = 0) {
        activate()
        if left.last?.host != host || pauseMs > 0 { left.append(LeftHost(host: host, pauseMs: pauseMs)) }
    }

    /// The hosts to put back into the index now, and whether to take its next ones afterwards.
    mutating func next(wantsHosts: Bool) -> (left: [LeftHost], scans: Bool) {
        guard wantsHosts, isActive, !isScanning else {
            return (left.count < 256 ? [] : exchange(&left, with: []), false)
        }
        isScanning = true
        needsAnotherScan = false
        return (exchange(&left, with: []), true)
    }

    mutating func scanned(hasMore: Bool) {
        self.hasMore = hasMore
        isScanning = false
        isActive = hasMore || needsAnotherScan
    }
}
