import Glibc
import MocraConfiguration

/// Starts and inspects process groups. All calls block.
enum ChildProcess {
    /// Starts a process in its own group. Ctrl-C then does not reach it, so a crawl can finish its pages.
    ///
    /// - Parameter descriptors: Maps each of the child's descriptor numbers to ours. It inherits no others.
    static func start(_ arguments: [String], descriptors: [Int32: Int32]) throws(FileDescriptor.Failure)
        -> pid_t
    {
        try ProcessGroup.start(arguments, environment: BrowserCommand.environment, descriptors: descriptors)
    }

    static func succeeds(_ arguments: [String]) -> Bool {
        // A program that cannot start has not succeeded.
        guard let process = try? start(arguments, descriptors: [:]) else { return false }
        var status: Int32 = -1
        while unsafe waitpid(process, &status, 0) < 0, errno == EINTR {}
        return status == 0
    }

    /// Ends a process, then the rest of its group. Reaping comes last, so that the id is not reused.
    static func end(_ process: pid_t, signal: Int32) {
        kill(process, signal)
        var info = unsafe siginfo_t()
        while unsafe waitid(P_PID, id_t(process), &info, WEXITED | WNOWAIT) < 0, errno == EINTR {}
        kill(-process, SIGKILL)
        while waitpid(-process, nil, 0) > 0 || errno == EINTR {}
    }

    /// The resident memory of a process group, without mapped files (proc_pid_statm(5)).
    static func memoryBytes(ofGroup group: pid_t) -> Int {
        var pages = 0
        for process in ProcessGroup.numbers(in: "/proc") where getpgid(process) == group {
            // The process may have ended.
            guard
                let bytes = try? FileDescriptor("/proc/\(process)/statm", flags: O_RDONLY).read(bytesMax: 256)
            else { continue }
            let fields = String(decoding: bytes, as: UTF8.self).split(separator: " ").compactMap { Int($0) }
            if fields.count > 2 { pages += fields[1] - fields[2] }
        }
        return pages * sysconf(Int32(_SC_PAGESIZE))
    }
}
