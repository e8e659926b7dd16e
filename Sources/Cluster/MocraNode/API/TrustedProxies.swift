import Glibc
import NIOCore

/// The peers whose `X-Forwarded-Proto` counts: loopback, and those in `api.trusted_proxies`.
struct TrustedProxies: Sendable {
    /// The leading bits of an IPv6 address. IPv4 addresses are mapped into IPv6.
    private struct Block: Sendable {
        let address: [UInt8]
        let bits: Int

        init?(_ text: String) {
            let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            switch try? SocketAddress(ipAddress: String(parts[0]), port: 0) {
            case .v4(let socket)?:
                let bytes = unsafe withUnsafeBytes(of: socket.address.sin_addr) { unsafe Array($0) }
                address = [UInt8](repeating: 0, count: 10) + [0xFF, 0xFF] + bytes
            case .v6(let socket)?:
                address = unsafe withUnsafeBytes(of: socket.address.sin6_addr) { unsafe Array($0) }
            default: return nil
            }
            let width = parts[0].contains(":") ? 128 : 32
            guard let length = parts.count == 1 ? width : Int(parts[1]), (0...width).contains(length) else {
                return nil
            }
            bits = 128 - width + length
        }

        func contains(_ other: Block) -> Bool {
            (0..<bits).allSatisfy { (address[$0 / 8] ^ other.address[$0 / 8]) & (0x80 >> ($0 % 8)) == 0 }
        }
    }

    private let blocks: [Block]

    init(_ entries: [String]) { blocks = (["127.0.0.0/8", "::1"] + entries).compactMap(Block.init) }

    /// The first entry that is neither an address nor a CIDR block.
    static func firstInvalid(in entries: [String]) -> String? { entries.first { Block($0) == nil } }

    /// The scheme that the client used, if a trusted peer names one. Each proxy may append its own.
    func scheme(forwarded field: String, by peer: String) -> String? {
        guard let address = Block(peer), blocks.contains(where: { $0.contains(address) }) else { return nil }
        let scheme = field.prefix { $0 != "," && $0 != " " }.lowercased()
        return scheme == "http" || scheme == "https" ? scheme : nil
    }
}
