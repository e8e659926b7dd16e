import MocraEngine
import MocraFastPath

/// Removes a caller's headers from the requests to other sites, to which redirects and links can lead. The
/// engine does that only for names that look like credentials, but any header may have a secret.
struct CallerHeaders: Middleware {
    private static let harmless: Set = ["user-agent", "accept", "accept-language", "accept-encoding"]

    private let names: Set<String>
    private let sites: Set<Substring>
    private let allowsSubdomains: Bool

    /// Nil if there is nothing to remove.
    init?(_ request: ScrapeRequest) {
        names = Set(request.document.headers.map { $0.name.lowercased() }).subtracting(Self.harmless)
        guard !names.isEmpty else { return nil }
        sites = Set(request.urls.map(LinkRules.site))
        allowsSubdomains = request.links.allowsSubdomains
    }

    func send(_ request: inout FetchRequest, _ place: MiddlewarePlace) {
        let site = LinkRules.site(of: request.url)
        if sites.contains(site) || allowsSubdomains && sites.contains(where: { site.hasSuffix(".\($0)") }) {
            return
        }
        request.headers.removeAll { names.contains($0.name.lowercased()) }
    }
}
