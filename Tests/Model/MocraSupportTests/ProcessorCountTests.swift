import Testing

@testable import MocraSupport

@Suite struct ProcessorCountTests {
    static let quotas: [(String, [String: String], Int)] = [
        ("0::/", [:], 64),
        ("0::/", ["cpu.max": "max 100000\n"], 64),
        ("0::/", ["cpu.max": "250000 100000\n"], 3),
        ("0::/", ["cpu.max": "20000 100000\n"], 1),
        ("0::/", ["cpu.max": "90000000 100000\n"], 64),
        ("0::/", ["cpu.max": "100 0\n"], 64),
        ("0::/pod/a:b", ["pod/cpu.max": "400000 100000\n", "pod/a:b/cpu.max": "800000 100000\n"], 4),
        ("0::/pod/a:b", ["pod/a:b/cpu.max": "800000 100000\n"], 8),
        (
            "3:cpu,cpuacct:/id\n0::/", ["cpu/cpu.cfs_quota_us": "2000\n", "cpu/cpu.cfs_period_us": "1000\n"],
            2
        ),
        ("3:cpu:/", ["cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "1000\n"], 64),
    ]

    @Test("the processor count follows the tightest cgroup CPU quota", arguments: quotas)
    func followsTheQuota(membership: String, files: [String: String], expected: Int) {
        let count = ProcessorCount.available(online: 64) { path in
            path == "/proc/self/cgroup" ? membership : files[String(path.trimmingPrefix("/sys/fs/cgroup/"))]
        }
        #expect(count == expected)
    }

    @Test(
        "the processor count follows the CPU affinity mask",
        arguments: [("1", 1), ("00000003,000000f0", 6), ("ffffffff,ffffffff,ffffffff", 64)])
    func followsTheAffinityMask(mask: String, expected: Int) {
        let files = ["/proc/self/status": "Name:\tmocra\nCpus_allowed:\t\(mask)\nCpus_allowed_list:\t0\n"]
        #expect(ProcessorCount.available(online: 64) { files[$0] } == expected)
    }
}
