import FoundationEssentials
import Glibc

/// The memory from which default sizes are derived.
package enum UsableMemory {
    /// Physical memory, or the container's limit if that is lower.
    package static let bytes: Int = {
        let physical = sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
        return ["/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"]
            // A file that is missing, or says "max", imposes no limit.
            .compactMap { try? String(contentsOfFile: $0, encoding: .utf8) }
            .compactMap { Int($0.prefix(while: \.isNumber)) }
            .reduce(physical, min)
    }()
}
