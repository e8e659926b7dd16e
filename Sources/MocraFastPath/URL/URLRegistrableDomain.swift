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
        // libpsl counts the labels anew at each label, so the time grows with the square of the length.
        guard let host = domainName, let length = PublicSuffixes.registrableLength(host) else { return nil }
        return host.suffix(length)
    }
}
