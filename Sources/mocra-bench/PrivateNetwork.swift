internal import Glibc

/// A network namespace with only loopback, so that a crawl benchmark can reach nothing but its own servers.
enum PrivateNetwork {
    private static let marker = "BENCH_NETWORK_OWNER"

    /// Runs nginx as one process whose CPU time is easy to read, and as the only user of a user namespace.
    static let nginxDirectives = "master_process off; user root root;"

    /// The environment for measured programs, without proxies or MOCRA_ settings other than
    /// MOCRA_RING_DISABLE. An empty OpenSSL configuration keeps the machine's choice of key exchange out of
    /// the figures.
    static var minimalEnvironment: [String] {
        let names: [String] = ["PATH", "HOME", "TMPDIR", "LD_LIBRARY_PATH", "MOCRA_RING_DISABLE"]
        return ["OPENSSL_CONF=/dev/null"]
            + names.compactMap { name in variable(name).map { "\(name)=\($0)" } }
    }

    /// Re-executes this program in a new namespace. The call returns only in the re-executed program.
    static func enter() throws {
        // The marker holds the process id, which survives exec. A child's inherited marker does not match.
        if variable(marker) == "\(getpid())" {
            try ChildProcess.check([
                ChildProcess.require("ip", package: "iproute2"), "link", "set", "lo", "up",
            ])
            ProcessFacts.raiseDescriptorLimit()
            return
        }
        let unshare =
            try [ChildProcess.require("unshare", package: "util-linux"), "--net"]
            + (geteuid() == 0 ? [] : ["--map-root-user"])
        let probe = try ChildProcess.run(unshare + ["true"])
        guard probe.code == 0 else {
            throw BenchFailure(
                "cannot create a network namespace; run as root or allow user namespaces: \(probe.output)")
        }
        let command =
            unshare + ["env", "-i", "\(marker)=\(getpid())"] + minimalEnvironment
            + [ProcessFacts.programs + "/mocra-bench"] + CommandLine.arguments.dropFirst()
        var strings: [UnsafeMutablePointer<CChar>?] = unsafe command.map { unsafe strdup($0) }
        unsafe strings.append(nil)
        // exec keeps the signal mask, and a concurrency thread blocks most signals.
        var signals = sigset_t()
        unsafe sigemptyset(&signals)
        unsafe pthread_sigmask(SIG_SETMASK, &signals, nil)
        unsafe execv(command[0], strings)
        throw BenchFailure("\(command[0]) could not be started: \(ChildProcess.errorText(errno))")
    }

    private static func variable(_ name: String) -> String? {
        unsafe getenv(name).map { unsafe String(cString: $0) }
    }
}

extension ChildProcess {
    /// The path of a program that a benchmark cannot run without.
    static func require(_ program: String, package: String) throws -> String {
        // Debian keeps system programs out of an ordinary user's PATH.
        let system = "/usr/sbin/\(program)"
        if let path = find(program) { return path }
        if unsafe access(system, X_OK) == 0 { return system }
        throw BenchFailure("\(program) is not installed: install Debian's package \(package)")
    }

    /// Runs a program that must succeed, and returns its output.
    @discardableResult
    static func check(_ arguments: [String]) throws -> String {
        let done = try run(arguments)
        guard done.code == 0 else {
            throw BenchFailure("\(arguments[0]) exited with \(done.code): \(done.output)")
        }
        return done.output
    }
}
