package import MocraFastPath

/// The hosts, origins and URLs of a large seed list, as hashes.
///
/// It takes 10 bytes per seed, and 8 more if the URL is not a site's root. The hash is SipHash with a key
/// that is random per process, so a site cannot choose a name that collides with a seed. With 10 million
/// seeds, a lookup is wrong by chance less than once in 10¹². Schemes and ports are compared exactly.
package struct SeedIndex: Sendable, Equatable {
    // An origin's entry is: 46 bits of the host's hash | root is a seed | is https | 16 bits of port.
    private static let secureBit: UInt64 = 1 << 16
    private static let rootBit: UInt64 = 1 << 17
    private static let hostShift: UInt64 = 18

    /// Keeps the hash keyed even if `SWIFT_DETERMINISTIC_HASHING` is set.
    private let salt = UInt64.random(in: 0 ... .max)
    /// Open addressing with linear probing from the high bits of the host's hash. Zero is a free slot.
    private var origins: [UInt64]
    /// The hashes of seed URLs other than roots. Sorted by `finish`.
    private var pages: [UInt64] = []

    /// - Parameter capacity: The most URLs that will be inserted.
    package init(capacity: Int) {
        origins = Array(repeating: 0, count: capacity + capacity / 4 + 1)
    }

    /// Adds a serialized URL's origin. Returns whether the URL is that origin's root; call `insertPage` if
    /// not.
    package mutating func insertOrigin(of href: Span<UInt8>) -> Bool {
        let origin = origin(of: href)
        let isRoot = origin.length + 1 == href.count
        origins[slot(of: origin)] |= origin.entry | (isRoot ? Self.rootBit : 0)
        return isRoot
    }

    /// Adds a canonical URL whose origin has been inserted.
    package mutating func insertPage(_ url: WebURL) {
        if url.requestTarget == "/", url.fragment == nil {
            _ = insertOrigin(of: url.href.utf8.span)
        } else {
            insertPage(href: url.href.utf8.span)
        }
    }

    /// As above, for a URL that is no root.
    package mutating func insertPage(href: Span<UInt8>) { pages.append(hash(href)) }

    /// Call it after the last insertion.
    package mutating func finish() { pages.sort() }

    package func contains(host: Substring) -> Bool {
        let hash = hash(host.utf8.span)
        let entry = Self.hostBits(hash)
        return origins[probe(hash) { $0 >> Self.hostShift == entry >> Self.hostShift }] != 0
    }

    /// - Parameter origin: As `WebURL.origin` returns it.
    package func contains(origin: String) -> Bool {
        origins[slot(of: self.origin(of: origin.utf8.span))] != 0
    }

    /// Whether a canonical URL is a seed. Complexity: O(1) for a root, otherwise O(log n).
    package func contains(_ url: WebURL) -> Bool {
        let href = url.href
        return contains(href: href.utf8.span)
    }

    package func contains(href: Span<UInt8>) -> Bool {
        if href.count > 0, href[href.count - 1] == UInt8(ascii: "/"), case let origin = origin(of: href),
            origin.length + 1 == href.count
        {
            return origins[slot(of: origin)] & Self.rootBit != 0
        }
        guard !pages.isEmpty else { return false }
        let hash = hash(href)
        var (low, high) = (0, pages.count)
        while low < high {
            let middle = (low + high) / 2
            if pages[middle] < hash { low = middle + 1 } else { high = middle }
        }
        return low < pages.count && pages[low] == hash
    }

    private struct Origin {
        let hostHash: UInt64
        /// The origin's value in `origins`, without the root bit.
        let entry: UInt64
        /// Where the path starts.
        let length: Int
    }

    /// Reads `scheme://host[:port]` from a serialized URL without credentials. Other text does not trap.
    private func origin(of href: Span<UInt8>) -> Origin {
        let isSecure = href.count > 4 && href[4] == UInt8(ascii: "s")
        let start = min(href.count, isSecure ? 8 : 7)
        var end = start
        var colon: Int?
        while end < href.count, href[end] != UInt8(ascii: "/") {
            if href[end] == UInt8(ascii: ":") { colon = end }
            if href[end] == UInt8(ascii: "]") { colon = nil }
            end += 1
        }
        var port: UInt16 = isSecure ? 443 : 80
        if let colon {
            port = 0
            for index in (colon + 1)..<end { port = port &* 10 &+ UInt16(href[index] & 0x0F) }
        }
        let hash = hash(href.extracting(start..<(colon ?? end)))
        let entry = Self.hostBits(hash) | (isSecure ? Self.secureBit : 0) | UInt64(port)
        return Origin(hostHash: hash, entry: entry, length: end)
    }

    /// The host's bits of an `origins` entry. They are never zero, because zero marks a free slot.
    private static func hostBits(_ hash: UInt64) -> UInt64 { max(hash << hostShift, 1 << hostShift) }

    private func slot(of origin: Origin) -> Int {
        probe(origin.hostHash) { $0 & ~Self.rootBit == origin.entry }
    }

    /// The first slot that matches or is free.
    private func probe(_ hash: UInt64, matches: (UInt64) -> Bool) -> Int {
        var slot = Int(hash.multipliedFullWidth(by: UInt64(origins.count)).high)
        while origins[slot] != 0, !matches(origins[slot]) { slot = slot + 1 == origins.count ? 0 : slot + 1 }
        return slot
    }

    private func hash(_ bytes: Span<UInt8>) -> UInt64 {
        var hasher = Hasher()
        hasher.combine(salt)
        unsafe bytes.withUnsafeBytes { unsafe hasher.combine(bytes: $0) }
        return UInt64(truncatingIfNeeded: hasher.finalize())
    }
}
