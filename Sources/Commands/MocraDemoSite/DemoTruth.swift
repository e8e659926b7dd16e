/// The expected result of crawling a demo site, as `TruthWalk` computes it. It assumes a crawler with the
/// product token `mocra` that starts at all `startURLs`, stays on their sites, obeys robots.txt, follows ten
/// redirects and retries three times.
///
/// Shape: lists are sorted and without repeats; URLs are absolute and canonical. No URL is in two of
/// `reachable`, `redirects`, `errors`, `disallowed`, `sitemapOnly`, `nonHTML`, `broken` and
/// `beyondRedirectLimit`.
package struct DemoTruth: Sendable, Codable, Equatable {
    /// One redirecting URL that the crawl requests.
    package struct Redirect: Sendable, Codable, Equatable {
        package var url: String
        /// The absolute, canonical form of the Location field.
        package var location: String
        package var status: Int
    }

    /// A URL whose final response, after all retries, is an error.
    package struct Failure: Sendable, Codable, Equatable {
        package var url: String
        package var status: Int
    }

    /// A URL that succeeds after `after` failures. It is also in `reachable`.
    package struct Heal: Sendable, Codable, Equatable {
        package var url: String
        package var after: Int
    }

    /// A URL whose response violates HTTP, and how. The crawl must report a failure and continue.
    package struct Broken: Sendable, Codable, Equatable {
        package var url: String
        package var kind: String
    }

    package var startURLs: [String]
    /// Every URL that responds with 200 and HTML, after redirects and retries.
    package var reachable: [String]
    package var redirects: [Redirect]
    package var errors: [Failure]
    package var heals: [Heal]
    /// Linked, or a redirect's target, but forbidden by robots.txt: must not be requested.
    package var disallowed: [String]
    /// Named by a sitemap only: reached if, and only if, the crawl reads sitemaps.
    package var sitemapOnly: [String]
    /// Prefixes of endless spaces of URLs, which `reachable` leaves out.
    package var traps: [String]
    /// Prefixes that must never be requested: found in comments, in scripts, in files that are not HTML, or
    /// as images and style sheets.
    package var forbidden: [String]
    /// Linked URLs that respond with 200 and a type other than HTML.
    package var nonHTML: [String]
    /// `Crawl-delay` in seconds by host.
    package var crawlDelay: [String: Int]
    package var broken: [Broken]
    /// URLs more than ten redirects away, which must not be reached.
    package var beyondRedirectLimit: [String]

    private enum CodingKeys: String, CodingKey {
        case startURLs = "start_urls"
        case reachable, redirects, errors, heals, disallowed
        case sitemapOnly = "sitemap_only"
        case traps, forbidden
        case nonHTML = "non_html"
        case crawlDelay = "crawl_delay"
        case broken
        case beyondRedirectLimit = "beyond_redirect_limit"
    }
}
