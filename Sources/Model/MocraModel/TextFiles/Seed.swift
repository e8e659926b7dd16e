package import MocraFastPath

/// A URL to start from, as a person gave it.
package struct Seed: Sendable, Hashable {
    package let url: WebURL
    /// Whether it had neither a scheme nor a port. `url` then has `https`, and may fall back to `http`.
    package let isBareDomain: Bool
    /// From a list's rank column or member. 1 is the most important.
    package var rank: Int?

    package init(_ url: WebURL, isBareDomain: Bool = false) {
        self.url = url
        self.isBareDomain = isBareDomain
    }

    /// - Parameter text: What `url` was parsed from, before it got its scheme.
    package init(_ url: WebURL, writtenAs text: String) {
        let bytes = text.utf8.span
        let slash: Int = bytes.position(of: UInt8(ascii: "/"))
        let end: Int = bytes.extracting(first: slash).position(of: UInt8(ascii: "?"), or: UInt8(ascii: "#"))
        let hasColon: Bool = bytes.extracting(first: end).position(of: UInt8(ascii: ":")) < end
        self.init(url, isBareDomain: url.isSecure && !hasColon)
    }

    /// Parses a URL, or a domain with an optional port and path.
    package init(_ text: String) throws(SeedList.InvalidURL) {
        self.init(try SeedList.url(SeedList.addingScheme(to: text) ?? text), writtenAs: text)
    }
}

/// The seeds that may fall back to HTTP.
package struct BareDomains: Sendable {
    private let urls: Set<WebURL>

    package init(_ seeds: some Sequence<Seed> = [Seed]()) {
        var urls: Set<WebURL> = []
        for seed in seeds where seed.isBareDomain { urls.insert(seed.url) }
        self.urls = urls
    }

    /// Marks the requests for these seeds, and those that look for their sitemaps in robots.txt.
    package func marking(_ requests: [Request]) -> [Request] {
        guard !urls.isEmpty else { return requests }
        var origins: Set<String>?
        return requests.map { request in
            if !urls.contains(request.url) {
                guard request.url.path == "/robots.txt" else { return request }
                origins = origins ?? Set(urls.lazy.map(\.origin))
                guard origins?.contains(request.url.origin) == true else { return request }
            }
            var (request, work) = (request, request.work ?? RequestWork())
            work.traits.insert(.bareDomain)
            request.work = work
            return request
        }
    }
}
