/// The URL Standard's URL record, for every scheme there is.
///
/// Use it for links that are recorded but not fetched (`mailto:`, `file:`, `data:`, …) and to modify a
/// component. It is also the reference that `WebURL`'s parser is tested against. Parsing allocates several
/// times, so prefer `WebURL` for http and https.
///
/// Source: URL Standard (url.spec.whatwg.org) §4.1–4.5.
public struct URLRecord: Sendable, Hashable {
    /// In lower case, without its colon.
    public internal(set) var scheme = ""
    /// Percent-encoded; empty when there is none.
    public internal(set) var username = ""
    /// Percent-encoded; empty when there is none.
    public internal(set) var password = ""
    /// As serialised: nil when the URL has no authority, empty for `file:///`.
    public internal(set) var host: String?
    /// The port, or nil if it is absent or the scheme's default.
    public internal(set) var port: UInt16?
    /// The path of a URL such as `mailto:a@b`, which has no segments; then `segments` is empty.
    public internal(set) var opaquePath: String?
    /// The path's percent-encoded segments, including empty ones.
    public internal(set) var segments: [String] = []
    /// Without its question mark; nil when there is none.
    public internal(set) var query: String?
    /// Without its number sign; nil when there is none.
    public internal(set) var fragment: String?

    init() {}

    /// Parses `string`, resolving it against `base` if it is relative. `queryEncoding` is the encoding of the
    /// page that contains the link. It applies to special schemes other than `ws` and `wss` (§4.4).
    ///
    /// Errors: `URLError`, with the same length limit as `WebURL`. Parsing terminates on any input.
    ///
    /// Complexity: O(n).
    public init(
        _ string: String, base: URLRecord? = nil, queryEncoding: URLQueryEncoding = .utf8
    ) throws(URLError) {
        var string = string
        string.makeContiguousUTF8()
        guard string.utf8.count <= WebURL.lengthBytesMax else { throw .tooLong }
        var parser = URLRecordParser(Array(string.utf8), base: base, queryEncoding: queryEncoding)
        try parser.run()
        guard parser.url.href.utf8.count <= WebURL.lengthBytesMax else { throw .tooLong }
        self = parser.url
    }
}

extension URLRecord {
    /// The serialised URL, with its fragment. Complexity: O(n).
    public var href: String {
        var text = scheme + ":"
        if let host {
            text += "//"
            if hasCredentials {
                text += username
                if !password.isEmpty { text += ":" + password }
                text += "@"
            }
            text += host
            if let port { text += ":\(port)" }
        } else if opaquePath == nil, segments.count > 1, segments[0].isEmpty {
            // Else the path's two slashes would be read as the start of a host.
            text += "/."
        }
        text += path
        if let query { text += "?" + query }
        if let fragment { text += "#" + fragment }
        return text
    }

    /// The path as serialised: opaque, or each segment after a slash.
    public var path: String {
        opaquePath ?? segments.reduce(into: "") { $0 += "/" + $1 }
    }

    /// `host` or `host:port`; empty when there is no authority.
    public var authority: String {
        (host ?? "") + (port.map { ":\($0)" } ?? "")
    }

    /// Whether there is a user name or a password.
    public var hasCredentials: Bool { !username.isEmpty || !password.isEmpty }

    /// `scheme://host[:port]`, or nil if the origin is opaque. A `blob:` URL has the origin of the http or
    /// https URL in its path.
    public var origin: String? {
        if scheme == "blob" {
            guard let opaquePath, let inner = try? URLRecord(opaquePath) else {
                return nil  // A path that is no URL has no origin: the Standard asks for no error.
            }
            return inner.scheme == "http" || inner.scheme == "https" ? inner.origin : nil
        }
        return isSpecial && scheme != "file" ? scheme + "://" + authority : nil
    }

    /// Whether the scheme is special in the URL Standard: http, https, ws, wss, ftp or file.
    public var isSpecial: Bool { Self.isSpecial(scheme) }

    static func isSpecial(_ scheme: String) -> Bool { scheme == "file" || defaultPort(scheme) != nil }

    /// The port of a special scheme; `file` has none.
    static func defaultPort(_ scheme: String) -> UInt16? {
        switch scheme {
        case "http", "ws": 80
        case "https", "wss": 443
        case "ftp": 21
        default: nil
        }
    }

    /// Whether it may have neither credentials nor a port.
    var cannotHaveCredentialsOrPort: Bool { host == nil || host == "" || scheme == "file" }

    /// Takes the last segment away, unless it is a drive letter right behind `file://`.
    mutating func shortenPath() {
        if scheme == "file", segments.count == 1, Self.isNormalizedDriveLetter(segments[0]) { return }
        if !segments.isEmpty { segments.removeLast() }
    }

    static func isNormalizedDriveLetter(_ segment: String) -> Bool {
        let bytes = segment.utf8
        return bytes.count == 2 && bytes.first?.isASCIILetter == true && bytes.last == UInt8(ascii: ":")
    }
}

extension URLRecord: CustomStringConvertible {
    /// `href`, credentials included.
    public var description: String { href }
}
