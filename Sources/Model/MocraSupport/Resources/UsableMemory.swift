import FoundationEssentials
import Glibc

/// The memory from which default sizes are derived.
package enum UsableMemory {
    /// Physical memory, or the limit of the process's container or service if that is lower.
    package static let bytes: Int = bytes(
        physical: sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE)), read: contents)

    /// The memory that is still available to the machine or to the process's cgroups, whichever is least.
    package static var availableBytes: Int { availableBytes(read: contents) }

    static func bytes(physical: Int, read: (String) -> String?) -> Int {
        ControlGroups.directories(of: "memory", read: read)
            .compactMap { limit(in: $0.path, isVersion2: $0.isVersion2, read: read) }
            .reduce(physical, min)
    }

    static func availableBytes(read: (String) -> String?) -> Int {
        var least = number("MemAvailable:", in: read("/proc/meminfo")).map { $0 * 1_024 } ?? .max
        for group in ControlGroups.directories(of: "memory", read: read) {
            let usageFile = group.isVersion2 ? "memory.current" : "memory.usage_in_bytes"
            guard let limit = limit(in: group.path, isVersion2: group.isVersion2, read: read),
                let usage = read("\(group.path)/\(usageFile)").flatMap({ Int($0.prefix(while: \.isNumber)) })
            else { continue }
            // The page cache counts as available, since the kernel reclaims it.
            let statistics = read("\(group.path)/memory.stat")
            let prefix = group.isVersion2 ? "" : "total_"
            let cache = ["active_file", "inactive_file"].compactMap { number(prefix + $0, in: statistics) }
            least = min(least, limit - max(0, usage - cache.reduce(0, +)))
        }
        return least
    }

    private static func limit(in directory: String, isVersion2: Bool, read: (String) -> String?) -> Int? {
        // Above memory.high, the kernel throttles the process.
        let own = (isVersion2 ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"])
            .compactMap { read("\(directory)/\($0)") }
            // A file without a limit says "max".
            .compactMap { Int($0.prefix(while: \.isNumber)) }
        // Version 1 also shows the limit of an ancestor that is not mounted, such as an ECS task's.
        let inherited =
            isVersion2 ? nil : number("hierarchical_memory_limit", in: read("\(directory)/memory.stat"))
        return (own + [inherited].compactMap(\.self)).min()
    }

    /// The number on the line that starts with `label`.
    private static func number(_ label: String, in text: String?) -> Int? {
        let line = text?.kernelLines.first { $0.hasPrefix(label + " ") }
        return line?.split(separator: " ").dropFirst().first.flatMap { Int($0) }
    }

    /// A file that is missing or unreadable imposes no limit.
    private static func contents(of path: String) -> String? {
        try? String(contentsOfFile: path, encoding: .utf8)
    }
}
