// Proxy URLs and routes. FetchProxyRules.swift selects the proxy.

/// An HTTP or SOCKS5 proxy.
///
/// The address policy also applies through a proxy: the fetcher resolves and checks the host name, and sends
/// the proxy the checked address. The proxy receives the name only if it is trusted or the policy allows any
/// address. The proxy's own address is not checked.
///
/// An HTTP proxy resolves the host of an absolute-form request itself (RFC 9112 §3.2.2). Plain http therefore
/// uses that form only if the proxy may receive the name, or the host is an IP address. Otherwise it uses a
/// CONNECT tunnel, and the proxy must permit CONNECT to that port.
public struct FetchProxy: Sendable, Hashable {
    /// A proxy protocol.
    public enum Kind: String, Sendable, CaseIterable {
        /// An HTTP proxy; https goes through a CONNECT tunnel.
        case http
        /// SOCKS5, with host names resolved locally.
        case socks5
        /// SOCKS5; the proxy looks up the names, if it is trusted or every address is allowed.
        case socks5h
    }

    /// The proxy's protocol.
    public let kind: Kind
    /// A name or an address, IPv6 in brackets.
    public let host: String
    /// The proxy's port, never 0.
    public let port: UInt16
    /// The user name, or nil if no credentials are sent.
    public let username: String?
    /// The password, which is empty if there is no user name.
    public let password: String
    /// Whether the proxy may resolve host names, which bypasses the address policy.
    public var isTrusted: Bool

    /// The host, user name and password, concatenated for CMocraIO.
    package let text: [UInt8]

    /// The longest user name, password and host, in bytes (RFC 1929).
    private static let fieldBytesMax = 255
    /// The same default as curl's.
    private static let defaultPort: UInt16 = 1080

    /// Parses `[http|socks5|socks5h://][user[:password]@]host[:port]`. The scheme defaults to http and the
    /// port to 1080. The user name and password are percent-decoded. Also parses `host:port:user:password`,
    /// as vendors list their proxies, which is not percent-encoded.
    /// - Errors: `.config`. The message never includes the password.
    public init(_ url: String, isTrusted: Bool = false) throws(FetchError) {
        var rest = url[...]
        var kind = Kind.http
        if Self.vendorParts(of: rest) == nil, let border = Self.range(of: "://", in: url) {
            let scheme = url[..<border.lowerBound].lowercased()
            guard let known = scheme == "socks" ? .socks5 : Kind(rawValue: scheme) else {
                throw .configuration("a proxy's URL begins with http://, socks5:// or socks5h://")
            }
            kind = known
            rest = url[border.upperBound...]
        }
        var credentials: (String, String)?
        if let (place, name, password) = Self.vendorParts(of: rest) {
            credentials = try Self.credentials(String(name), String(password), kind)
            rest = place
        } else if let at = rest.lastIndex(of: "@") {
            let colon = rest[..<at].firstIndex(of: ":") ?? at
            credentials = try Self.credentials(
                Self.decoded(rest[..<colon]), Self.decoded(rest[colon..<at].dropFirst()), kind)
            rest = rest[rest.index(after: at)...]
        }
        if let slash = rest.firstIndex(where: { "/\\?#".contains($0) }) {
            guard rest[slash...] == "/" else {
                throw .configuration("a proxy URL must not have a path: give scheme, host and port only")
            }
            rest = rest[..<slash]
        }
        let place = try Self.place(rest)
        self.kind = kind
        self.isTrusted = isTrusted
        host = String(place.host)
        port = Self.names(port: rest) ? place.effectivePort : Self.defaultPort
        username = credentials?.0
        password = credentials?.1 ?? ""
        guard host.utf8.count <= Self.fieldBytesMax, port > 0 else {
            throw .configuration("the host of a proxy is too long, or its port is 0")
        }
        text = Array(host.utf8) + Array((username ?? "").utf8) + Array(password.utf8)
    }

    private static func range(of mark: String, in text: String) -> Range<String.Index>? {
        var start = text.startIndex
        while start < text.endIndex {
            if text[start...].hasPrefix(mark) {
                return start..<text.index(start, offsetBy: mark.count)
            }
            start = text.index(after: start)
        }
        return nil
    }

    /// Splits `host:port:user:password`. Nil for any other form.
    private static func vendorParts(of text: Substring) -> (Substring, Substring, Substring)? {
        let hostEnd = text.firstIndex(of: text.first == "[" ? "]" : ":") ?? text.endIndex
        let parts = text[hostEnd...].split(separator: ":", maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count == 4, UInt16(parts[1]) != nil, !text[..<hostEnd].contains("@") else { return nil }
        // `user:1234:x@host:8080` has a password with a colon. A host has a dot, and a user name rarely.
        let mayBeURL = text.contains("@") && names(port: text) && !text[..<hostEnd].contains(".")
        return mayBeURL ? nil : (text[..<parts[1].endIndex], parts[2], parts[3])
    }

    private static func credentials(_ name: String?, _ password: String?, _ kind: Kind) throws(FetchError)
        -> (String, String)
    {
        guard let name, let password,
            name.utf8.count <= fieldBytesMax, password.utf8.count <= fieldBytesMax, !name.isEmpty
        else {
            throw .configuration(
                "the user name or password of the proxy is empty, longer than \(fieldBytesMax) bytes or not"
                    + " percent-encoded text")
        }
        guard kind != .http || !name.utf8.contains(UInt8(ascii: ":")) else {
            throw .configuration("the user name of an HTTP proxy cannot contain a colon (RFC 7617)")
        }
        return (name, password)
    }

    private static func decoded(_ text: Substring) -> String? { PercentEncoding.decoded(exactly: text.utf8) }

    /// The host and port, parsed as those of a URL.
    private static func place(_ text: Substring) throws(FetchError) -> WebURL {
        do throws(URLError) {
            return try WebURL("http://\(text)/")
        } catch {
            // The parser's error would quote the text, which may contain a misplaced password.
            throw .configuration(
                "the proxy has no valid host and port: expected [user:password@]host:port, or"
                    + " host:port:user:password")
        }
    }

    /// Whether the text ends with a port. The parsed URL cannot tell, because it omits a default port.
    private static func names(port text: Substring) -> Bool {
        guard let colon = text.lastIndex(of: ":") else { return false }
        let digits = text[text.index(after: colon)...]
        return !digits.isEmpty && digits.allSatisfy { $0.isASCII && $0.isNumber }
    }
}

extension FetchProxy: CustomStringConvertible {
    /// The proxy's URL without user name and password.
    public var description: String { "\(kind.rawValue)://\(host):\(port)" }
}

/// Which proxy a request goes through.
public enum FetchProxyChoice: Sendable, Hashable {
    /// Use the fetcher's `FetchConfiguration.proxy`.
    case asConfigured
    /// Connect without a proxy.
    case direct
    /// Use this proxy, overriding the configuration.
    case through(FetchProxy)
}

/// How one request goes through a proxy.
package struct FetchRoute: Sendable {
    package let proxy: FetchProxy
    /// The request is written in absolute form.
    package let isForward: Bool
    /// The proxy may resolve the host's name.
    package let resolves: Bool

    /// - Parameter upgrades: Forces a tunnel, because proxies do not forward `Upgrade` (RFC 9110 §7.8).
    package init(_ proxy: FetchProxy, to url: WebURL, _ policy: AddressPolicy, upgrades: Bool = false) {
        self.proxy = proxy
        resolves = proxy.isTrusted || policy == .any
        isForward =
            proxy.kind == .http && !url.isSecure && !upgrades && (resolves || url.hostIsAddress)
    }
}
