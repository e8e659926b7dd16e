import Testing

@testable import MocraSupport

@Suite("Available memory")
struct AvailableMemoryTests {
    @Test(arguments: [
        ("0::/a.slice/b.service", "a.slice", "memory.max", "memory.current"),
        ("0::/a.slice/b.service", "a.slice/b.service", "memory.high", "memory.current"),
        ("5:memory:/jobs/one", "memory/jobs/one", "memory.limit_in_bytes", "memory.usage_in_bytes"),
    ])
    func `available memory is capped by the limit of any enclosing cgroup`(
        membership: String, group: String, limit: String, usage: String
    ) {
        let path = "/sys/fs/cgroup/\(group)/"
        var files = ["/proc/self/cgroup": membership + "\n", "/proc/meminfo": "MemAvailable:   2 kB\n"]
        files[path + usage] = "900\n"
        files[path + "memory.stat"] = "inactive_file 50\ntotal_inactive_file 50\n"
        #expect(UsableMemory.availableBytes(read: { files[$0] }) == 2_048)
        files[path + limit] = "1000\n"
        #expect(UsableMemory.availableBytes(read: { files[$0] }) == 150)
    }

    @Test func `the limit of a parent cgroup that is not mounted counts`() {
        let files = [
            "/proc/self/cgroup": "9:memory:/ecs/task/container\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
            "/sys/fs/cgroup/memory/memory.stat": "rss 5\nhierarchical_memory_limit 1000\n",
        ]
        #expect(UsableMemory.bytes(physical: 5_000) { files[$0] } == 1_000)
    }
}
