import Foundation
import Glibc

/// The process's CPU time, memory and open descriptors.
struct ProcessFigures: Encodable, Sendable {
    var cpuSeconds: Double
    var residentBytes: Int?
    /// Files and sockets.
    var openFds: Int?

    static func now() -> ProcessFigures {
        var usage = rusage()
        unsafe getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
        func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1_000_000 }
        let pages = FileManager.default.contents(atPath: "/proc/self/statm")
            .flatMap { String(decoding: $0, as: UTF8.self).split(separator: " ").dropFirst().first }
            .flatMap { Int($0) }
        return ProcessFigures(
            cpuSeconds: seconds(usage.ru_utime) + seconds(usage.ru_stime),
            residentBytes: pages.map { $0 * sysconf(Int32(_SC_PAGESIZE)) },
            openFds: try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").count)
    }
}
