/// The thread counts and memory budgets of a process, as a pure function of its resources.
///
/// A quarter of the memory is the margin, for the page cache, the allocator and converter processes. The
/// program, its loops and its small stores come first. Each budget gets a percentage of the rest, up to what
/// the CPUs can use.
package struct ResourcePlan: Sendable {
    /// The operator's settings, which replace the derived values.
    package struct Overrides: Sendable, Equatable {
        package var loops: Int?
        package var parsers: Int?
        package var connectionsPerLoop: Int?
        package var queueBytes: Int?
        package var blockCacheBytes: Int?
        /// A node with shards keeps them in a second store.
        package var stores: Int = 1
        /// The shards that the node may have to own.
        package var shards: Int = 0

        package init() {}
    }

    /// The plan without overrides, for the pools that exist once in a process.
    package static let process: ResourcePlan = ResourcePlan(.current)

    private static let mib: Int = 1 << 20
    private static let programBytes: Int = 32 * mib
    /// Receive buffers, workers and uncommitted links.
    private static let loopBytes: Int = 40 * mib
    private static let connectionBytes: Int = 32 << 10
    /// The tree and the output of a page of several MB.
    private static let parserBytes: Int = 40 * mib
    private static let encoderBytes: Int = 4 * mib
    private static let uploadBytes: Int = 512 << 10
    /// The threads of the API, the outputs and the disk, and those that each CPU adds to all pools together.
    private static let fixedThreads: Int = 24
    private static let threadsPerCPU: Int = 6

    package let resources: ProcessResources
    package let loops: Int
    package let connectionsPerLoop: Int
    /// For all response bodies in flight.
    package let bodyBytes: Int
    package let parsers: Int
    /// For queued URLs. The caches of hosts and seen URLs are sized from it.
    package let queueBytes: Int
    private let stores: Int
    /// For each store, like `memtableBytes`.
    package let blockCacheBytes: Int
    package let memtableBytes: Int
    /// The stores of the Raft log and of the modules' cache are read once, so they only need memtables.
    package let raftStoreBytes: Int
    package let cacheStoreBytes: Int
    /// For the stores of all crawls that drop duplicates or check links.
    package let siteIndexBytes: Int
    /// RocksDB's flushes and compactions.
    package let storeJobs: Int
    /// For the bodies that wait for an archive.
    package let archiveBytesPerLoop: Int
    /// Threads that hash and compress.
    package let encoders: Int
    /// Threads that convert finished parts to their output's format.
    package let partEncoders: Int
    package let rowGroupBytes: Int
    /// Concurrent requests of one output to its object store.
    package let uploads: Int
    package let converters: Int
    /// The limit of each converter process.
    package let converterBytes: Int
    /// Roughly how many threads the process has when all pools are in use.
    package let threads: Int

    package init(_ resources: ProcessResources, _ overrides: Overrides = Overrides()) {
        let mib: Int = Self.mib
        let cpus: Int = max(
            1, min(resources.cpus, (resources.threads - Self.fixedThreads) / Self.threadsPerCPU))
        let memory: Int = resources.memoryBytes
        let margin: Int = memory / 4
        func fit(_ value: Int, _ least: Int, _ most: Int) -> Int { max(least, min(value, most)) }

        let loops: Int = overrides.loops ?? fit(memory / (512 * mib), 1, cpus)
        raftStoreBytes = fit(memory / 128, 4 * mib, 32 * mib)
        cacheStoreBytes = fit(memory / 256, 4 * mib, 16 * mib)
        siteIndexBytes = fit(memory / 64, 8 * mib, 512 * mib)
        let smallStoreBytes: Int = raftStoreBytes + cacheStoreBytes + siteIndexBytes
        let fixed: Int = Self.programBytes + loops * Self.loopBytes + smallStoreBytes
        let percent: Int = max(memory - margin - fixed, margin) / 100
        self.resources = resources
        self.loops = loops

        // With fewer than 1,024 descriptors each, loops share them on demand. 8,192 connections serve about
        // 6,000 pages/s at a delay of 1 s.
        let sockets: Int = fit(resources.descriptors / 4 * 3 / loops, 1_024, 8_192)
        let connections: Int = 8 * percent / Self.connectionBytes
        connectionsPerLoop = overrides.connectionsPerLoop ?? fit(connections / loops, 256, sockets)
        bodyBytes = 12 * percent
        parsers = overrides.parsers ?? fit(14 * percent / Self.parserBytes, 1, cpus)

        let cacheBytesMax: Int = 64 * mib * loops
        // With its overshoot and its caches, the queue takes 28%.
        queueBytes = overrides.queueBytes ?? fit(13 * percent, 4 * mib, max(256 * mib, cacheBytesMax))
        stores = overrides.stores
        let storeBytes: Int = 9 * percent / overrides.stores
        blockCacheBytes = overrides.blockCacheBytes ?? fit(storeBytes, 8 * mib, max(128 * mib, cacheBytesMax))
        // A stop has to flush the memtables, which bounds them on any machine.
        memtableBytes = fit(storeBytes, 16 * mib, 40 * mib * fit(loops, 2, 8))
        storeJobs = fit(cpus / 4, 2, loops)

        archiveBytesPerLoop = fit(5 * percent / loops, 4 * mib, 64 * mib)
        encoders = fit(3 * percent / Self.encoderBytes, 1, cpus)
        // A Parquet writer needs about three times its row group.
        rowGroupBytes = fit(3 * percent, 2 * mib, 32 * mib)
        partEncoders = fit(3 * percent / rowGroupBytes, 1, max(2, cpus / 4))
        let uploadsMax: Int = min(fit(2 * cpus, 16, 64), resources.descriptors / 16)
        uploads = fit(2 * percent / Self.uploadBytes, 2, uploadsMax)

        converters = fit(margin / (512 * mib), 1, cpus)
        converterBytes = fit(margin / converters, 128 * mib, 1_024 * mib)
        // Each loop has a store thread, and so has each shard.
        threads = Self.fixedThreads + 2 * loops + parsers + 2 * encoders + converters + overrides.shards
    }

    /// For the bodies and items that all runs and shards of a node have on the way to their outputs.
    package var outputBytes: Int { loops * archiveBytesPerLoop }

    /// The largest HTML or JSON body. With its tree and its output it takes about eight times as much, on
    /// each parser thread.
    package var parsedBodyBytes: Int { min(bodyBytes / parsers / 7 / Self.mib, 64) * Self.mib }

    /// What each part of the process takes when it is full. `count` is that of its threads or connections.
    package var budgets: [(name: String, count: Int?, bytes: Int)] {
        func each(_ name: String, _ count: Int, _ bytes: Int) -> (String, Int?, Int) {
            (name, count, count * bytes)
        }
        func whole(_ name: String, _ bytes: Int) -> (String, Int?, Int) { (name, nil, bytes) }
        return [
            whole("program", Self.programBytes),
            each("I/O loops", loops, Self.loopBytes),
            each("connections", loops * connectionsPerLoop, Self.connectionBytes),
            whole("bodies in flight", bodyBytes),
            each("parser threads", parsers, Self.parserBytes),
            whole("queued URLs", queueBytes),
            whole("hosts and seen URLs", queueBytes / 6 * 7),
            whole("block cache", stores * blockCacheBytes),
            whole("memtables", stores * memtableBytes),
            whole("Raft store", raftStoreBytes),
            whole("module cache store", cacheStoreBytes),
            whole("site indexes", siteIndexBytes),
            whole("output queues", outputBytes),
            each("compression threads", encoders, Self.encoderBytes),
            each("part encoders", partEncoders, 3 * rowGroupBytes),
            each("uploads per output", uploads, Self.uploadBytes),
        ]
    }

    package var totalBytes: Int { budgets.reduce(0) { $0 + $1.bytes } }

    /// The number of malloc arenas, and the free memory that each may keep. Nil if the margin has space for
    /// glibc's defaults, with which each thread keeps up to 64 MiB.
    package var allocator: (arenas: Int, keptBytes: Int)? {
        let arenas: Int = 2 * loops + parsers + encoders + 2
        let keptBytes: Int = resources.memoryBytes / 16 / arenas
        return keptBytes < 32 * Self.mib ? (arenas, keptBytes) : nil
    }

    /// The memory for the bodies of a run that has its own loops. It adds the budgets that the run does not
    /// use, up to a quarter of the memory, because slow bodies limit a crawl to one budget per download time.
    ///
    /// - Parameter buffersOutput: Whether a sink may queue responses or collect row groups.
    package func bodyBytes(hasStore: Bool, buffersOutput: Bool) -> Int {
        let storeBytes: Int = hasStore ? 0 : stores * (blockCacheBytes + memtableBytes)
        let rowBytes: Int = partEncoders * 3 * rowGroupBytes
        let unusedBytes: Int = buffersOutput ? 0 : outputBytes + rowBytes
        return min(bodyBytes + storeBytes + unusedBytes, resources.memoryBytes / 4)
    }

    /// The memory of one more site index, which leaves half of the rest for later ones.
    package func siteIndexBytes(besides usedBytes: Int) -> Int {
        max(8 * Self.mib, min((siteIndexBytes - usedBytes) / 2, 64 * Self.mib))
    }

    /// One browser per CPU, as far as their limits fit into half of the memory.
    package func browsers(ofBytes bytes: Int) -> Int {
        max(1, min(resources.cpus, resources.memoryBytes / 2 / bytes))
    }
}
