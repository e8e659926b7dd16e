/// The rule of `AddressPolicy.publicOnly` for builds without the C core. A test compares it with
/// `mocra_address_is_public`, whose tables name each range's source.
enum PublicAddresses {
    /// Source: IANA's registries of special-purpose addresses, multicast, and class E.
    static let special: [String] = [
        "0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12",
        "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "192.168.0.0/16", "198.18.0.0/15",
        "198.51.100.0/24", "203.0.113.0/24", "224.0.0.0/3", "2001::/23", "2001:db8::/32", "3fff::/20",
    ]
    /// The globally reachable parts of those ranges.
    static let exceptions: [String] = [
        "192.0.0.9", "192.0.0.10", "2001:1::1", "2001:1::2", "2001:1::3", "2001:3::/32", "2001:4:112::/48",
    ]
    /// IPv6 ranges that are judged by an embedded IPv4 address, with its offset: mapped, NAT64 and 6to4.
    static let embedding: [(range: String, offset: Int)] = [
        ("::ffff:0:0/96", 12), ("64:ff9b::/96", 12), ("2002::/16", 2),
    ]

    private static let specialRanges: [AddressRange] = special.map(parse)
    private static let exceptedRanges: [AddressRange] = exceptions.map(parse)
    private static let embeddingRanges: [(range: AddressRange, offset: Int)] = embedding.map {
        (parse($0.range), $0.offset)
    }
    private static let globalUnicast: AddressRange = parse("2000::/3")

    /// False also for text that is no address.
    static func contain(_ text: String) -> Bool {
        guard let address = AddressRange(text) else { return false }
        if let offset = embeddingRanges.first(where: { $0.range.contains(address) })?.offset {
            return contain(address.bytes[offset..<(offset + 4)].map { String($0) }.joined(separator: "."))
        }
        guard address.bytes.count == 4 || globalUnicast.contains(address) else { return false }
        return exceptedRanges.contains { $0.contains(address) }
            || !specialRanges.contains { $0.contains(address) }
    }

    private static func parse(_ text: String) -> AddressRange {
        guard let range = AddressRange(text) else { preconditionFailure("\(text) is not an address range") }
        return range
    }
}
