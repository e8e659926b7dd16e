internal import FoundationEssentials
internal import Glibc
internal import MocraEngine

/// The machine on which a result was measured. It has no host name, so that results can be published.
struct Hardware: Codable {
    var cpu: String
    /// The cores that the benchmark could use, given its affinity and cgroup quota.
    var cores: Int
    var memoryMib: Int
    var architecture: String
    var kernel: String
    var system: String

    /// This machine. Read it before the process is pinned to a core, which would change `cores`.
    static var current: Hardware {
        var names = utsname()
        unsafe uname(&names)
        let architecture = unsafe withUnsafeBytes(of: names.machine) {
            unsafe String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
        }
        // Arm processors report a part number instead of a name.
        let cpu = field("model name", in: "/proc/cpuinfo") ?? field("CPU part", in: "/proc/cpuinfo")
        let memoryKiB = field("MemTotal", in: "/proc/meminfo").flatMap { Int($0.filter(\.isNumber)) }
        let system = field("PRETTY_NAME", in: "/etc/os-release", separator: "=")?.filter { $0 != "\"" }
        return Hardware(
            cpu: cpu ?? "unknown CPU", cores: ProcessorCount.available, memoryMib: (memoryKiB ?? 0) / 1_024,
            architecture: architecture,
            kernel: TemporaryFolder.read("/proc/sys/kernel/osrelease").filter { !$0.isNewline },
            system: system ?? "Linux")
    }

    var summary: String {
        "\(cpu), \(Display.count(cores, "core")), \(Display.fixed(Double(memoryMib) / 1_024, digits: 1)) GiB"
    }

    /// Whether both are the same kind of machine. The kernel and the system may be the change under test, so
    /// they do not count. Memory may differ by 5%, since it varies a little between boots.
    func isLike(_ other: Hardware) -> Bool {
        cpu == other.cpu && cores == other.cores && architecture == other.architecture
            && abs(Double(memoryMib) - Double(other.memoryMib)) <= Double(memoryMib) / 20
    }

    private static func field(_ name: String, in path: String, separator: Character = ":") -> String? {
        let line = TemporaryFolder.read(path).split(separator: "\n").first { $0.hasPrefix(name) }
        return line?.drop { $0 != separator }.dropFirst().split(separator: " ").joined(separator: " ")
    }
}
