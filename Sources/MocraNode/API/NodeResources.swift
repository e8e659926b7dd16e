import Foundation
import Glibc
import MocraEngine

/// Whether the machine has the disk space and the memory that a node reserves. The reasons name no path,
/// because everybody may read them.
enum NodeResources {
    /// With less free space, a single batch of the store may not fit.
    private static let fullBelowBytes: UInt64 = 1 << 20

    /// Why nothing can be written to the data directory, whatever `store.disk_reserve` is. Nil if it can.
    static func writeFault(at path: String) -> String? {
        guard FileManager.default.isWritableFile(atPath: path) else {
            return "the data directory cannot be written (node.data_dir)"
        }
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else { return nil }
        // A file system without a fixed number of blocks or inodes reports none at all.
        let lacksBytes = UInt64(status.f_bavail) * UInt64(status.f_frsize) < fullBelowBytes
        let isFull = status.f_blocks > 0 && lacksBytes || status.f_files > 0 && status.f_favail == 0
        return isFull ? "the disk of the data directory is full (node.data_dir)" : nil
    }

    /// Nil while the file system of `path` has at least `store.disk_reserve` free.
    static func diskFault(at path: String, _ configuration: EngineConfiguration) -> String? {
        DiskGuard.freeBytes(of: path) ?? .max < UInt64(configuration.store.diskReserveBytes)
            ? "free disk space is below store.disk_reserve: fetching is paused" : nil
    }

    /// Nil while at least `limits.memory_reserve` is available.
    static func memoryFault(_ configuration: EngineConfiguration) -> String? {
        let reserve = configuration.limits.memoryReserveBytes
        return reserve > 0 && availableMemoryBytes < reserve
            ? "available memory is below limits.memory_reserve" : nil
    }

    /// The available memory of the machine or of the process's cgroups, whichever is least.
    private static var availableMemoryBytes: Int {
        let machine = number("MemAvailable:", in: text("/proc/meminfo")).map { $0 * 1_024 }
        // A container sees its own cgroup as the root, and a systemd service has one below it.
        let own = text("/proc/self/cgroup").split(separator: "\n").first { $0.hasPrefix("0::") }?.dropFirst(3)
        let cgroups = ["/sys/fs/cgroup", "/sys/fs/cgroup\(own ?? "")"].map {
            available(in: $0, limit: "memory.max", usage: "memory.current", prefix: "")
        }
        let legacy = available(
            in: "/sys/fs/cgroup/memory", limit: "memory.limit_in_bytes", usage: "memory.usage_in_bytes",
            prefix: "total_")
        return (cgroups + [machine, legacy]).compactMap(\.self).min() ?? .max
    }

    /// Nil for a cgroup without a limit. The page cache counts as available, since the kernel reclaims it.
    private static func available(in cgroup: String, limit: String, usage: String, prefix: String) -> Int? {
        guard let limit = Int(text("\(cgroup)/\(limit)").prefix(while: \.isNumber)),
            let usage = Int(text("\(cgroup)/\(usage)").prefix(while: \.isNumber))
        else { return nil }
        let statistics = text("\(cgroup)/memory.stat")
        let cache = ["active_file", "inactive_file"].compactMap { number(prefix + $0, in: statistics) }
        return limit - max(0, usage - cache.reduce(0, +))
    }

    /// The number on the line that starts with `label`.
    private static func number(_ label: String, in text: String) -> Int? {
        let line = text.split(separator: "\n").first { $0.hasPrefix(label + " ") }
        return line?.split(separator: " ").dropFirst().first.flatMap { Int($0) }
    }

    /// Empty if the file is missing.
    private static func text(_ path: String) -> String {
        String(decoding: FileManager.default.contents(atPath: path) ?? Data(), as: UTF8.self)
    }
}
