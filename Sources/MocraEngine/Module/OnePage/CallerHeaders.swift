package import MocraFastPath

/// Removes a caller's headers from the requests to other sites, to which redirects and links can lead. The
/// engine does that only for names that look like credentials, but any header may have a secret.
package struct CallerHeaders: Middleware {
    private static let harmless: Set = ["user-agent", "accept", "accept-language", "accept-encoding"]

    private let names: Set<String>
    private let isTrusted: @Sendable (WebURL) -> Bool

    /// Nil if there is nothing to remove.
    ///
    /// - Parameter isTrusted: Whether a URL may get the headers.
    package init?(_ headers: [HeaderField], isTrusted: @escaping @Sendable (WebURL) -> Bool) {
        names = Set(headers.map { $0.name.lowercased() }).subtracting(Self.harmless)
        guard !names.isEmpty else { return nil }
        self.isTrusted = isTrusted
    }

    package func send(_ request: inout FetchRequest, _ place: MiddlewarePlace) {
        if !isTrusted(request.url) { request.headers.removeAll { names.contains($0.name.lowercased()) } }
    }
}
