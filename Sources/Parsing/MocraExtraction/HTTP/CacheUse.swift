// The cache modes of a module or request. `CacheRules` has HTTP's caching rules.

/// What a `ResponseCache` may do for a request.
public enum CacheUse: Sendable, Hashable {
    /// The cache is bypassed: the request goes to the server, and its response is not cached.
    case never
    /// Responses are stored and reused as their headers allow (RFC 9111).
    case asServed
    /// A response is reused for this long, whatever its headers say.
    case fixed(Duration)
}
