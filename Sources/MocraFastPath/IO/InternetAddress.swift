internal import CMocraIO
internal import Glibc

/// An IPv4 or IPv6 address, without a port.
public struct InternetAddress: Hashable, Sendable {
    /// The network-order bytes, loaded as two native integers. IPv4 uses only `low`.
    private let high: UInt64
    private let low: UInt64
    /// Whether it is an IPv4 address.
    public let isIPv4: Bool

    /// A hash that is the same in every process, unlike `hashValue`.
    package var fingerprint: UInt64 {
        let odd: UInt64 = 0x9E37_79B9_7F4A_7C15
        func mix(_ value: UInt64) -> UInt64 {
            let product = value.multipliedFullWidth(by: odd)
            return product.high ^ product.low
        }
        return mix(mix(high) ^ low)
    }

    /// A hash of the IPv4 address, or of the IPv6 /64 network, which one customer gets as a whole.
    package var networkHash: UInt64 { isIPv4 ? fingerprint : UInt64(truncatingIfNeeded: high.hashValue) }

    /// Whether `AddressPolicy.publicOnly` allows it.
    package var isPublic: Bool {
        var address: mocra_address = socketAddress
        return unsafe mocra_address_is_public(&address)
    }

    /// Reads `192.0.2.1` or `2001:db8::1`; nil for anything else.
    public init?(_ text: String) {
        var address = mocra_address()
        var text = text
        let isRead = text.withUTF8 { bytes in
            unsafe mocra_address_parse(bytes.baseAddress, bytes.count, &address)
        }
        guard isRead else { return nil }
        self.init(address)
    }

    /// Returns nil if `address` is unset.
    init?(_ address: mocra_address) {
        guard address.length > 0 else { return nil }
        isIPv4 = address.length == socklen_t(MemoryLayout<sockaddr_in>.size)
        if isIPv4 {
            high = 0
            low = UInt64(address.v4.sin_addr.s_addr)
        } else {
            (high, low) = unsafe withUnsafeBytes(of: address.v6.sin6_addr) { bytes in
                unsafe (
                    bytes.loadUnaligned(as: UInt64.self),
                    bytes.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
                )
            }
        }
    }
}

extension InternetAddress: CustomStringConvertible {
    private var socketAddress: mocra_address {
        var address = mocra_address()
        if isIPv4 {
            address.v4.sin_family = sa_family_t(AF_INET)
            address.v4.sin_addr.s_addr = UInt32(truncatingIfNeeded: low)
            address.length = socklen_t(MemoryLayout<sockaddr_in>.size)
        } else {
            address.v6.sin6_family = sa_family_t(AF_INET6)
            unsafe withUnsafeMutableBytes(of: &address.v6.sin6_addr) { bytes in
                unsafe bytes.storeBytes(of: high, as: UInt64.self)
                unsafe bytes.storeBytes(of: low, toByteOffset: 8, as: UInt64.self)
            }
            address.length = socklen_t(MemoryLayout<sockaddr_in6>.size)
        }
        return address
    }

    /// The address in text form, which `init(_:)` accepts.
    public var description: String {
        var address: mocra_address = socketAddress
        var text = [CChar](repeating: 0, count: 64)
        unsafe mocra_address_print(&address, &text, text.count)
        let end = text.firstIndex(of: 0) ?? text.endIndex
        return String(decoding: text[..<end].map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
