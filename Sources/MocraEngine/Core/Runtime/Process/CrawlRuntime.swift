import MocraFastPath
import Synchronization

/// What the runs of one process share: the store, a timer, a lease file, a memory budget, robots.txt files,
/// per-IP limits, and the I/O loops with their connections, DNS caches and parser threads.
package final class CrawlRuntime: Sendable {
    package let store: SharedStore
    package let loops = LoopPool()
    let robots = RobotsCache()
    package let usageFiles = UsageFileCache()
    let outages: OutageWatch = OutageWatch()
    package let ticker = RunTicker()
    let leases: LeaseFile
    /// The runs' shared budget for queued URLs in memory. Units: URLs.
    let queueMemory: MemoryBudget = MemoryBudget()
    /// The runs' shared budget for hosts' seen logs in memory. Units: KiB.
    let seenMemory: MemoryBudget = MemoryBudget()
    let outputMemory: OutputBudget
    package let addresses = AddressLimiter()
    private let disk = Mutex<(freeBytes: UInt64?, validUntil: LoopInstant)?>(nil)

    /// Opens the store in the node's data directory. Loops start with the first run.
    ///
    /// - Parameter onFailure: Called when the store cannot be written any more.
    package init(
        _ configuration: EngineConfiguration, onFailure: @escaping @Sendable (StoreError) -> Void
    ) throws(StoreError) {
        outputMemory = OutputBudget(bytesMax: configuration.resources.outputBytes)
        store = try SharedStore(
            dataDirectory: configuration.node.dataDirectory, options: StoreOptions(configuration),
            onFailure: onFailure)
        leases = try LeaseFile(
            path: "\(configuration.node.dataDirectory)/\(SharedStore.directoryName)/leases")
    }

    /// As `DiskGuard.freeBytes`, at most 50 ms old. The directories of all runs are on one disk.
    @Sendable package func freeBytes(of path: String) -> UInt64? {
        let now = LoopInstant.now()
        if let known = disk.withLock({ $0 }), now < known.validUntil { return known.freeBytes }
        let bytes = DiskGuard.freeBytes(of: path)
        if bytes != nil { disk.withLock { $0 = (bytes, now.advanced(byMs: 50)) } }
        return bytes
    }

    /// The outage that has lasted longest.
    package var outage: Outage? { outages.current }

    /// Checks the outages that no run waits for any more, so that their end is noticed.
    package func recheckOutages() async {
        for failure in outages.unattended(forMs: 5_000) {
            // These settings have worked for an earlier run. If the loops fail to start now, the next call
            // retries.
            guard let settings = failure.loops,
                let downloader = try? loops.downloader(for: settings, isExclusive: false)
            else { continue }
            if let loop = downloader.lanes[0].ringLoop { await outages.recheck(failure, on: loop) }
            await downloader.shutdown()
        }
    }

    /// Makes later runs read certificates and fetch robots.txt files again.
    package func reload() async {
        robots.removeAll()
        usageFiles.removeAll()
        await loops.retireAll()
    }

    /// Call after the last run has ended.
    package func close() async {
        await loops.retireAll()
        await store.close()
    }
}
