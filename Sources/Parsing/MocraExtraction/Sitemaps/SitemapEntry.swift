// Sitemap entries, and the limits on reading sitemaps.

package import MocraFastPath

/// One entry of a sitemap, a sitemap index or a feed.
package struct SitemapEntry: Sendable, Equatable {
    package enum Kind: Sendable, Equatable {
        case page
        /// A sitemap that an index lists, or a feed in OPML.
        case sitemap
    }

    /// A feed's enclosure, or a sitemap's image.
    package struct File: Sendable, Equatable {
        package var location: String
        /// The media type that is declared for it, or `image/*`. Empty if it is unknown.
        package var type: String
    }

    /// The page in another language, from a sitemap's `xhtml:link`.
    package struct Translation: Sendable, Equatable {
        package var location: String
        package var rel: String
        package var language: String
    }

    package var kind: Kind
    /// As written, without white space around it.
    package var location: String
    /// The last modification time; nil if it is missing or invalid.
    package var lastModified: WallClockInstant?
    /// 0…1; nil if it is missing or invalid.
    var priority: Double?
    package var files: [File] = []
    package var translations: [Translation] = []
    /// The values of `xml:base` that apply, the outermost first.
    var bases: [String] = []

    /// The location, resolved against the sitemap's URL. Nil unless it is an http or https URL, as for an
    /// entry that has only files.
    package func url(in sitemap: WebURL) -> WebURL? { resolve(location, in: sitemap) }

    /// - Parameter sitemap: Nil for a local file.
    package func resolve(_ reference: String, in sitemap: WebURL?) -> WebURL? {
        guard !reference.isEmpty else { return nil }
        // The caller only counts invalid locations, so the errors are dropped.
        func url(_ text: String, base: WebURL?) -> WebURL? {
            if let base { try? WebURL(text, base: base) } else { try? WebURL(text) }
        }
        let base: WebURL? = bases.reduce(sitemap) { url($1, base: $0) ?? $0 }
        var text: String = reference
        if reference.utf8.span.hasPrefix(ignoringCase: "feed:") {
            text.unicodeScalars.removeFirst(5)
            if text.hasPrefix("//") { text = "http:" + text }
        }
        return url(text, base: base)?.withoutCredentials.canonicalized(.fragment)
    }

    /// Its page, or else its first file, for a seed list.
    package var seedText: String {
        let text: String = location.isEmpty ? files.first?.location ?? "" : location
        return SitemapEntry.isHTTP(Array(text.utf8)) ? text : resolve(text, in: nil)?.href ?? text
    }

    static func isHTTP(_ text: [UInt8]) -> Bool {
        text.span.hasPrefix(ignoringCase: "http://") || text.span.hasPrefix(ignoringCase: "https://")
    }
}

/// Bounds on one sitemap and on those it leads to.
///
/// Source: the sitemap protocol (sitemaps.org) allows 50 MiB. Many sites exceed its other limits.
package struct SitemapLimits: Sendable, Equatable {
    /// The most entries to read from one file.
    package var entriesMax: Int = .max
    /// The maximum length of a location. Entries with a longer one are skipped.
    var locationBytesMax = 8_192
    /// The most bytes to read from one file, after decompression.
    package var decodedBytesMax = 50 << 20
    /// The decompression ratio above which a file is refused as a gzip bomb.
    var ratioMax: UInt32 = 200
    /// The maximum nesting of sitemap indexes. The protocol allows one level, but real sites use two.
    package var indexDepthMax = 3
    /// The most translations to read of one entry.
    package var translationsMax: Int = 0

    package init() {}
}

/// What kind of file a sitemap turned out to be.
package enum SitemapFormat: String, Sendable, Equatable {
    /// `urlset` or `sitemapindex`.
    case sitemap
    case rss
    case atom
    case opml
    /// JSON Feed.
    case json
    /// One URL a line.
    case text
    /// XML or HTML that lists nothing.
    case unknown

    package var isFeed: Bool { self == .rss || self == .atom || self == .json }
}

/// The outcome of reading a sitemap.
package struct SitemapReport: Sendable, Equatable {
    package var format = SitemapFormat.unknown
    /// The number of entries passed to the caller.
    var entries = 0
    /// The number of entries with a missing or overlong location, and of text lines that are not URLs.
    package var skipped = 0
    /// Whether a limit or an error ended the reading, or the file was incomplete.
    package var isTruncated = false
}

/// Derives a request's priority from a sitemap entry.
package enum SitemapPriority {
    /// Maps the entry's `priority` 0…1 to −10…10, so the default of 0.5 gives 0. Adds 5 for a page that
    /// changed within a day, 3 within a week, and 1 within 30 days.
    ///
    /// An entry with neither field gets 0, like a link. A date more than a day in the future is taken for a
    /// clock error and ignored.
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
