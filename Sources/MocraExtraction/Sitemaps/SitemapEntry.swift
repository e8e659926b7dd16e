// Sitemap entries, and the limits on reading sitemaps.

package import MocraFastPath

/// One line of a sitemap, a sitemap index or a feed.
package struct SitemapEntry: Sendable, Equatable {
    package enum Kind: Sendable, Equatable {
        case page
        /// Another sitemap, of an index.
        case sitemap
    }

    package var kind: Kind
    /// As written, without white space around it.
    var location: String
    /// When it changed last; nil where that is not said, or in no way that can be read.
    package var lastModified: WallClockInstant?
    /// 0…1; nil where it is not said.
    var priority: Double?

    /// The URL, relative ones against that of the sitemap; nil for what is no http or https URL.
    package func url(in sitemap: WebURL) -> WebURL? {
        // Nobody is told of a line that names nothing to fetch; the caller counts it.
        try? WebURL(location, base: sitemap).withoutCredentials.canonicalized()
    }
}

/// Bounds on one sitemap and on those it leads to.
///
/// Source: the sitemap protocol (sitemaps.org) allows 50,000 entries, 50 MiB and URLs below 2,048 characters.
package struct SitemapLimits: Sendable, Equatable {
    /// Entries of one file; what comes after them is not read.
    package var entriesMax = 50_000
    /// Bytes of one location; longer ones are left out.
    var locationBytesMax = 2_048
    /// Bytes of one file after it was unpacked; what comes after them is not read.
    package var decodedBytesMax = 50 << 20
    /// Unpacked ÷ packed bytes that make a bomb.
    var ratioMax: UInt32 = 200
    /// Steps from index to index. The protocol has one; real sites have two.
    package var indexDepthMax = 3

    package init() {}
}

/// What kind of file a sitemap turned out to be.
package enum SitemapFormat: String, Sendable, Equatable {
    /// `urlset` or `sitemapindex`.
    case sitemap
    case rss
    case atom
    /// One URL a line.
    case text
    /// XML or HTML that lists nothing.
    case unknown
}

/// What came of reading a sitemap.
package struct SitemapReport: Sendable, Equatable {
    package var format = SitemapFormat.unknown
    /// Entries that were handed over.
    var entries = 0
    /// Entries without a location, with one too long, and lines of text that are no URL.
    package var skipped = 0
    /// Whether a bound cut it, or the file ended in its middle.
    package var isTruncated = false
}

/// How an entry's place in the queue follows from what its sitemap says.
package enum SitemapPriority {
    /// The priority of the request: −10…10 for `priority` 0…1 (nothing for the default of 0.5), and on top of
    /// it 5 for a page that changed within a day, 3 within a week, 1 within 30 days.
    ///
    /// A page without either has 0, as a link has. A change that lies more than a day ahead is an error of
    /// the site's clock and counts as not said.
    package static func request(_ entry: SitemapEntry, now: WallClockInstant) -> Int {
        let weight = Int(((entry.priority ?? 0.5) * 20 - 10).rounded())
        return max(-10, min(10, weight)) + freshness(entry.lastModified, now)
    }

    private static func freshness(_ changed: WallClockInstant?, _ now: WallClockInstant) -> Int {
        guard let changed else { return 0 }
        let dayMs: Int64 = 86_400_000
        switch now.milliseconds.subtractingReportingOverflow(changed.milliseconds) {
        case (_, true): return 0
        case (..<(-dayMs), _): return 0
        case (...dayMs, _): return 5
        case (...(7 * dayMs), _): return 3
        case (...(30 * dayMs), _): return 1
        default: return 0
        }
    }
}
