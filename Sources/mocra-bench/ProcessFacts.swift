// This process's resource usage and CPU affinity.
internal import Glibc

enum ProcessFacts {
    /// The current resident memory.
    static var residentBytes: Int {
        // The second number of statm, in pages (proc(5)).
        let words = TemporaryFolder.read("/proc/self/statm").split(separator: " ")
        return words.count > 1 ? (Int(words[1]) ?? 0) * Int(sysconf(Int32(_SC_PAGESIZE))) : 0
    }

    /// The peak resident memory so far.
    static var residentBytesMax: Int {
        var usage = rusage()
        unsafe getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
        return Int(usage.ru_maxrss) << 10
    }

    static var coreCount: Int { max(1, Int(sysconf(Int32(_SC_NPROCESSORS_ONLN)))) }

    /// Pins all current and future threads to one core.
    static func pin(to core: Int) throws {
        guard let taskset = ChildProcess.find("taskset") else {
            throw BenchFailure("taskset is missing: install Debian's package util-linux")
        }
        let done = try ChildProcess.run([taskset, "-a", "-p", "-c", "\(core)", "\(getpid())"])
        guard done.code == 0 else { throw BenchFailure("taskset: \(done.output)") }
    }

    /// Raises the soft limit on file descriptors to the hard limit, since each connection needs one.
    static func raiseDescriptorLimit() {
        var limit = rlimit()
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        guard unsafe getrlimit(resource, &limit) == 0, limit.rlim_cur < limit.rlim_max else { return }
        limit.rlim_cur = limit.rlim_max
        // If this fails, the first connection beyond the old limit reports the error.
        unsafe setrlimit(resource, &limit)
    }

    /// The directory of this executable, which also holds the other programs of the same build.
    static var programs: String {
        var path = [CChar](repeating: 0, count: Int(PATH_MAX))
        let length = unsafe readlink("/proc/self/exe", &path, path.count)
        let text = String(decoding: path.prefix(max(0, length)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
        return text.split(separator: "/", omittingEmptySubsequences: false).dropLast().joined(separator: "/")
    }

    static func mebibytes(_ bytes: Int) -> Double { Double(bytes) / Double(1 << 20) }

    static var loadAverage: Double {
        var load = 0.0
        return unsafe getloadavg(&load, 1) == 1 ? load : -1
    }
}
