// Keeps C targets, Glibc and Linux's own calls out of the targets that must also build on a Mac, where no
// test runs.

enum PortabilityChecks {
    static let rule = "portable"

    private static let folders = ["Sources/Client", "Sources/Messaging"]
    private static let native = "#if Client && os(Linux)"

    /// The C functions that may follow `unsafe`. macOS has them too.
    private static let posix: Set = [
        "clock_gettime", "freeaddrinfo", "fstat", "gai_strerror", "getaddrinfo", "getenv", "getnameinfo",
        "iconv", "iconv_close", "iconv_open", "inet_pton", "memchr", "memcmp", "memcpy", "open", "pread",
        "read",
        "rename", "stat", "strerror", "unlink", "write", "addrinfo",
    ]
    /// Calls and constants of Linux that take no pointer, and so have no `unsafe`.
    private static let linuxPrefixes = [
        "epoll_", "eventfd", "timerfd_", "inotify_", "io_uring", "sched_", "gettid", "fdatasync", "fallocate",
        "posix_fadvise", "posix_fallocate", "syncfs", "O_TMPFILE", "O_DIRECT", "O_PATH", "O_NOATIME",
        "SOCK_NONBLOCK", "SOCK_CLOEXEC", "MSG_NOSIGNAL", "TCP_KEEPIDLE", "TCP_CORK", "TCP_USER_TIMEOUT",
        "CLOCK_BOOTTIME", "CLOCK_MONOTONIC_COARSE", "CLOCK_REALTIME_COARSE", "Glibc",
    ]

    static func check(_ source: SourceText) -> [Violation] {
        guard source.language == .swift, folders.contains(where: source.isIn) else { return [] }
        let modules = source.code.compactMap(ArrowChecks.importedModule)
        let usesLibc = modules.contains("Glibc")
        // The current directive of each open `#if`, with those of its earlier branches.
        var branches: [[String]] = []
        return source.code.indices.compactMap { index in
            let line = source.code[index].trimmed
            if line.hasPrefix("#if ") { branches.append([]) }
            if line.hasPrefix("#if ") || line.hasPrefix("#else") {
                branches[branches.count - 1].append(line)
                return nil
            }
            if line.hasPrefix("#endif") { branches.removeLast() }
            let isLinuxOnly = branches.contains {
                $0.last == native || $0 == ["#if canImport(Darwin)", "#else"]
            }
            guard !isLinuxOnly, !source.allows(rule, at: index) else { return nil }
            let fault: String? =
                if let module = ArrowChecks.importedModule(line) {
                    importFault(module, condition: branches.last?.last, among: modules)
                } else {
                    usesLibc ? callFault(line) : nil
                }
            return fault.map { source.violation(index, rule, $0) }
        }
    }

    private static func importFault(_ module: String, condition: String?, among modules: [String]) -> String?
    {
        if module == "MocraFastPath" { return "import the fast path only under \(native)" }
        if module.hasPrefix("C"), module.dropFirst().first?.isUppercase == true {
            return "\(module) is C, which the portable targets do without"
        }
        guard let other = ["Glibc": "Darwin", "FoundationEssentials": "Foundation"][module] else {
            return nil
        }
        return condition == "#if canImport(\(module))" && modules.contains(other)
            ? nil : "import \(module) under #if canImport(\(module)), and \(other) otherwise"
    }

    private static func callFault(_ line: String) -> String? {
        line.identifiers.first { word in
            let isCall =
                word.wordBefore == "unsafe" && word.after == "(" && word.name.allSatisfy { !$0.isUppercase }
            return isCall && !posix.contains(word.name) || linuxPrefixes.contains(where: word.name.hasPrefix)
        }.map { "\($0.name) is not known to exist on macOS" }
    }
}
