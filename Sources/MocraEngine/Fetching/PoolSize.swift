import Glibc

/// The default of `download_config.pool_size`, from the process's descriptor limit and memory.
enum PoolSize {
    /// Below this range, loops share the descriptors on demand. Its upper end serves about 6,000 pages/s per
    /// loop at a delay of 1 s.
    private static let range = 1_024...8_192
    /// A generous estimate for a TLS connection with its socket. Units: bytes.
    private static let connectionBytes = 64 << 10

    /// Connections per loop, for a process that runs `loops` loops.
    static func automatic(loops: Int) -> Int {
        var limit = rlimit()
        guard unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else {
            return range.lowerBound
        }
        return automatic(
            loops: loops, descriptors: Int(clamping: limit.rlim_cur), memoryBytes: UsableMemory.bytes)
    }

    /// Connections get three quarters of the descriptors and a quarter of the memory.
    static func automatic(loops: Int, descriptors: Int, memoryBytes: Int) -> Int {
        let connections = min(descriptors / 4 * 3, memoryBytes / 4 / connectionBytes)
        return min(max(connections / loops, range.lowerBound), range.upperBound)
    }
}
