import NIOCore

/// A HOST:PORT pair. An IPv6 address is written in brackets.
struct PeerAddress {
    let host: String
    let port: Int

    /// `key` names the source of the text in the error.
    init(_ text: String, key: String) throws(ClusterError) {
        let colon = text.lastIndex(of: ":") ?? text.endIndex
        var host = text[..<colon]
        let isBracketed = host.hasPrefix("[") && host.hasSuffix("]")
        if isBracketed { host = host.dropFirst().dropLast() }
        guard let port = UInt16(text[colon...].dropFirst()), port > 0, 1...255 ~= host.utf8.count,
            isBracketed == host.contains(":"),
            host.utf8.allSatisfy({ 0x21...0x7e ~= $0 && $0 != UInt8(ascii: "/") })
        else {
            throw .configuration(
                "\(key): \(String(text.prefix(300)).debugDescription) is not HOST:PORT, such as 10.0.0.1:7000"
            )
        }
        self.host = String(host)
        self.port = Int(port)
    }

    var isWildcard: Bool {
        let address = (try? SocketAddress(ipAddress: host, port: port))?.ipAddress
        return address == "0.0.0.0" || address == "::"
    }
}

extension SocketAddress {
    var isLoopback: Bool { ipAddress.map { $0.hasPrefix("127.") || $0 == "::1" } ?? false }
}
