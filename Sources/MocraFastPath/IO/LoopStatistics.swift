internal import CMocraIO

/// The kernel interface that a loop uses for socket I/O.
public enum LoopDriver: String, Sendable, Equatable {
    /// The kernel's submission and completion rings (Linux 5.15 or later).
    case ioUring = "io_uring"
    /// The slower fallback where io_uring is unavailable, as in most containers.
    case epoll
}

/// A histogram of a per-iteration measurement, with bucket bounds that grow by a factor of four.
package struct TurnHistogram: Sendable, Equatable {
    /// The upper bound of each bucket but the last, which has none.
    package static let bounds = (0..<Int(MOCRA_HISTOGRAM_BUCKETS) - 1).map { 1 << (2 * $0) }

    /// The cumulative count for each bound, followed by the total.
    package private(set) var cumulated = [Int](repeating: 0, count: bounds.count + 1)
    package private(set) var sum = 0

    package init() {}

    fileprivate init(_ read: mocra_histogram) {
        cumulated = unsafe withUnsafeBytes(of: read.counts) { bytes in
            unsafe bytes.bindMemory(to: UInt64.self).map { Int($0) }
        }
        for index in cumulated.indices.dropFirst() { cumulated[index] += cumulated[index - 1] }
        sum = Int(read.sum)
    }

    /// Adds the difference between two snapshots of another histogram.
    package mutating func add(_ now: TurnHistogram, since before: TurnHistogram) {
        for index in cumulated.indices { cumulated[index] += now.cumulated[index] - before.cumulated[index] }
        sum += now.sum - before.sum
    }
}

/// A snapshot of one loop's gauges and counters, for monitoring and leak tests.
public struct LoopStatistics: Sendable, Equatable {
    /// Fetches that have started and are not yet released.
    public var fetches = 0
    /// Connections that are open, opening or closing.
    public var connections = 0
    /// Connections that are idle in the pool.
    public var connectionsIdle = 0
    /// Connections that are connecting, negotiating with a proxy or in their TLS handshake.
    public var connectionsOpening = 0
    /// Receive buffers, 64 KiB each.
    public var buffersTotal = 0
    /// Receive and plaintext buffers that responses hold.
    public var buffersLeased = 0
    /// Body copies other than those made by the kernel, TLS and the decoder.
    public var bodyCopies = 0
    /// Lookups served from the DNS cache.
    public var dnsCacheHits = 0
    /// Lookups that needed a DNS query.
    public var dnsCacheMisses = 0
    /// Bytes of in-flight streamed bodies that readers have not yet released.
    public var streamBytes = 0
    /// Receives that found no buffer and had to wait.
    public var bufferShortages = 0
    /// How the loop talks to the kernel.
    public var driver = LoopDriver.ioUring
    /// Why the driver is not io_uring, and what to do about it; nil when it is.
    public var driverReason: String?
    /// Full TLS handshakes.
    public var tlsHandshakesFull = 0
    /// TLS handshakes that resumed the session of an earlier connection.
    public var tlsHandshakesResumed = 0
    /// Whether plain-text connections use multishot receives (Linux 6.0).
    public var usesMultishotReceive = false
    /// Whether the ring uses `IORING_SETUP_DEFER_TASKRUN` (Linux 6.1).
    public var usesDeferredTaskRun = false
    /// Busy time per iteration, in microseconds.
    package var turnUs = TurnHistogram()
    /// Completions handled per iteration.
    package var turnEvents = TurnHistogram()

    /// Creates statistics with all counts at zero.
    public init() {}
}

extension RingLoop {
    /// The loop's state; nil once it was shut down.
    public func statistics() async -> LoopStatistics? {
        await withCheckedContinuation { continuation in
            queue.push(
                .closure { [self] in
                    continuation.resume(returning: readStatistics())
                })
        }
    }

    private func readStatistics() -> LoopStatistics? {
        // After shutdown this runs on the fallback queue, and the C loop is gone.
        guard queue.isCurrent, let loop = unsafe state.loop else { return nil }
        var read = mocra_loop_statistics()
        unsafe mocra_loop_read_statistics(loop, &read)
        var statistics = LoopStatistics()
        statistics.fetches = Int(read.fetches)
        statistics.connections = Int(read.connections)
        statistics.connectionsIdle = Int(read.connections_idle)
        statistics.connectionsOpening = Int(read.connections_opening)
        statistics.turnUs = TurnHistogram(read.turn_us)
        statistics.turnEvents = TurnHistogram(read.turn_events)
        statistics.buffersTotal = Int(read.buffers_total)
        statistics.buffersLeased = Int(read.buffers_leased)
        statistics.bodyCopies = Int(read.body_copies)
        statistics.dnsCacheHits = Int(read.dns_cache_hits)
        statistics.dnsCacheMisses = Int(read.dns_cache_misses)
        statistics.streamBytes = Int(read.stream_bytes)
        statistics.bufferShortages = Int(read.buffer_shortages)
        statistics.driver = read.io_uring ? .ioUring : .epoll
        if !read.io_uring, let reason = unsafe mocra_loop_driver_reason(loop) {
            statistics.driverReason = unsafe String(cString: reason)
        }
        statistics.tlsHandshakesFull = Int(read.tls_handshakes_full)
        statistics.tlsHandshakesResumed = Int(read.tls_handshakes_resumed)
        statistics.usesMultishotReceive = read.multishot_receive
        statistics.usesDeferredTaskRun = read.defer_taskrun
        return statistics
    }
}
