import FoundationEssentials
import Glibc

/// The number of CPUs that this process can keep busy, which sets the default thread counts.
package enum ProcessorCount {
    /// The count, which is cached because a node needs it for every run.
    package static let available: Int = available(online: sysconf(Int32(_SC_NPROCESSORS_ONLN))) { path in
        // A file that is missing or unreadable imposes no limit.
        try? String(contentsOfFile: path, encoding: .utf8)
    }

    /// The smallest of the online CPUs, the affinity mask and the cgroup quotas, which are rounded up.
    static func available(online: Int, read: (String) -> String?) -> Int {
        var limits = ControlGroups.directories(of: "cpu", read: read).compactMap { quota(of: $0, read: read) }
        if let allowed = read("/proc/self/status").flatMap(affinity) { limits.append(allowed) }
        return max(1, limits.reduce(online, min))
    }

    private static func affinity(status: String) -> Int? {
        let label = "Cpus_allowed:"
        return status.kernelLines.first { $0.hasPrefix(label) }?.dropFirst(label.count)
            .reduce(0) { $0 + ($1.hexDigitValue?.nonzeroBitCount ?? 0) }
    }

    private static func quota(of directory: ControlGroups.Directory, read: (String) -> String?) -> Int? {
        let files = directory.isVersion2 ? ["cpu.max"] : ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
        let words = files.compactMap { read("\(directory.path)/\($0)") }.joined(separator: " ")
            .split(whereSeparator: \.isWhitespace)
        guard words.count == 2, let quota = Int(words[0]), let period = Int(words[1]), quota > 0, period > 0
        else { return nil }
        return (quota - 1) / period + 1
    }
}
