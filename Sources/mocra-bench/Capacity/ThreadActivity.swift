internal import FoundationEssentials
internal import Glibc

/// Samples a process's threads, to find the busiest one and how often one of them waits for the disk.
struct ThreadActivity {
    private struct Thread {
        var name: String
        var firstSeconds: Double
        var lastSeconds: Double
    }

    let pid: pid_t
    private var threads: [String: Thread] = [:]
    private var sampleCount: Int = 0
    private var diskWaitCount: Int = 0

    init(pid: pid_t) { self.pid = pid }

    mutating func sample() {
        var waitsForDisk = false
        for id in (try? FileManager.default.contentsOfDirectory(atPath: "/proc/\(pid)/task")) ?? [] {
            // The line starts with "ID (NAME) STATE", and state D is an uninterruptible wait (proc(5)).
            let stat = TemporaryFolder.read("/proc/\(pid)/task/\(id)/stat")
            guard let open = stat.firstIndex(of: "("), let close = stat.lastIndex(of: ")") else { continue }
            if stat[close...].hasPrefix(") D") { waitsForDisk = true }
            let seconds = MeasuredProcess.cpuSeconds(stat: stat)
            threads[id] = Thread(
                name: String(stat[open..<close].dropFirst()),
                firstSeconds: threads[id]?.firstSeconds ?? seconds,
                lastSeconds: seconds)
        }
        sampleCount += 1
        if waitsForDisk { diskWaitCount += 1 }
    }

    var diskWaitShare: Double { Double(diskWaitCount) / Double(max(1, sampleCount)) }

    func busiest(over seconds: Double) -> (name: String, share: Double) {
        let shares = threads.values.map {
            (name: $0.name, share: ($0.lastSeconds - $0.firstSeconds) / seconds)
        }
        return shares.max { $0.share < $1.share } ?? ("", 0)
    }
}
