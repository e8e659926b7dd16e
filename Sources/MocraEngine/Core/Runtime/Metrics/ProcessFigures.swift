import Glibc

/// The process's CPU time, memory and open descriptors.
package struct ProcessFigures: Encodable, Sendable {
    package var cpuSeconds: Double
    package var residentBytes: Int?
    /// Files and sockets.
    package var openFds: Int?

    package static func now() -> ProcessFigures {
        var usage = rusage()
        unsafe getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
        func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1_000_000 }
        // Without /proc, the figure is left out.
        let pages = (try? SmallFile.read("/proc/self/statm"))
            .flatMap { String(decoding: $0, as: UTF8.self).split(separator: " ").dropFirst().first }
            .flatMap { Int($0) }
        return ProcessFigures(
            cpuSeconds: seconds(usage.ru_utime) + seconds(usage.ru_stime),
            residentBytes: pages.map { $0 * sysconf(Int32(_SC_PAGESIZE)) }, openFds: countDescriptors())
    }

    private static func countDescriptors() -> Int? {
        guard let directory = unsafe opendir("/proc/self/fd") else { return nil }
        defer { unsafe closedir(directory) }
        var count = 0
        while unsafe readdir(directory) != nil { count += 1 }
        // Two entries are "." and "..".
        return count - 2
    }
}
