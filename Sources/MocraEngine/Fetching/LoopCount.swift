/// The default of `node.io_threads`.
enum LoopCount {
    /// A loop's connections and fetches in flight take about 200 MiB in a broad crawl. The rest is left for
    /// the store, the frontier and the page cache.
    private static let bytesPerLoop: Int = 512 << 20

    /// One loop per CPU, unless that many would not fit in memory.
    static func automatic(cpus: Int, memoryBytes: Int) -> Int {
        max(1, min(cpus, memoryBytes / bytesPerLoop))
    }
}
