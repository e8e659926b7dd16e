// How far answers that are kept serve a module or a request. What HTTP says is CacheRules'.

/// What a `ResponseCache` may do for a request.
public enum CacheUse: Sendable, Hashable {
    /// Nothing: the server is asked, and its answer is not kept.
    case never
    /// What HTTP allows (RFC 9111).
    case asServed
    /// An answer serves for so long, whatever its server says.
    case fixed(Duration)
}
