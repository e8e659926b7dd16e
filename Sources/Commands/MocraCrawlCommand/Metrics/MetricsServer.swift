internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// A minimal HTTP server for `GET /metrics`, with one request per connection. It has its own thread, and no
/// client can make another wait.
struct MetricsServer: Sendable {
    private struct Connection {
        let descriptor: Int32
        let deadline: ContinuousClock.Instant
        var request: [UInt8] = []
        /// What is left to send; nil until the request is complete.
        var response: ArraySlice<UInt8>?
    }

    /// A further connection replaces the oldest.
    private static let connectionsMax: Int = 32
    private static let requestBytesMax: Int = 16 << 10
    private static let timeout: Duration = .seconds(10)

    let url: String
    private let listener: Int32

    init(_ address: HostAndPort) throws(ExitError) {
        let host = address.host.contains(":") ? "[\(address.host)]" : address.host
        func failure(_ reason: String) -> ExitError {
            ExitError(
                ExitError.wrongUse,
                "--metrics: cannot listen on \(host):\(address.port) (\(reason)): choose another address")
        }
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>? = nil
        let code = unsafe getaddrinfo(address.host, "\(address.port)", &hints, &list)
        guard code == 0, let found = unsafe list?.pointee else {
            throw failure(unsafe String(cString: gai_strerror(code)))
        }
        defer { unsafe freeaddrinfo(list) }
        let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
        let listener = unsafe socket(found.ai_family, type, 0)
        var one: Int32 = 1
        var length = unsafe found.ai_addrlen
        // SO_REUSEADDR lets a resume take the port while old connections are in TIME_WAIT.
        guard listener >= 0, unsafe setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &one, 4) == 0,
            unsafe bind(listener, found.ai_addr, length) == 0, listen(listener, 64) == 0,
            unsafe getsockname(listener, found.ai_addr, &length) == 0
        else {
            let reason = FileDescriptor.Failure(errno).reason
            close(listener)
            throw failure(reason)
        }
        // In both address families, the port follows the family.
        let port = unsafe UnsafeRawPointer(found.ai_addr).loadUnaligned(fromByteOffset: 2, as: UInt16.self)
        self.listener = listener
        url = "http://\(host):\(UInt16(bigEndian: port))/metrics"
    }

    /// Serves until the process exits.
    func start(_ metrics: @escaping @Sendable () -> String) {
        NamedThread(name: "mocra-metrics").post {
            var connections: [Connection] = []
            while true { turn(&connections, metrics) }
        }
    }

    private func turn(_ connections: inout [Connection], _ metrics: () -> String) {
        var polls = connections.map {
            pollfd(fd: $0.descriptor, events: Int16($0.response == nil ? POLLIN : POLLOUT), revents: 0)
        }
        polls.append(pollfd(fd: listener, events: Int16(POLLIN), revents: 0))
        unsafe poll(&polls, nfds_t(polls.count), connections.isEmpty ? -1 : 1_000)
        for index in connections.indices.reversed() {
            let isOpen = polls[index].revents == 0 || Self.advance(&connections[index], metrics)
            if !isOpen || connections[index].deadline < .now {
                close(connections.remove(at: index).descriptor)
            }
        }
        guard polls.last?.revents != 0 else { return }
        let descriptor = accept(listener, nil, nil)
        guard descriptor >= 0 else {
            // Without a free descriptor, the listener stays readable.
            usleep(100_000)
            return
        }
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        if connections.count == Self.connectionsMax { close(connections.removeFirst().descriptor) }
        connections.append(Connection(descriptor: descriptor, deadline: .now + Self.timeout))
    }

    /// Reads or writes what the socket allows. Returns whether the connection stays open.
    private static func advance(_ connection: inout Connection, _ metrics: () -> String) -> Bool {
        let descriptor = connection.descriptor
        if let rest = connection.response {
            let count = unsafe rest.withUnsafeBytes {
                unsafe send(descriptor, $0.baseAddress, $0.count, Int32(MSG_DONTWAIT | MSG_NOSIGNAL))
            }
            connection.response = rest.dropFirst(max(0, count))
            return count < 0 ? errno == EAGAIN || errno == EINTR : count < rest.count
        }
        var buffer = [UInt8](repeating: 0, count: 4_096)
        let count = unsafe recv(descriptor, &buffer, buffer.count, Int32(MSG_DONTWAIT))
        guard count > 0 else { return count < 0 && (errno == EAGAIN || errno == EINTR) }
        connection.request += buffer[..<count].filter { $0 != UInt8(ascii: "\r") }
        guard connection.request.firstRange(of: [0x0A, 0x0A]) != nil else {
            return connection.request.count <= requestBytesMax
        }
        let line = String(decoding: connection.request.prefix { $0 != 0x0A }, as: UTF8.self)
        connection.response = Array(response(to: line.split(separator: " "), metrics).utf8)[...]
        return true
    }

    /// - Parameter words: Those of the request line.
    private static func response(to words: [Substring], _ metrics: () -> String) -> String {
        let (status, body): (String, String) =
            if words.count != 3 {
                ("400 Bad Request", "the request is not HTTP\n")
            } else if words[1].prefix(while: { $0 != "?" }) != "/metrics" {
                ("404 Not Found", "only /metrics is served\n")
            } else if words[0] != "GET", words[0] != "HEAD" {
                ("405 Method Not Allowed", "the metrics are read-only\n")
            } else {
                ("200 OK", metrics())
            }
        return "HTTP/1.1 \(status)\r\nContent-Type: \(MetricsWriter.mediaType)\r\nAllow: GET, HEAD\r\n"
            + "Content-Length: \(body.utf8.count)\r\nConnection: close\r\n\r\n"
            + (words.first == "HEAD" ? "" : body)
    }
}
