internal import CLibPQ
import Glibc

/// Why a connection or statement failed.
struct PostgresFailure: Error, Equatable {
    /// The SQLSTATE, five characters; empty when the connection failed.
    var state = ""
    var message: String
    var isTimeout = false
    /// The DSN or the server's settings have to change before a connection can succeed.
    var isOfSettings = false

    /// Whether another session created the same table, or its row type, at the same time.
    var isConcurrentCreation: Bool { ["23505", "42P07", "42710"].contains(state) }

    /// Whether an item violates a table constraint.
    var isOfConstraint: Bool { state.hasPrefix("23") }

    /// Whether the server cannot represent a value, such as a number with 200,000 digits.
    var isOfData: Bool { state.hasPrefix("22") || state == "54000" }

    /// Whether a retry may succeed: the connection failed, the server is busy, restarting or out of
    /// resources, or another transaction conflicted (Postgres manual, appendix A).
    var isTransient: Bool {
        !isOfSettings
            && (state.isEmpty || ["08", "25", "40", "53", "55", "57", "58"].contains(state.prefix(2)))
    }

    /// Failed authentication, an unknown database, and no CONNECT grant.
    private static let refusalStates = ["28P01", "28000", "3D000", "42501"]
    /// Only their text identifies these: libpq's own errors have no SQLSTATE, and PgBouncer gives the same
    /// one, 08P01, to all of its errors.
    private static let refusalTexts = [
        "certificate", "unknown ca", "private key", "does not support SSL", "SSL required", "channel binding",
        "authentication failed", "auth failed", "login rejected", "no such user", "no such database",
        "\" does not exist", " value: \"", "invalid integer value", "invalid port number",
    ]

    /// Recognizes the connection errors that a retry cannot fix.
    ///
    /// - Parameter text: libpq's verbose message, which covers each of its attempts.
    static func refusal(in text: String) -> PostgresFailure? {
        let lines = text.split(separator: "\n")
        // An earlier attempt may have been at another host, or with an encryption that is optional.
        let last =
            lines.last { $0.hasPrefix("connection to server") || $0.hasPrefix("could not") }
            ?? lines.first
        let refusal =
            lines.first { line in refusalStates.contains { line.contains(":  \($0): ") } }
            ?? last.flatMap { line in
                // A host's name may contain any word.
                guard !line.hasPrefix("could not translate") else { return nil }
                let cause = line.firstRange(of: " failed: ").map { line[$0.upperBound...] } ?? line
                return refusalTexts.contains { cause.contains($0) } ? line : nil
            }
        return refusal.map { PostgresFailure(message: "\($0); check the DSN", isOfSettings: true) }
    }
}

/// A libpq connection, used by one thread at a time.
///
/// Calls are non-blocking and poll the socket with a deadline. A hung server or lost packets cost at most
/// `timeoutMs` and the connection.
@safe final class PostgresConnection {
    private let connection: OpaquePointer
    private let timeoutMs: Int
    /// Returns true if the caller has given up, which ends a wait early.
    private let isLeft: () -> Bool

    /// The default connect timeout for a host that has alternatives.
    private static let failoverMs = 5_000

    /// Connects to the first host that responds.
    ///
    /// `PQconnectPoll` ignores `connect_timeout` and has no way to skip a host, so a timeout restarts the
    /// connection without that host.
    static func open(
        _ dsn: PostgresDSN, timeoutMs: Int, isLeft: @escaping () -> Bool
    ) throws(PostgresFailure) -> PostgresConnection {
        var dsn = dsn
        while true {
            let attempt = try PostgresConnection(dsn.text, timeoutMs: timeoutMs, isLeft: isLeft)
            // Includes what libpq took from the environment and the service file.
            let effective = unsafe PostgresDSN(taking: libpq.PQconninfo(attempt.connection))
            var limitMs =
                effective.hostCount > 1 ? min(failoverMs, timeoutMs / effective.hostCount) : timeoutMs
            if let seconds = effective.parameters["connect_timeout"].flatMap({ Int32($0) }), seconds > 0 {
                limitMs = min(Int(seconds) * 1_000, timeoutMs)
            }
            do throws(PostgresFailure) {
                try attempt.connect(limitMs: limitMs)
                return attempt
            } catch {
                let server = attempt.server
                guard error.isTimeout, let rest = effective.removing(host: server.host, port: server.port)
                else { throw error }
                dsn = rest
            }
        }
    }

    private init(_ info: String, timeoutMs: Int, isLeft: @escaping () -> Bool) throws(PostgresFailure) {
        guard let connection = unsafe libpq.PQconnectStart(info) else {
            throw PostgresFailure(message: "out of memory while connecting")
        }
        unsafe self.connection = connection
        self.timeoutMs = timeoutMs
        self.isLeft = isLeft
        // Keep server notices off standard error.
        _ = unsafe libpq.PQsetNoticeProcessor(connection, { _, _ in }, nil)
    }

    /// The server that libpq is trying.
    private var server: (host: String, port: String, address: String) {
        func text(_ value: UnsafeMutablePointer<CChar>?) -> String {
            unsafe value.map { unsafe String(cString: $0) } ?? ""
        }
        return unsafe (
            text(libpq.PQhost(connection)), text(libpq.PQport(connection)), text(libpq.PQhostaddr(connection))
        )
    }

