/// An HTTP cookie: a name, a value, and the URLs that it is sent to.
public struct Cookie: Sendable, Hashable {
    /// Empty for a nameless cookie.
    public var name: String
    public var value: String
    /// The host, in the form of `WebURL.host`; without a dot at its start.
    public var domain: String
    /// Whether subdomains of `domain` also receive it.
    public var includesSubdomains: Bool
    /// The path prefix that it is sent to.
    public var path: String
    /// Whether it is sent only over https.
    public var isSecure: Bool
    /// The HttpOnly flag. The jar ignores it, but preserves it for other readers of a saved jar.
    public var isHTTPOnly = false
    /// The expiry time, or nil for a session cookie.
    public var expiresAt: WallClockInstant?
    /// The SameSite attribute, which only a browser enforces. Equality ignores it, because a cookies.txt
    /// cannot hold it.
    package var sameSite = SameSite.lax
    /// Whether the user has named it for a seed, and not for a host. It is neither compared nor stored.
    package var followsSeed: Bool = false

    /// A cookie for one host, or with `includesSubdomains` for a domain.
    public init(
        _ name: String, _ value: String, domain: String, includesSubdomains: Bool = false, path: String = "/",
        isSecure: Bool = true, expiresAt: WallClockInstant? = nil
    ) {
        self.name = name
        self.value = value
        self.domain = domain
        self.includesSubdomains = includesSubdomains
        self.path = path
        self.isSecure = isSecure
        self.expiresAt = expiresAt
    }

    public static func == (left: Cookie, right: Cookie) -> Bool {
        left.identity == right.identity && left.value == right.value && left.isSecure == right.isSecure
            && left.isHTTPOnly == right.isHTTPOnly && left.expiresAt == right.expiresAt
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(identity)
        hasher.combine(value)
    }
}

extension Cookie {
    /// The raw values are stored, and are those of the DevTools protocol.
    package enum SameSite: String, Sendable {
        case none = "None"
        case lax = "Lax"
        case strict = "Strict"
    }

    /// The key that is unique within a jar. Source: RFC 6265bis §5.7, step 23.
    package struct Identity: Sendable, Hashable {
        package var domain: String
        package var includesSubdomains: Bool
        package var path: String
        package var name: String
    }

    package var identity: Identity {
        Identity(domain: domain, includesSubdomains: includesSubdomains, path: path, name: name)
    }

    /// The maximum size of the name and value together. Source: RFC 6265bis §5.6.
    static let pairBytesMax = 4_096

    /// Why the name and value are invalid, or nil.
    ///
    /// The specification allows a tab in a name, but cookies.txt cannot store one.
    var pairFault: CookieFault? {
        if name.isEmpty, value.isEmpty { return .empty }
        if name.utf8.count + value.utf8.count > Self.pairBytesMax { return .tooLong }
        let isClean =
            name.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7F }
            && value.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7F || $0 == 0x09 }
        return isClean ? nil : .controlCharacter
    }

    /// Why a jar would reject the cookie, or nil.
    package var fault: CookieFault? {
        do throws(CookieFault) {
            _ = try CookieJar.site(of: self)
        } catch {
            return error
        }
        return pairFault ?? (CookieJar.keepsPromise(self, hasPath: true) ? nil : .prefix)
    }

    /// Appends the pair to a Cookie header's value.
    func append(to field: inout String) {
        if !field.isEmpty { field += "; " }
        if !name.isEmpty {
            field += name
            field += "="
        }
        field += value
    }
}

/// Why a cookie is rejected.
public enum CookieFault: Error, Sendable, Hashable, CaseIterable, CustomStringConvertible {
    case empty
    case tooLong
    case controlCharacter
    case foreignDomain
    case publicSuffix
    case secureOverHTTP
    case shadowsSecure
    case prefix
    case sameSiteNone

    public var description: String {
        switch self {
        case .empty: "it has neither a name nor a value"
        case .tooLong: "name and value have more than \(Cookie.pairBytesMax) bytes together"
        case .controlCharacter: "it has a control character"
        case .foreignDomain: "its domain does not match the host"
        case .publicSuffix: "its domain is a public suffix"
        case .secureOverHTTP: "only an https page may set a Secure cookie"
        case .shadowsSecure: "an http page cannot replace the Secure cookie of that name"
        case .prefix: "it does not meet the requirements of its __Host- or __Secure- prefix"
        case .sameSiteNone: "SameSite=None needs Secure"
        }
    }
}
