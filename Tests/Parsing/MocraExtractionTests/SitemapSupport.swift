// Feeds a body to the sitemap parser in pieces.

@testable import MocraExtraction

/// The result of parsing a sitemap.
struct ReadSitemap: Equatable {
    var entries: [SitemapEntry] = []
    var report: SitemapReport?
    var error: SitemapError?

    var locations: [String] { entries.map(\.location) }

    init(_ bytes: [UInt8], pieces: [Int]? = nil, _ limits: SitemapLimits = SitemapLimits()) {
        var parser = SitemapParser(limits)
        var found: [SitemapEntry] = []
        do throws(SitemapError) {
            var at = 0
            for piece in pieces ?? [bytes.count] {
                try parser.feed(bytes.span.extracting(at..<at + piece)) { found.append($0) }
                at += piece
            }
            report = try parser.finish { found.append($0) }
        } catch {
            self.error = error
        }
        entries = found
    }

    init(_ text: String, _ limits: SitemapLimits = SitemapLimits()) {
        self.init(Array(text.utf8), limits)
    }
}
