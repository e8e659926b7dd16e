import Glibc
import MocraConfiguration

/// Starts and inspects process groups. All calls block.
enum ChildProcess {
    /// Starts a process group, which keeps Ctrl-C from it, so that a crawl can finish its pages.
    ///
    /// - Parameter descriptors: Ours, by the number that they get in the child. It inherits no others.
    static func start(_ arguments: [String], descriptors: [Int32: Int32]) throws(FileDescriptor.Failure)
        -> pid_t
    {
        var actions = unsafe posix_spawn_file_actions_t()
        unsafe posix_spawn_file_actions_init(&actions)
        defer { unsafe posix_spawn_file_actions_destroy(&actions) }
        // Copies above the targets, so that no dup2 overwrites the source of another.
        var copies: [FileDescriptor] = []
        for target: Int32 in 0...4 {
            guard let source = descriptors[target] else {
                unsafe posix_spawn_file_actions_addopen(&actions, target, "/dev/null", O_RDWR, 0)
                continue
            }
            let copy = fcntl(source, F_DUPFD_CLOEXEC, 5)
            copies.append(try FileDescriptor(owning: copy < 0 ? -errno : copy))
            unsafe posix_spawn_file_actions_adddup2(&actions, copy, target)
        }
        for number in numbers(in: "/proc/self/fd") where number > 4 && fcntl(number, F_GETFD) == 0 {
            unsafe posix_spawn_file_actions_addclose(&actions, number)
        }
        var attributes = posix_spawnattr_t()
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe posix_spawnattr_destroy(&attributes) }
        var signals = sigset_t()
        unsafe posix_spawnattr_setsigmask(&attributes, &signals)
        unsafe sigfillset(&signals)
        unsafe posix_spawnattr_setsigdefault(&attributes, &signals)
        unsafe posix_spawnattr_setflags(
            &attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP))
        let argv = unsafe arguments.map { unsafe strdup($0) } + [nil]
        let envp = unsafe BrowserCommand.environment.map { unsafe strdup($0) } + [nil]
        defer { unsafe (argv + envp).forEach { unsafe free($0) } }
        var process: pid_t = 0
        let code = unsafe posix_spawn(&process, arguments[0], &actions, &attributes, argv, envp)
        withExtendedLifetime(copies) {}
        guard code == 0 else { throw FileDescriptor.Failure(code) }
        return process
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
        for process in numbers(in: "/proc") where getpgid(process) == group {
            // The process may have ended.
            guard
                let bytes = try? FileDescriptor("/proc/\(process)/statm", flags: O_RDONLY).read(bytesMax: 256)
            else { continue }
            let fields = String(decoding: bytes, as: UTF8.self).split(separator: " ").compactMap { Int($0) }
            if fields.count > 2 { pages += fields[1] - fields[2] }
        }
        return pages * sysconf(Int32(_SC_PAGESIZE))
    }

    private static func numbers(in path: String) -> [Int32] {
        guard let directory = unsafe opendir(path) else { return [] }
        defer { unsafe closedir(directory) }
        var numbers: [Int32] = []
        while let entry = unsafe readdir(directory) {
            let name = unsafe UnsafeRawPointer(entry) + (MemoryLayout<dirent>.offset(of: \.d_name) ?? 0)
            let text = unsafe String(cString: name.assumingMemoryBound(to: CChar.self))
            if let number = Int32(text) { numbers.append(number) }
        }
        return numbers
    }
}
