// Real and synthetic sitemaps, parsed whole and byte by byte.

import Foundation
import TestSupport
import Testing

@testable import MocraExtraction

@Suite(
    "Sitemap files", .enabled(if: TestData.directory("sitemaps") != nil, "the sitemap test data is absent"))
struct SitemapFilesTests {
    private func bytes(_ file: String) throws -> [UInt8] {
        let directory = try #require(TestData.directory("sitemaps"))
        return [UInt8](try Data(contentsOf: URL(fileURLWithPath: directory + "/" + file)))
    }

    private static let catalogue = [
        "http://www.example.com/", "http://www.example.com/catalog?item=12&desc=vacation_hawaii",
        "http://www.example.com/catalog?item=73&desc=vacation_new_zealand",
        "http://www.example.com/catalog?item=74&desc=vacation_newfoundland",
        "http://www.example.com/catalog?item=83&desc=vacation_usa",
    ]
    private static let portals = [
        10260, 2, 10080, 10140, 10340, 10400, 10430, 10440, 10450, 10460, 10470, 10480, 10490, 10550, 10570,
    ]
    private static let articles =
        "https://shinpaideshou.wordpress.com/2017/04/25/"
        + "job-opening-reischauer-policy-research-fellow/"

    /// Each row has a file, its format, its first locations and the number of locations.
    private static let outcomes: [(String, SitemapFormat, [String], Int)] = [
        ("atom.xml", .atom, ["http://example.org/2003/12/13/atom03"], 1),
        ("do-not-visit.txt", .text, ["http://www.example.com/do-not-visit-here"], 1),
        (
            "sitemap-with-bom.txt", .text,
            ["http://www.domain.com/page1.html", "http://www.domain.com/page2.html"], 2
        ),
        (
            "sitemap.txt", .text, ["http://www.domain.com/page1.html", "http://www.domain.com/page2.html"], 2
        ),
        ("sitemap.txt.gz", .text, catalogue, 5), ("xmlSitemap.gz", .sitemap, catalogue, 5),
        ("sitemap.badns.xml", .sitemap, ["http://www.example.com/1", "http://www.example.com/2"], 2),
        ("sitemap.ns.xml", .sitemap, ["http://www.example.com/1", "http://www.example.com/2"], 2),
        (
            "sitemap.index.xml", .sitemap,
            portals.map { "https://example.com/sitemap.jss?portalCode=\($0)&lang=en" }, 15
        ),
        (
            "extension/hebdenbridgetimes-articles-sitemap.xml", .sitemap,
            [
                "http://www.hebdenbridgetimes.co.uk/news/local/"
                    + "video-tour-de-yorkshire-in-calderdale-1-7242580"
            ], 74
        ),
        (
            "extension/pagemaps-sitemap.xml", .sitemap,
            ["http://www.example.com/foo", "http://www.example.com/bar"], 2
        ),
        ("extension/shinpaideshou-news-sitemap.xml", .sitemap, [articles], 3),
        (
            "extension/sitemap-images.xml", .sitemap,
            ["http://www.example.com/images/some_image_landing_page.html"], 1
        ),
        (
            "extension/sitemap-links.xml", .sitemap,
            [
                "http://www.example.com/english/", "http://www.example.com/deutsch/",
                "http://www.example.com/schweiz-deutsch/",
            ], 3
        ),
        (
            "extension/sitemap-mobile.xml", .sitemap,
            [
                "http://www.example.com/mobile-friendly-1/", "http://www.example.com/mobile-friendly-2/",
                "http://www.example.com/no-mobile/",
            ], 3
        ),
        ("extension/sitemap-news.xml", .sitemap, ["http://www.example.org/business/article55.html"], 2),
        ("extension/sitemap-videos-tvshow.xml", .sitemap, ["https://example.org/my-tv-show/23/13/"], 1),
        (
            "extension/sitemap-videos.xml", .sitemap,
            ["http://www.example.com/videos/some_video_landing_page.html"], 3
        ),
    ]

    @Test("every sample sitemap has an expected result in the test table")
    func everyFileHasAnOutcome() throws {
        let directory = try #require(TestData.directory("sitemaps"))
        let files = try FileManager.default.subpathsOfDirectory(atPath: directory).filter { $0.contains(".") }
        #expect(Set(files) == Set(Self.outcomes.map(\.0)))
    }

    @Test("each sample sitemap yields its URLs, however the input is split", arguments: outcomes)
    func lists(_ file: String, _ format: SitemapFormat, _ first: [String], _ count: Int) throws {
        let bytes = try bytes(file)
        let read = ReadSitemap(bytes)
        #expect(read.error == nil)
        #expect(read.report == SitemapReport(format: format, entries: count))
        #expect(Array(read.locations.prefix(first.count)) == first)
        #expect(read.entries.count == count)
        let isIndex = file == "sitemap.index.xml"
        #expect(read.entries.allSatisfy { $0.kind == (isIndex ? .sitemap : .page) })
        #expect(ReadSitemap(bytes, pieces: Array(repeating: 1, count: bytes.count)) == read)
        var random = SeededRandom(seed: 7)
        #expect(ReadSitemap(bytes, pieces: random.splits(of: bytes.count, most: 700)) == read)
    }

    @Test("sample sitemaps yield their modification dates and priorities")
    func datesAndPriorities() throws {
        let entries = ReadSitemap(try bytes("xmlSitemap.gz")).entries
        #expect(
            entries.map { $0.lastModified?.description } == [
                "2005-01-01T00:00:00.000Z", nil, "2004-12-23T00:00:00.000Z", "2004-12-23T18:00:15.000Z",
                "2004-11-23T00:00:00.000Z",
            ])
        #expect(entries.map(\.priority) == [0.8, nil, nil, 0.3, nil])
        let atom = ReadSitemap(try bytes("atom.xml")).entries
        #expect(atom.map { $0.lastModified?.description } == ["2003-12-13T18:30:02.000Z"])
        let articles = ReadSitemap(try bytes("extension/hebdenbridgetimes-articles-sitemap.xml")).entries
        #expect(articles[0].lastModified?.description == "2015-05-03T17:51:50.000Z")
        #expect(articles.allSatisfy { $0.lastModified != nil })
    }

    /// In a text sitemap, the last URL may itself be truncated.
    @Test(
        "a truncated sitemap yields a prefix of its URLs",
        arguments: outcomes.map(\.0).filter { !$0.contains("hebden") })
    func everyTruncation(_ file: String) throws {
        let bytes = try bytes(file)
        let whole = ReadSitemap(bytes)
        for length in 0..<bytes.count {
            let read = ReadSitemap(Array(bytes.prefix(length)))
            #expect(read.error == nil, "\(length)")
            var locations = read.locations
            if read.report?.format == .text, let last = locations.last,
                last != whole.locations[locations.count - 1]
            {
                #expect(whole.locations[locations.count - 1].hasPrefix(last))
                locations.removeLast()
            }
            #expect(Array(whole.locations.prefix(locations.count)) == locations, "\(length)")
        }
    }
}
