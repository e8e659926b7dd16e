import MocraFastPath

/// A reference that resolves to a prefix of the base URL followed by some of its own bytes.
///
/// Most links of a page are like that, and most lead to URLs that the crawl has seen. Their fingerprints can
/// be computed without parsing or allocating. Anything else is left to `WebURL`: queries, escapes, other
/// origins, and dot segments that are not at the start.
struct PlainReference: Sendable {
    /// A base URL in canonical form, and the lengths of the prefixes that references keep of it.
    struct Base: Sendable {
        let bytes: [UInt8]
        fileprivate let originEnd: Int
        /// After the last slash of the path.
        fileprivate let directoryEnd: Int

        init(_ url: WebURL) {
            let canonical = url.withoutCredentials.canonicalized()
            bytes = Array(canonical.href.utf8)
            originEnd = bytes.count - canonical.requestTarget.utf8.count
            var end = originEnd + canonical.path.utf8.count
            while bytes[end - 1] != UInt8(ascii: "/") { end -= 1 }
            directoryEnd = end
        }
    }

    /// Far enough below `WebURL.lengthBytesMax` that no escaping makes the resolved URL too long.
    static let bytesMax = 4_096

    /// How many bytes of `Base.bytes` the URL begins with.
    let prefixCount: UInt16
    /// The bytes of the reference that follow them. A fragment begins at `end`.
    let start: UInt16
    let end: UInt16

    /// Nil if `text` needs the URL parser.
    init?(_ text: Span<UInt8>, base: borrowing Base) {
        guard text.count <= Self.bytesMax, base.bytes.count <= Self.bytesMax else { return nil }
        guard let (prefixCount, start) = Self.prefix(of: text, base) else { return nil }
        // A dot at the start of a segment may begin a dot segment.
        var previous = UInt8(ascii: "/")
        var end = start
        while end < text.count {
            let byte = text[end]
            guard Self.isKept(byte) else { break }
            if byte == UInt8(ascii: "."), previous == UInt8(ascii: "/") { return nil }
            previous = byte
            end += 1
        }
        guard end == text.count || text[end] == UInt8(ascii: "#") else { return nil }
        self.prefixCount = UInt16(prefixCount)
        self.start = UInt16(start)
        self.end = UInt16(end)
    }

    /// The prefix of the base that stays, and the bytes at the start of `text` that choose it.
    private static func prefix(of text: Span<UInt8>, _ base: borrowing Base) -> (count: Int, start: Int)? {
        let (slash, dot) = (UInt8(ascii: "/"), UInt8(ascii: "."))
        if text.isEmpty || text[0] == UInt8(ascii: "#") { return (base.bytes.count, 0) }
        if text[0] == slash { return text.count > 1 && text[1] == slash ? nil : (base.originEnd, 0) }
        if text.count > base.originEnd, text[base.originEnd] == slash,
            (0..<base.originEnd).allSatisfy({ text[$0] == base.bytes[$0] })
        {
            return (base.originEnd, base.originEnd)
        }
        var (count, start) = (base.directoryEnd, 0)
        while start + 1 < text.count, text[start] == dot {
            if text[start + 1] == slash {
                start += 2
                continue
            }
            guard start + 2 < text.count, text[start + 1] == dot, text[start + 2] == slash else { break }
            start += 3
            guard count > base.originEnd + 1 else { continue }
            repeat { count -= 1 } while base.bytes[count - 1] != slash
        }
        return (count, start)
    }

    /// Whether a path keeps the byte as it is, and it has no other meaning: letters, digits and
    /// `!$()*+,-./;@_~`.
    @inline(__always)
    private static func isKept(_ byte: UInt8) -> Bool {
        let mask: UInt64 = byte < 64 ? 0x0BFF_FF12_0000_0000 : 0x47FF_FFFE_87FF_FFFF
        return byte < 128 && mask &>> UInt64(byte) & 1 == 1
    }
}