    /// - Parameter limitMs: Applies to each address separately.
    private func connect(limitMs: Int) throws(PostgresFailure) {
        // Verbose messages are the only source of a connection error's SQLSTATE.
        _ = unsafe libpq.PQsetErrorVerbosity(connection, PQERRORS_VERBOSE)
        var (start, current) = (ContinuousClock.now, server)
        var wanted = PGRES_POLLING_WRITING
        var timeout: PostgresFailure?
        while wanted != PGRES_POLLING_OK {
            guard wanted != PGRES_POLLING_FAILED, unsafe libpq.PQstatus(connection) != CONNECTION_BAD else {
                throw timeout ?? connectFailure()
            }
            if server != current { (start, current, timeout) = (.now, server, nil) }
            do throws(PostgresFailure) {
                try wait(wanted == PGRES_POLLING_READING ? POLLIN : POLLOUT, since: start, limitMs: limitMs)
            } catch {
                guard error.isTimeout, timeout == nil, unsafe libpq.PQstatus(connection) == CONNECTION_STARTED
                else {
                    throw error
                }
                // Aborting the TCP handshake makes libpq try the host's next address.
                timeout = error
                _ = unsafe shutdown(libpq.PQsocket(connection), Int32(SHUT_RDWR))
            }
            wanted = unsafe libpq.PQconnectPoll(connection)
        }
        _ = unsafe libpq.PQsetErrorVerbosity(connection, PQERRORS_DEFAULT)
        guard unsafe libpq.PQsetnonblocking(connection, 1) == 0 else { throw failure() }
    }

    private func connectFailure() -> PostgresFailure {
        if unsafe libpq.PQconnectionNeedsPassword(connection) == 1 {
            return PostgresFailure(
                message: "the server requires a password; add it to the DSN", isOfSettings: true)
        }
        let text = unsafe libpq.PQerrorMessage(connection).map { unsafe String(cString: $0) }
        return text.flatMap(PostgresFailure.refusal) ?? failure()
    }

    deinit { unsafe libpq.PQfinish(connection) }

    /// Runs one statement, which is a transaction of its own.
    ///
    /// Returns: the first value of the first row; nil when there is none or it is null.
    func run(_ statement: String, _ parameters: [String]) throws(PostgresFailure) -> String? {
        let start = ContinuousClock.now
        guard send(statement, parameters) else { throw failure() }
        while true {
            let left = unsafe libpq.PQflush(connection)
            if left == 0 { break }
            guard left > 0 else { throw failure() }
            // The server may need its output read before it accepts more.
            try wait(POLLIN | POLLOUT, since: start)
            guard unsafe libpq.PQconsumeInput(connection) == 1 else { throw failure() }
        }
        var value: String?
        var found: PostgresFailure?
        while true {
            while unsafe libpq.PQisBusy(connection) == 1 {
                try wait(POLLIN, since: start)
                guard unsafe libpq.PQconsumeInput(connection) == 1 else { throw failure() }
            }
            guard let result = unsafe libpq.PQgetResult(connection) else { break }
            defer { unsafe libpq.PQclear(result) }
            switch unsafe libpq.PQresultStatus(result) {
            case PGRES_COMMAND_OK: break
            case PGRES_TUPLES_OK:
                if unsafe libpq.PQntuples(result) > 0, unsafe libpq.PQgetisnull(result, 0, 0) == 0 {
                    value = unsafe libpq.PQgetvalue(result, 0, 0).map { unsafe String(cString: $0) }
                }
            default: found = unsafe found ?? failure(of: result)
            }
        }
        if let found { throw found }
        return value
    }

    private func send(_ statement: String, _ parameters: [String]) -> Bool {
        // One buffer for all parameters avoids a nested `withCString` for each.
        var bytes: [CChar] = []
        var starts: [Int] = []
        for parameter in parameters {
            starts.append(bytes.count)
            bytes += parameter.utf8.map { CChar(bitPattern: $0) }
            bytes.append(0)
        }
        return unsafe bytes.withUnsafeBufferPointer { buffer in
            let values = unsafe starts.map { start in unsafe buffer.baseAddress.map { unsafe $0 + start } }
            return unsafe libpq.PQsendQueryParams(
                connection, statement, Int32(parameters.count), nil, values, nil, nil, 0) == 1
        }
    }

    /// Waits until the socket is ready, checking `isLeft` every 200 ms.
    private func wait(
        _ events: Int32, since start: ContinuousClock.Instant, limitMs: Int? = nil
    ) throws(PostgresFailure) {
        let timeoutMs = limitMs ?? timeoutMs
        while true {
            let leftMs = timeoutMs - Int(start.duration(to: .now) / .milliseconds(1))
            guard leftMs > 0 else {
                throw PostgresFailure(message: "no response within \(timeoutMs) ms", isTimeout: true)
            }
            guard !isLeft() else { throw PostgresFailure(message: "the server did not respond in time") }
            var entry = pollfd(fd: unsafe libpq.PQsocket(connection), events: Int16(events), revents: 0)
            let ready = unsafe poll(&entry, 1, Int32(min(leftMs, 200)))
            if ready > 0 { return }
            guard ready == 0 || errno == EINTR else {
                throw PostgresFailure(message: unsafe String(cString: strerror(errno)))
            }
        }
    }

    private func failure() -> PostgresFailure {
        unsafe PostgresFailure(message: Self.line(libpq.PQerrorMessage(connection)))
    }

    private func failure(of result: OpaquePointer) -> PostgresFailure {
        // PG_DIAG_SQLSTATE, a macro that is no constant in Swift.
        let state = unsafe libpq.PQresultErrorField(result, Int32(UInt8(ascii: "C")))
        return unsafe PostgresFailure(
            state: state.map { unsafe String(cString: $0) } ?? "",
            message: Self.line(libpq.PQresultErrorMessage(result)))
    }

    /// The first line of a libpq message, which is the most informative.
    private static func line(_ text: UnsafePointer<CChar>?) -> String {
        guard let text = unsafe text else { return "unknown libpq error" }
        let lines = unsafe String(cString: text).split(separator: "\n")
        return lines.isEmpty ? "unknown libpq error" : String(lines[0])
    }
}
