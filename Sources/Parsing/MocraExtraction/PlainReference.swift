internal import CMocraHTML
internal import Glibc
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
        /// The length of the original URL, including credentials, which resolved URLs keep.
        fileprivate let fullLength: Int
        fileprivate let originEnd: Int
        /// Where the path's directory ends, and then each one above it. The root is its own parent.
        fileprivate let directoryEnds: [12 of UInt16]

        init(_ url: WebURL) {
            let canonical = url.withoutCredentials.canonicalized()
            fullLength = url.href.utf8.count
            let bytes = Array(canonical.href.utf8)
            let originEnd = bytes.count - canonical.requestTarget.utf8.count
            var ends = [12 of UInt16](repeating: 0)
            var end = originEnd + canonical.path.utf8.count
            for level in ends.indices {
                while bytes[end - 1] != UInt8(ascii: "/") { end -= 1 }
                ends[level] = UInt16(clamping: end)
                if end > originEnd + 1 { end -= 1 }
            }
            self.bytes = bytes
            self.originEnd = originEnd
            directoryEnds = ends
        }
    }

    /// Far enough below `WebURL.lengthBytesMax` that no escaping makes the resolved URL too long.
    static let bytesMax = 4_096

    /// How many bytes of `Base.bytes` the URL begins with.
    let prefixCount: UInt16
    /// The bytes of the reference that follow them. A fragment begins at `end`.
    let start: UInt16
    let end: UInt16

    /// The length of its URL, without a fragment.
    var count: Int { Int(prefixCount) + Int(end - start) }

    /// Nil if the reference at `range` needs the URL parser.
    @inline(__always)
    init?(_ range: Range<Int>, in arena: Span<UInt8>, base: borrowing Base) {
        let text = arena.extracting(range)
        guard text.count <= Self.bytesMax, base.fullLength <= Self.bytesMax else { return nil }
        guard let (prefixCount, start) = Self.prefix(of: text, base) else { return nil }
        let length = unsafe arena.extracting(droppingFirst: range.lowerBound + start).withUnsafeBufferPointer
        {
            unsafe mocra_html_plain_path_length($0.baseAddress, range.count - start, $0.count)
        }
        let end = start + length
        guard end == text.count || text[end] == UInt8(ascii: "#") else { return nil }
        self.prefixCount = UInt16(prefixCount)
        self.start = UInt16(start)
        self.end = UInt16(end)
    }

    /// How many bytes of the base the resolved URL keeps, and the offset in `text` of what follows them. Nil
    /// if the reference needs the URL parser.
    @inline(__always)
    private static func prefix(of text: Span<UInt8>, _ base: borrowing Base) -> (count: Int, start: Int)? {
        let (slash, dot) = (UInt8(ascii: "/"), UInt8(ascii: "."))
        if text.isEmpty || text[0] == UInt8(ascii: "#") { return (base.bytes.count, 0) }
        if text[0] == slash { return text.count > 1 && text[1] == slash ? nil : (base.originEnd, 0) }
        if text.count > base.originEnd, text[base.originEnd] == slash,
            unsafe text.withUnsafeBytes({ unsafe memcmp($0.baseAddress!, base.bytes, base.originEnd) == 0 })
        {
            return (base.originEnd, base.originEnd)
        }
        var (level, start) = (0, 0)
        while start + 1 < text.count, text[start] == dot {
            if text[start + 1] == slash {
                start += 2
                continue
            }
            guard start + 2 < text.count, text[start + 1] == dot, text[start + 2] == slash else { break }
            start += 3
            level += 1
        }
        return level < base.directoryEnds.count ? (Int(base.directoryEnds[level]), start) : nil
    }
}

extension Span<UInt8> {
    /// Whether a reference is an http or https URL that parsing would give back unchanged. False if in doubt.
    func isSerializedURL(in queryEncoding: URLQueryEncoding) -> Bool {
        guard queryEncoding == .utf8, count <= PlainReference.bytesMax else { return false }
        return unsafe withUnsafeBufferPointer {
            unsafe mocra_html_is_serialized_url($0.baseAddress, $0.count)
        }
    }
}
