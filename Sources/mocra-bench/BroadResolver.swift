internal import Dispatch
internal import Glibc

/// A DNS server for numbered hosts such as `site7.test`, which responds while the object lives.
final class BroadResolver {
    /// Maps a host's number to its IPv4 address in host byte order, or to nil if the host does not exist.
    typealias Lookup = @Sendable (Int) -> UInt32?

    /// The UDP port on 127.0.0.1 that the server listens on.
    let port: UInt16
    private let source: any DispatchSourceRead

    /// Gives each host its own loopback address.
    convenience init(_ web: BroadWeb) throws {
        try self.init { host in
            let exists = (0..<web.hosts).contains(host) && web.health(of: host) != .unresolvable
            return exists ? UInt32(0x7F02_0000 + host) : nil
        }
    }

    init(lookup: @escaping Lookup) throws {
        let socket = socket(AF_INET, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        // Thousands of queries arrive at once when a crawl starts. Only root may exceed the system's limit.
        var bufferBytes: Int32 = 16 << 20
        for option in [SO_RCVBUF, SO_RCVBUFFORCE] {
            _ = unsafe setsockopt(socket, SOL_SOCKET, option, &bufferBytes, 4)
        }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isBound = unsafe withUnsafeMutablePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
                unsafe bind(socket, pointer, length) == 0 && getsockname(socket, pointer, &length) == 0
            }
        }
        guard isBound else {
            defer { close(socket) }
            throw BenchFailure("the DNS server could not listen: \(ChildProcess.errorText(errno))")
        }
        port = UInt16(bigEndian: address.sin_port)
        source = DispatchSource.makeReadSource(fileDescriptor: socket)
        source.setEventHandler { Self.drain(socket, lookup) }
        source.setCancelHandler { close(socket) }
        source.activate()
    }

    deinit { source.cancel() }

    private static func drain(_ socket: Int32, _ lookup: Lookup) {
        var query = [UInt8](repeating: 0, count: 512)
        while true {
            // An IPv4 address fits in the generic structure.
            var peer = sockaddr()
            var length = socklen_t(MemoryLayout<sockaddr>.size)
            let count = unsafe recvfrom(socket, &query, 512, Int32(MSG_DONTWAIT), &peer, &length)
            guard count >= 0 else { return }
            guard let reply = response(to: query[..<count], lookup) else { continue }
            _ = unsafe sendto(socket, reply, reply.count, 0, &peer, length)
        }
    }

    /// The message format is in RFC 1035, 4.1. Record types other than A get an empty answer.
    private static func response(to query: ArraySlice<UInt8>, _ lookup: Lookup) -> [UInt8]? {
        guard let nameEnd = query.dropFirst(12).firstIndex(of: 0), nameEnd + 5 <= query.count else {
            return nil
        }
        let isDigit: (UInt8) -> Bool = { UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 }
        let digits = query[12..<nameEnd].drop { !isDigit($0) }.prefix(while: isDigit)
        let address = Int(String(decoding: digits, as: UTF8.self)).flatMap(lookup)
        let exists = address != nil
        let hasAnswer = exists && query[nameEnd + 1] == 0 && query[nameEnd + 2] == 1
        var reply: [UInt8] = [query[0], query[1], 0x85, exists ? 0x80 : 0x83, 0, 1, 0, hasAnswer ? 1 : 0]
        reply += [0, 0, 0, 0]
        reply += query[12..<nameEnd + 5]
        guard hasAnswer, let address else { return reply }
        // A pointer to the question's name, type A, class IN, a TTL of an hour and four bytes of address.
        reply += [0xC0, 12, 0, 1, 0, 1, 0, 0, 0x0E, 0x10, 0, 4]
        return reply + [24, 16, 8, 0].map { (shift: Int) in UInt8(truncatingIfNeeded: address >> shift) }
    }
}
