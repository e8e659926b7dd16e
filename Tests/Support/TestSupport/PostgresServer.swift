// A Postgres server from Debian's package, with its own cluster.
import Foundation
import Glibc

/// Postgres on a free port of 127.0.0.1. Releasing the last reference stops it and deletes its data.
///
/// Postgres refuses to run as root, so a root process starts it as the Debian package's user.
public final class PostgresServer: Sendable {
    private static let programs = "/usr/lib/postgresql"

    /// The port on 127.0.0.1, also after a restart.
    public let port: UInt16
    private let programs: String
    private let directory: TemporaryDirectory
    private let process = PlainLock<RunningProcess?>(nil)

    /// Creates a cluster, starts it, and blocks until it accepts connections.
    public init() throws {
        let versions = (try? FileManager.default.contentsOfDirectory(atPath: Self.programs)) ?? []
        guard let version = versions.max(by: { (Int($0) ?? 0) < (Int($1) ?? 0) }) else {
            throw TestSupportError("\(Self.programs) is missing: run scripts/bootstrap --test")
        }
        programs = "\(Self.programs)/\(version)/bin"
        directory = try TemporaryDirectory(prefix: "mocra-postgres")
        port = try FreePort.next(address: "127.0.0.1")
        if getuid() == 0 {
            guard let user = unsafe getpwnam("postgres") else {
                throw TestSupportError("there is no user postgres: run scripts/bootstrap --test")
            }
            guard unsafe chown(directory.path, user.pointee.pw_uid, user.pointee.pw_gid) == 0 else {
                throw TestSupportError("\(directory.path) cannot be given away: \(errorText(errno))")
            }
        }
        // Skips fsync, because only the clients are under test.
        let made = try started(
            "initdb",
            [
                "-D", data, "-U", "tester", "-A", "scram-sha-256", "-E", "UTF8", "--locale=C", "--no-sync",
                "--pwfile", try passwordFile(),
            ])
        guard made.wait(withinMs: 60_000) == .exited(0) else {
            throw TestSupportError("initdb failed: \(made.standardError)")
        }
        try start()
    }

    deinit { stop() }

    private var data: String { directory.file("data") }

    /// The connection string.
    public var dsn: String { "postgresql://tester:secret@127.0.0.1:\(port)/postgres" }

    /// Restarts the server after `stop`, and blocks until it accepts connections.
    public func start() throws {
        let server = try started(
            "postgres",
            [
                "-D", data, "-p", "\(port)", "-c", "listen_addresses=127.0.0.1", "-c",
                "unix_socket_directories=",
                "-c", "fsync=off", "-c", "max_connections=20",
            ])
        process.withLock { $0 = server }
        let isUp = try waitUntil(withinMs: 30_000) {
            guard server.isRunning else { return true }
            return try query("SELECT 1", mayFail: true) == "1"
        }
        guard isUp, server.isRunning else {
            throw TestSupportError("Postgres does not answer:\n\(server.standardError)")
        }
    }

    /// Stops the server at once, as a crash would. Blocks until it has exited.
    public func stop() {
        guard let server = process.withLock({ $0.take() }) else { return }
        server.kill(SIGQUIT)
        if server.wait(withinMs: 10_000) == nil { server.terminate() }
    }

    /// The output of `psql` for a statement: one row per line, with `|` between values. Blocks.
    public func query(_ statement: String) throws -> String {
        try query(statement, mayFail: false)
    }

    private func query(_ statement: String, mayFail: Bool) throws -> String {
        let result = try runBlocking(
            programs + "/psql", ["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-d", dsn, "-c", statement])
        guard result.ending == .exited(0) || mayFail else {
            throw TestSupportError("\(statement): \(result.standardError)")
        }
        return result.standardOutput.trimmingCharacters(in: .newlines)
    }

    private func passwordFile() throws -> String {
        let path = try directory.write("password", "secret\n")
        // This process owns the file, but another user reads it.
        guard unsafe chmod(path, 0o644) == 0 else { throw TestSupportError(errorText(errno)) }
        return path
    }

    /// Starts a program, as another user if this process is root.
    private func started(_ program: String, _ arguments: [String]) throws -> RunningProcess {
        let path = programs + "/" + program
        try requireProgram(path)
        guard getuid() == 0 else { return try RunningProcess(path, arguments) }
        let user = ["--reuid", "postgres", "--regid", "postgres", "--init-groups"]
        return try RunningProcess("/usr/bin/setpriv", user + [path] + arguments)
    }
}
