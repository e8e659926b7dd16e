import Testing

@testable import MocraSupport

@Suite struct ResourcePlanTests {
    private func plan(
        cpus: Int, mib: Int, descriptors: Int = 1 << 20, _ overrides: ResourcePlan.Overrides = .init()
    ) -> ResourcePlan {
        ResourcePlan(
            ProcessResources(cpus: cpus, memoryBytes: mib << 20, descriptors: descriptors), overrides)
    }

    /// CPUs and MiB; then loops, parsers, encoders, converters and uploads; then the MiB of the queue, the
    /// block cache and the memtables.
    private static let table: [[Int]] = [
        [1, 256, 1, 1, 1, 1, 4, 13, 9, 16],
        [64, 512, 1, 1, 2, 1, 11, 38, 26, 26],
        [64, 1_024, 2, 2, 4, 1, 25, 81, 56, 56],
        [2, 8_192, 2, 2, 2, 2, 16, 256, 128, 80],
        [16, 65_536, 16, 16, 16, 16, 32, 1_024, 1_024, 320],
        [192, 1_572_864, 192, 192, 192, 192, 64, 12_288, 12_288, 320],
    ]

    @Test(arguments: table)
    func `threads and budgets follow the scarcer of CPUs and memory`(row: [Int]) {
        let plan = plan(cpus: row[0], mib: row[1])
        let counts: [Int] = [plan.loops, plan.parsers, plan.encoders, plan.converters, plan.uploads]
        let sizes: [Int] = [plan.queueBytes, plan.blockCacheBytes, plan.memtableBytes].map { $0 >> 20 }
        #expect(counts == Array(row[2..<7]))
        #expect(sizes == Array(row[7...]))
    }

    @Test(arguments: [1, 2, 3, 8, 64, 192], [256, 384, 512, 1_023, 1_024, 4_096, 98_304, 1_572_864])
    func `the budgets leave a margin, which is a quarter from 512 MiB`(cpus: Int, mib: Int) {
        let margin: Int = mib < 512 ? mib / 8 : mib / 4
        #expect(plan(cpus: cpus, mib: mib).totalBytes >> 20 <= mib - margin)
    }

    @Test(arguments: [[1, 20_000, 8_192], [4, 20_000, 3_750], [1, 1_024, 1_024], [16, 20_000, 1_024]])
    func `loops divide the descriptors`(row: [Int]) {
        #expect(plan(cpus: row[0], mib: 16_384, descriptors: row[1]).connectionsPerLoop == row[2])
    }

    @Test func `further loops take their memory from the other budgets`() {
        var overrides = ResourcePlan.Overrides()
        overrides.loops = 8
        let plan = plan(cpus: 2, mib: 1_024, overrides)
        #expect(plan.loops == 8)
        #expect(plan.totalBytes < 900 << 20)
    }

    @Test func `two stores share their budgets only where memory is short`() {
        var overrides = ResourcePlan.Overrides()
        overrides.stores = 2
        let small: ResourcePlan = plan(cpus: 2, mib: 1_024, overrides)
        let ample: ResourcePlan = plan(cpus: 2, mib: 8_192, overrides)
        let added: Int = ample.totalBytes - plan(cpus: 2, mib: 8_192).totalBytes
        let sizes: [Int] = [small.blockCacheBytes, small.memtableBytes, added].map { $0 >> 20 }
        #expect(sizes == [28, 28, 208])
    }

    /// MiB; then those of the Raft store, the cache's store, and three site indexes that open in turn.
    @Test(arguments: [[512, 4, 4, 8, 8, 8], [8_192, 32, 16, 64, 32, 16], [65_536, 32, 16, 64, 64, 64]])
    func `the small stores follow the memory`(row: [Int]) {
        let plan: ResourcePlan = plan(cpus: 2, mib: row[0])
        var indexes: [Int] = []
        for _ in 0..<3 { indexes.append(plan.siteIndexBytes(besides: indexes.reduce(0, +))) }
        let sizes: [Int] = [plan.raftStoreBytes, plan.cacheStoreBytes] + indexes
        #expect(sizes.map { $0 >> 20 } == Array(row[1...]))
    }

    @Test func `bodies get the budgets that a run does not use, up to a quarter of the memory`() {
        let plan: ResourcePlan = plan(cpus: 2, mib: 512)
        let sizes: [Int] = [
            plan.bodyBytes(hasStore: true, buffersOutput: true),
            plan.bodyBytes(hasStore: true, buffersOutput: false),
            plan.bodyBytes(hasStore: false, buffersOutput: true),
            plan.bodyBytes(hasStore: false, buffersOutput: false),
        ]
        #expect(sizes.map { $0 >> 20 } == [35, 76, 88, 128])
    }

    @Test(arguments: [32, 100, 250, 1_024])
    func `the threads stay within their limit`(limit: Int) {
        let resources = ProcessResources(cpus: 64, memoryBytes: 1 << 38, descriptors: 1 << 20, threads: limit)
        let plan = ResourcePlan(resources)
        #expect(plan.threads <= limit)
        #expect(plan.loops == min(64, (limit - 24) / 6))
    }

    @Test func `the limit of threads is the least of the cgroups and the user`() {
        var files = [
            "/proc/self/cgroup": "0::/pod/container\n", "/sys/fs/cgroup/pod/container/pids.max": "max\n",
            "/proc/self/limits": "Max open files  1024  4096  files\nMax processes  unlimited  unlimited\n",
        ]
        #expect(ThreadLimit.count(isRoot: false) { files[$0] } == .max)
        files["/sys/fs/cgroup/pod/pids.max"] = "300\n"
        files["/proc/self/limits"] = "Max processes             100                  200        processes\n"
        #expect(ThreadLimit.count(isRoot: false) { files[$0] } == 100)
        #expect(ThreadLimit.count(isRoot: true) { files[$0] } == 300)
    }

    @Test func `the allocator is limited only where memory is short`() {
        #expect(plan(cpus: 2, mib: 8_192).allocator == nil)
        #expect(plan(cpus: 64, mib: 1_024).allocator?.arenas == 12)
    }
}
