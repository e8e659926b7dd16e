// Registrable domains, by which sites, cookies and budgets are grouped.

extension WebURL {
    /// The host's registrable domain: `example.co.uk` for `www.example.co.uk`. A trailing dot is omitted.
    ///
    /// Nil for an IP address, a public suffix (`co.uk`, `github.io`, a single label), or an invalid DNS name
    /// (too long, or with an empty label). An unlisted top-level domain counts as a public suffix.
    ///
    /// Complexity: bounded by the maximum length of a DNS name.
    ///
    /// Source: the Public Suffix List compiled into the installed libpsl (Debian: libpsl5), or in the `mocra`
    /// command a newer one. The list's private section also applies, so sites under `github.io` are distinct.
    public var registrableDomain: Substring? {
        guard !hostIsAddress else { return nil }
        var host = host
        if host.utf8.last == UInt8(ascii: ".") { host = host.dropLast() }
        // libpsl counts the labels anew at each label, so the time grows with the square of the length.
        guard host.utf8.count <= Self.nameBytesMax, !Self.hasEmptyLabel(host) else { return nil }
        guard let length = PublicSuffixes.registrableLength(host) else { return nil }
        return host.suffix(length)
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
