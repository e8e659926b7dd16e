import FoundationEssentials
import Glibc

/// The memory from which default sizes are derived.
package enum UsableMemory {
    /// Physical memory, or the limit of the process's container or service if that is lower.
    package static let bytes: Int = bytes(
        physical: sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
    ) { path in
        // A file that is missing or unreadable imposes no limit.
        try? String(contentsOfFile: path, encoding: .utf8)
    }

    static func bytes(physical: Int, read: (String) -> String?) -> Int {
        ControlGroups.directories(of: "memory", read: read).flatMap { directory in
            // Above memory.high, the kernel throttles the process.
            (directory.isVersion2 ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"])
                .compactMap { read("\(directory.path)/\($0)") }
                // A file without a limit says "max".
                .compactMap { Int($0.prefix(while: \.isNumber)) }
        }
        .reduce(physical, min)
    }
}
