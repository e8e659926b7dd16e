internal import Glibc
internal import Synchronization

/// What an `OriginServer` serves, apart from robots.txt. Many threads call it at once.
protocol OriginSite: Sendable {
    /// The complete response to a GET request with this head, or nil to close the connection.
    func response(to head: UnsafePointer<CChar>) -> [UInt8]?
}

/// An HTTP/1.1 server for an `OriginSite`, which runs until the process ends.
///
/// Each connection has a thread that blocks in `recv`. A request then costs two system calls, and the kernel
/// spreads the work over all cores.
final class OriginServer: Sendable {
    private final class Job {
        let body: @Sendable () -> Void

        init(_ body: @escaping @Sendable () -> Void) { self.body = body }
    }

    static let connectionsMax: Int = 4_096
    private static let robots: [UInt8] = OriginPages.response(
        Array("User-agent: *\nDisallow: /private/\n".utf8), type: "text/plain")

    let port: UInt16
    private let site: any OriginSite
    private let connectionCount: Atomic<Int> = Atomic(0)

    /// Port 0 selects a free port. With an `interface`, only connections through it are accepted.
    init(_ address: OriginAddress, interface: String? = nil, site: any OriginSite) throws {
        self.site = site
        ProcessFacts.raiseDescriptorLimit()
        var local = NginxProcess.address(port: address.port)
        local.sin_addr.s_addr = try address.resolve().bigEndian
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        if let interface,
            unsafe setsockopt(
                listener, SOL_SOCKET, SO_BINDTODEVICE, interface, socklen_t(interface.utf8.count)) != 0
        {
            defer { close(listener) }
            throw BenchFailure(
                "cannot listen on \(interface): \(ChildProcess.errorText(errno));"
                    + " this needs Linux 5.7 or later, or root")
        }
        var on: Int32 = 1
        unsafe setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, 4)
        // Accepted sockets inherit this.
        unsafe setsockopt(listener, Int32(IPPROTO_TCP), TCP_NODELAY, &on, 4)
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isBound = unsafe withUnsafeMutablePointer(to: &local) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
                unsafe bind(listener, pointer, length) == 0 && getsockname(listener, pointer, &length) == 0
            }
        }
        guard isBound, listen(listener, Int32(Self.connectionsMax)) == 0 else {
            defer { close(listener) }
            throw BenchFailure("cannot listen on \(address): \(ChildProcess.errorText(errno))")
        }
        port = UInt16(bigEndian: local.sin_port)
        guard Self.startThread({ self.acceptConnections(from: listener) }) else {
            throw BenchFailure("cannot start the origin's thread; raise ulimit -u")
        }
    }

    private func acceptConnections(from listener: Int32) {
        while true {
            let connection = accept(listener, nil, nil)
            guard connection >= 0 else {
                // Without a free descriptor, accept fails at once until a connection closes.
                usleep(10_000)
                continue
            }
            _ = fcntl(connection, F_SETFD, FD_CLOEXEC)
            // A client that vanishes must not hold its thread for ever.
            var timeout = timeval(tv_sec: 120, tv_usec: 0)
            for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
                unsafe setsockopt(
                    connection, SOL_SOCKET, option, &timeout, socklen_t(MemoryLayout<timeval>.size))
            }
            let finish: @Sendable () -> Void = {
                close(connection)
                self.connectionCount.subtract(1, ordering: .relaxed)
            }
            let isAdmitted = connectionCount.add(1, ordering: .relaxed).newValue <= Self.connectionsMax
            let isServed =
                isAdmitted
                && Self.startThread {
                    self.serve(connection)
                    finish()
                }
            if !isServed { finish() }
        }
    }

    /// Serves GET requests until the client closes the connection or sends anything else.
    private func serve(_ connection: Int32) {
        let capacity = 16 << 10
        let buffer = UnsafeMutablePointer<CChar>.allocate(capacity: capacity + 1)
        defer { unsafe buffer.deallocate() }
        var filled = 0
        while filled < capacity {
            let count = unsafe recv(connection, buffer + filled, capacity - filled, 0)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return }
            filled += count
            unsafe buffer[filled] = 0
            while let end = unsafe strstr(buffer, "\r\n\r\n") {
                unsafe end.pointee = 0
                guard let response = unsafe response(to: buffer), Self.send(response, to: connection) else {
                    return
                }
                filled -= unsafe end + 4 - buffer
                unsafe memmove(buffer, end + 4, filled + 1)
            }
        }
    }

    private func response(to head: UnsafePointer<CChar>) -> [UInt8]? {
        func starts(with prefix: String) -> Bool { unsafe strncmp(head, prefix, prefix.utf8.count) == 0 }
        guard starts(with: "GET /") else { return nil }
        if starts(with: "GET /robots.txt ") { return Self.robots }
        return unsafe site.response(to: head)
    }

    private static func send(_ bytes: [UInt8], to connection: Int32) -> Bool {
        var sent = 0
        while sent < bytes.count {
            let count = unsafe bytes.withUnsafeBytes { memory in
                unsafe Glibc.send(
                    connection, memory.baseAddress! + sent, memory.count - sent, Int32(MSG_NOSIGNAL))
            }
            guard count > 0 || errno == EINTR else { return false }
            sent += max(0, count)
        }
        return true
    }

    private static func startThread(_ body: @escaping @Sendable () -> Void) -> Bool {
        var attributes = pthread_attr_t()
        unsafe pthread_attr_init(&attributes)
        defer { unsafe pthread_attr_destroy(&attributes) }
        unsafe pthread_attr_setstacksize(&attributes, 256 << 10)
        unsafe pthread_attr_setdetachstate(&attributes, Int32(PTHREAD_CREATE_DETACHED))
        let job = unsafe Unmanaged.passRetained(Job(body))
        var thread = pthread_t()
        let code = unsafe pthread_create(
            &thread, &attributes,
            { context in
                if let context = unsafe context {
                    unsafe Unmanaged<Job>.fromOpaque(context).takeRetainedValue().body()
                }
                return nil
            }, job.toOpaque())
        if code != 0 { unsafe job.release() }
        return code == 0
    }
}
