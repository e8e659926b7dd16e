package import Glibc

/// Starts child processes, each in a process group of its own.
package enum ProcessGroup {
    /// Starts a child with default signal handling, and returns its process id. Ctrl-C does not reach the
    /// child, and one signal to its group can end its children too. This call blocks.
    ///
    /// - Parameter descriptors: Maps a descriptor number in the child, from 0 to 4, to one of this process.
    ///   The child's other descriptors in that range are `/dev/null`, and it inherits no more.
    package static func start(
        _ arguments: [String], environment: [String], descriptors: [Int32: Int32]
    ) throws(FileDescriptor.Failure) -> pid_t {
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
        let envp = unsafe environment.map { unsafe strdup($0) } + [nil]
        defer { unsafe (argv + envp).forEach { unsafe free($0) } }
        var process: pid_t = 0
        let code = unsafe posix_spawn(&process, arguments[0], &actions, &attributes, argv, envp)
        withExtendedLifetime(copies) {}
        guard code == 0 else { throw FileDescriptor.Failure(code) }
        return process
    }

    /// The numeric names in a directory of `/proc`. Empty if it cannot be read.
    package static func numbers(in path: String) -> [Int32] {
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
