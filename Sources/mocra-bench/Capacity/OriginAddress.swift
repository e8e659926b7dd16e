import ArgumentParser
internal import Glibc

/// A host and port, as `--listen` and `--origin` take them.
struct OriginAddress: ExpressibleByArgument, CustomStringConvertible, Sendable {
    var host: String
    var port: UInt16

    init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    /// Also accepts the URL that `origin` prints.
    init?(argument: String) {
        var text = argument.trimmingPrefix("http://")
        if text.last == "/" { text.removeLast() }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty, let port = UInt16(parts[1]) else { return nil }
        self.init(host: String(parts[0]), port: port)
    }

    var description: String { "\(host):\(port)" }

    /// The host's first IPv4 address, in host byte order.
    func resolve() throws -> UInt32 {
        var hints = unsafe addrinfo()
        unsafe hints.ai_family = AF_INET
        var list: UnsafeMutablePointer<addrinfo>?
        let code = unsafe getaddrinfo(host, nil, &hints, &list)
        guard code == 0, let address = unsafe list?.pointee.ai_addr else {
            throw BenchFailure("\(host) has no IPv4 address: \(unsafe String(cString: gai_strerror(code)))")
        }
        defer { unsafe freeaddrinfo(list) }
        return UInt32(bigEndian: unsafe UnsafeRawPointer(address).load(as: sockaddr_in.self).sin_addr.s_addr)
    }
}
