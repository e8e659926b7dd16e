internal import MocraHTTPRules
internal import Synchronization

/// Cookies in memory, stored and sent by a browser's rules. Give each user of a site a jar of their own.
///
/// It holds up to 180 cookies for each site and 64 MiB in all, and evicts the least recently used.
/// - Isolation: any task. Several clients and requests can share a jar.
/// - Source: RFC 6265bis §5.
public final class FetchCookieJar: Sendable {
    private let jar = Mutex(CookieJar())

    /// Creates an empty jar.
    public init() {}

    /// Stores a cookie as if a response from `url` had this `Set-Cookie` value.
    /// - Errors: `.config`, with the reason why a browser would reject it.
    public func set(_ field: String, from url: some FetchURLConvertible) throws(FetchError) {
        let url = try url.fetchURL()
        do {
            try jar.withLock { try $0.set(field, from: url, at: .now()) }
        } catch {
            throw .invalid("the cookie is rejected: \(error)")
        }
    }

    /// The value of the `Cookie` header for a request to `url`, or nil if no cookie goes there.
    /// - Errors: `.config` if the URL is invalid.
    public func header(for url: some FetchURLConvertible) throws(FetchError) -> String? {
        field(for: try url.fetchURL())
    }

    /// Forgets all cookies.
    public func removeAll() { jar.withLock { $0.removeAll() } }

    func field(for url: WebURL) -> String? { jar.withLock { $0.field(for: url, at: .now()) } }

    func store(from response: FetchedResponse) {
        for field in response.headers where field.isNamed("set-cookie") {
            // Browsers ignore a cookie that they reject.
            jar.withLock { try? $0.set(field.value, from: response.url, at: .now()) }
        }
    }
}
