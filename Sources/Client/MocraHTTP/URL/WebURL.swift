/// An absolute http or https URL in the serialised form of the WHATWG URL Standard.
///
/// Shape: one ASCII string and the offsets of its components, which are returned as substrings. Equality and
/// hashing use `href`.
///
/// Complexity: parsing is linear, with one allocation for the result when the input is well-formed UTF-8
/// without tabs or line breaks.
///
/// Source: URL Standard (url.spec.whatwg.org), for the special schemes `http` and `https`.
public struct WebURL: Sendable {
    /// The longest text that is parsed and the longest URL that results, in bytes (64 KiB).
    public static let lengthBytesMax = 65_536
    /// The maximum length, in code points, of a host label that is converted to or from `xn--` form.
    ///
    /// The Standard has no such limit, but DNS labels have at most 63 bytes, and Punycode takes quadratic
    /// time.
    public static let labelScalarsMax = 1_024

    /// The serialised URL: ASCII, with its fragment. A host outside ASCII is in its `xn--` form.
    public let href: String
    /// `layout` in two words, so that a URL is passed in registers and copied with one retain. Each has three
    /// offsets of 18 bits, and one byte of the port.
    private let packed: (UInt64, UInt64)

    /// Where the parts of `href` begin and end.
    @inline(__always) var layout: Layout {
        let (first, second) = packed
        func offset(_ word: UInt64, _ index: UInt64) -> UInt32 {
            UInt32(truncatingIfNeeded: word &>> (18 &* index)) & 0x3_FFFF
        }
        return Layout(
            isSecure: first >> 54 & 1 == 1,
            port: UInt16(truncatingIfNeeded: (first >> 56) << 8 | second >> 56),
            usernameEnd: offset(first, 0), hostStart: offset(first, 1), hostEnd: offset(first, 2),
            pathStart: offset(second, 0), pathEnd: offset(second, 1), queryEnd: offset(second, 2))
    }

    /// Offsets into `href`, in bytes.
    ///
    /// In `https://user:secret@host:8080/path?query#fragment`, `usernameEnd` is the colon after `user`,
    /// `hostStart` the `h` of `host`, `hostEnd` the colon after it, `pathStart` the slash, `pathEnd` the
    /// question mark and `queryEnd` the number sign. An absent component has zero length.
    struct Layout: Sendable {
        var isSecure = false
        var port: UInt16 = 0
        var usernameEnd: UInt32 = 0
        var hostStart: UInt32 = 0
        var hostEnd: UInt32 = 0
        var pathStart: UInt32 = 0
        var pathEnd: UInt32 = 0
        var queryEnd: UInt32 = 0

        var usernameStart: Int { isSecure ? 8 : 7 }
    }

    init(href: String, layout: Layout) {
        precondition(layout.queryEnd < 1 << 18, "a URL is too long for its offsets")
        func word(_ first: UInt32, _ second: UInt32, _ third: UInt32, top: UInt16) -> UInt64 {
            UInt64(first) | UInt64(second) << 18 | UInt64(third) << 36 | UInt64(top) << 56
        }
        let secure: UInt64 = layout.isSecure ? 1 << 54 : 0
        self.href = href
        packed = (
            word(layout.usernameEnd, layout.hostStart, layout.hostEnd, top: layout.port >> 8) | secure,
            word(layout.pathStart, layout.pathEnd, layout.queryEnd, top: layout.port & 0xFF)
        )
    }

    /// Parses `string`, resolving it against `base` if it is relative. `queryEncoding` is the encoding of the
    /// page that contains the link.
    ///
    /// Errors: `URLError`. No input can make parsing hang or trap.
    public init(
        _ string: String, base: WebURL? = nil, queryEncoding: URLQueryEncoding = .utf8
    ) throws(URLError) {
        var string = string
        // A bridged or otherwise foreign string is copied into native storage once, so that it has a span.
        string.makeContiguousUTF8()
        try self.init(utf8: string.utf8.span, base: base, queryEncoding: queryEncoding)
    }

    /// Parses UTF-8 `bytes`, resolving them against `base` if they are relative. `queryEncoding` is the
    /// original encoding of the page that contains the link.
    ///
    /// Each ill-formed UTF-8 sequence is read as U+FFFD, as in the Encoding Standard.
    ///
    /// Errors: `URLError`. No input can make parsing hang or trap.
    ///
    /// Complexity: a legacy encoding costs nothing for ASCII input, except ISO-2022-JP. Otherwise it costs a
    /// few allocations, and builds the encoding's index once per process.
    public init(
        utf8 bytes: Span<UInt8>, base: WebURL? = nil, queryEncoding: URLQueryEncoding = .utf8
    ) throws(URLError) {
        self = try URLParser.parse(bytes, base: base, queryEncoding: queryEncoding)
    }
}

extension WebURL: Hashable {
    public static func == (left: WebURL, right: WebURL) -> Bool { left.href == right.href }
    public func hash(into hasher: inout Hasher) { hasher.combine(href) }
}

extension WebURL: CustomStringConvertible {
    /// `href`, credentials included.
    public var description: String { href }
}

