import FoundationEssentials
import Glibc

/// The number of threads and child processes that this process may have.
enum ThreadLimit {
    /// `Int.max` without a limit.
    static let count: Int = count(isRoot: getuid() == 0) { path in
        // A file that is missing or unreadable imposes no limit.
        try? String(contentsOfFile: path, encoding: .utf8)
    }

    /// The least of the cgroups' `pids.max` and `RLIMIT_NPROC`, which does not apply to root.
    static func count(isRoot: Bool, read: (String) -> String?) -> Int {
        var limits = ControlGroups.directories(of: "pids", read: read).compactMap {
            read("\($0.path)/pids.max")
        }
        let label = "Max processes"
        if !isRoot,
            let line = read("/proc/self/limits")?.kernelLines.first(where: { $0.hasPrefix(label) })
        {
            limits.append(String(line.dropFirst(label.count).drop(while: \.isWhitespace)))
        }
        // Without a limit, they say "max" or "unlimited".
        return limits.compactMap { Int($0.prefix(while: \.isNumber)) }.min() ?? .max
    }
}
