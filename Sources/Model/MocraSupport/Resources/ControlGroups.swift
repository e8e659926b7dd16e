/// Finds the cgroups whose limits apply to this process (cgroups(7)).
enum ControlGroups {
    struct Directory {
        let path: String
        let isVersion2: Bool
    }

    /// The process's cgroups for a controller, and their ancestors. A container may see its own cgroup
    /// mounted as the root, which the result includes.
    ///
    /// - Parameter read: Returns a file's text, or nil if it is missing.
    static func directories(of controller: Substring, read: (String) -> String?) -> [Directory] {
        (read("/proc/self/cgroup") ?? "").kernelLines.flatMap { membership -> [Directory] in
            // A line is `id:controllers:path`.
            let fields = membership.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { return [] }
            let isVersion2 = fields[1].isEmpty
            guard isVersion2 || fields[1].split(separator: ",").contains(controller) else { return [] }
            let mount: Substring = isVersion2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/\(controller)"
            let path = fields[2].split(separator: "/")
            return (0...path.count).map {
                Directory(path: ([mount] + path.prefix($0)).joined(separator: "/"), isVersion2: isVersion2)
            }
        }
    }
}

extension String {
    /// The lines of a file in /proc or /sys. Splitting by `Character` would cost a short command much more.
    var kernelLines: [Substring] { utf8.split(separator: UInt8(ascii: "\n")).map { Substring($0) } }
}