extension WebURL {
    /// The URL without user name and password; itself when it has none.
    public var withoutCredentials: WebURL {
        guard hasCredentials else { return self }
        var bare = layout
        let removed = layout.hostStart - UInt32(layout.usernameStart)
        bare.usernameEnd = UInt32(layout.usernameStart)
        bare.hostStart -= removed
        bare.hostEnd -= removed
        bare.pathStart -= removed
        bare.pathEnd -= removed
        bare.queryEnd -= removed
        let start = href.utf8.index(href.startIndex, offsetBy: layout.usernameStart)
        let host = href.utf8.index(href.startIndex, offsetBy: Int(layout.hostStart))
        return WebURL(href: String(href[..<start] + href[host...]), layout: bare)
    }

    /// Whether the URL has a user name or a password.
    public var hasCredentials: Bool { Int(layout.hostStart) > layout.usernameStart }

    /// Whether the scheme is https.
    public var isSecure: Bool { layout.isSecure }

    /// `http` or `https`.
    public var scheme: Substring { part(0, isSecure ? 5 : 4) }

    /// The user name, percent-encoded; empty when there is none.
    public var username: Substring { part(layout.usernameStart, Int(layout.usernameEnd)) }

    /// The password, percent-encoded; empty when there is none.
    public var password: Substring {
        // Only `@` separates the two offsets in `user@host`; in `user:secret@host`, `:secret@` does.
        let start = Int(layout.usernameEnd) + 1
        let end = Int(layout.hostStart) - 1
        return start < end ? part(start, end) : part(end, end)
    }

    /// The host as serialised: a name in lower case, an IPv4 address, or an IPv6 address in brackets.
    public var host: Substring { part(Int(layout.hostStart), Int(layout.hostEnd)) }

    /// The range of `host` in the bytes of `href`.
    package var hostRange: Range<Int> { Int(layout.hostStart)..<Int(layout.hostEnd) }

    /// The range of `path` in the bytes of `href`.
    package var pathRange: Range<Int> { Int(layout.pathStart)..<Int(layout.pathEnd) }

    /// The range of `requestTarget` in the bytes of `href`.
    package var targetRange: Range<Int> { Int(layout.pathStart)..<Int(layout.queryEnd) }

    /// Lends a range of `href`, which costs a tenth of making a `Substring` of it.
    @inlinable @inline(__always)
    package func withBytes<Value>(in range: Range<Int>, _ read: (Span<UInt8>) -> Value) -> Value {
        let bytes: String.UTF8View = href.utf8
        return read(bytes.span.extracting(range))
    }

    /// Whether both have the same `host`.
    package func hasHost(of other: WebURL?) -> Bool {
        guard let other, hostRange.count == other.hostRange.count else { return false }
        return withBytes(in: hostRange) { own in
            other.withBytes(in: other.hostRange) { host in own.indices.allSatisfy { own[$0] == host[$0] } }
        }
    }

    /// The explicit port, or nil if it is absent or the scheme's default.
    public var port: UInt16? { layout.hostEnd == layout.pathStart ? nil : layout.port }

    /// The port to connect to: the stated one, else 443 for https and 80 for http.
    public var effectivePort: UInt16 { port ?? (isSecure ? 443 : 80) }

    /// `host` or `host:port`, as in the Host header (RFC 9110 §7.2): without credentials.
    public var authority: String { String(part(Int(layout.hostStart), Int(layout.pathStart))) }

    /// `scheme://host` or `scheme://host:port`: without credentials.
    public var origin: String { (isSecure ? "https://" : "http://") + authority }

    /// Whether `other` equals `origin`. It allocates nothing for a URL without credentials.
    package func hasOrigin(_ other: String) -> Bool {
        guard !hasCredentials else { return origin == other }
        return other.utf8.count == layout.pathStart && href.hasPrefix(other)
    }

    /// The path, percent-encoded, from its leading slash on; never empty.
    public var path: Substring { part(Int(layout.pathStart), Int(layout.pathEnd)) }

    /// The query without its question mark; nil when there is none, empty when there is only the mark.
    public var query: Substring? {
        layout.queryEnd > layout.pathEnd ? part(Int(layout.pathEnd) + 1, Int(layout.queryEnd)) : nil
    }

    /// The fragment without its number sign; nil when there is none, empty when there is only the sign.
    public var fragment: Substring? {
        let end = href.utf8.count
        return Int(layout.queryEnd) < end ? part(Int(layout.queryEnd) + 1, end) : nil
    }

    /// `path` or `path?query`: the request target in origin form (RFC 9112 §3.2.1).
    public var requestTarget: Substring { part(Int(layout.pathStart), Int(layout.queryEnd)) }

    /// Complexity: O(1), since `href` is native UTF-8.
    private func part(_ start: Int, _ end: Int) -> Substring {
        let utf8 = href.utf8
        let from = utf8.index(utf8.startIndex, offsetBy: start)
        let to = utf8.index(from, offsetBy: end - start)
        return Substring(utf8[from..<to])
    }
}
