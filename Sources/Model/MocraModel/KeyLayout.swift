package import MocraFastPath

/// How a run names hosts in the keys of its seen set and its frontier. A run keeps the layout that it began
/// with.
package enum KeyLayout: Sendable {
    /// Store format 2. A seen key is a bare fingerprint, and each queued URL has a row of its own.
    case flat
    /// Formats 3 and 4. Both keys begin with the host key, whose first byte is the shard of its domain.
    /// The links from one page to one host share a frontier row (`FrontierSegment`).
    case sharded

    /// The prefix of a host's row keys. A collision only puts two hosts' rows in the same key range.
    package func hostKey(_ host: Substring) -> UInt64 {
        var host = host
        return host.withUTF8 { hostKey(unsafe $0.span) }
    }

    package func hostKey(of url: borrowing WebURL) -> UInt64 {
        url.withBytes(in: url.hostRange) { hostKey($0) }
    }

    private func hostKey(_ name: Span<UInt8>) -> UInt64 {
        let hash: UInt64 = URLFingerprint(name).high
        guard self == .sharded else { return hash }
        let start: Int = Self.domainStart(name)
        let domain: UInt64 = start == 0 ? hash : URLFingerprint(name.extracting(droppingFirst: start)).high
        return domain & 0xFF << 56 | hash >> 8
    }

    /// The shard of a host key in the sharded layout.
    package static func shard(ofHostKey key: UInt64) -> UInt8 { UInt8(key >> 56) }

    /// The lane that owns a host. It depends on the whole name and not on the shard, so that the subdomains
    /// of one site spread over all cores.
    package static func lane(ofHost host: Substring, count: Int) -> Int {
        count > 1 ? Int((hash(host) >> 8) % UInt64(count)) : 0
    }

    /// As `lane(ofHost:count:)`, from the host's key.
    package func lane(ofHostKey key: UInt64, count: Int) -> Int {
        count > 1 ? Int((self == .sharded ? key & (1 << 56 - 1) : key >> 8) % UInt64(count)) : 0
    }

    /// XXH3 of a host's name, upper half.
    package static func hash(_ host: Substring) -> UInt64 {
        var host = host
        return host.withUTF8 { URLFingerprint(unsafe $0.span).high }
    }

    /// Where the part of a name begins that decides its shard: the last two labels, three under a suffix such
    /// as `co.uk`, or all of an IP literal.
    ///
    /// The public suffix list is not used, because it changes and keys must not.
    private static func domainStart(_ name: Span<UInt8>) -> Int {
        func labelStart(before end: Int) -> Int {
            var start = max(end, 0)
            while start > 0, name[start - 1] != UInt8(ascii: ".") { start -= 1 }
            return start
        }
        let end = name.count - (name.count > 0 && name[name.count - 1] == UInt8(ascii: ".") ? 1 : 0)
        let last = labelStart(before: end)
        guard last > 0, last < end, !ASCII.isDigit(name[last]) else { return 0 }
        let second = labelStart(before: last - 1)
        guard end - last == 2 else { return second }
        let label = name.extracting(second..<last - 1)
        let isGeneric = genericLabels.contains { label.equals(ignoringCase: $0) }
        return isGeneric ? labelStart(before: second - 1) : second
    }

    private static let genericLabels: [StaticString] = [
        "ac", "co", "com", "edu", "go", "gov", "ne", "net", "or", "org",
    ]
}
