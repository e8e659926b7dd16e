extension WebURL {
    /// The host without a trailing dot. Nil for an IP address, and for a name that is too long for DNS or has
    /// an empty label.
    package var domainName: Substring? {
        guard !hostIsAddress else { return nil }
        var host = host
        if host.utf8.last == UInt8(ascii: ".") { host = host.dropLast() }
        return host.utf8.count <= Self.nameBytesMax && !Self.hasEmptyLabel(host) ? host : nil
    }

    /// The maximum length of a DNS name as text, without a trailing dot (RFC 1035 §2.3.4).
    private static let nameBytesMax = 253

    private static func hasEmptyLabel(_ host: Substring) -> Bool {
        var isAtLabelStart = true
        for byte in host.utf8 {
            let isDot = byte == UInt8(ascii: ".")
            if isDot, isAtLabelStart { return true }
            isAtLabelStart = isDot
        }
        return isAtLabelStart
    }
}
