// Ordinary and hostile sitemaps: formats, encodings, errors, bombs and random input.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraExtraction

@Suite("Sitemap parser")
struct SitemapParserTests {
    private func urlset(_ entries: String) -> String {
        "<?xml version=\"1.0\"?><urlset xmlns=\"http://www.sitemaps.org/schemas/sitemap/0.9\">"
            + entries + "</urlset>"
    }

    // MARK: XML

    /// Entries of a urlset, and the locations that they give.
    @Test(arguments: [
        ("", []), ("<url/>", []), ("<url></url>", []), ("<url><loc/></url>", []),
        ("<url><loc>http://h/1</loc></url>", ["http://h/1"]),
        ("<URL><Loc>http://h/1</LOC></url>", ["http://h/1"]),
        ("<url ><loc\n>\n http://h/1\t</loc ></url >", ["http://h/1"]),
        ("<url a='>' b=\"</url>\" c=d><loc>http://h/1</loc></url>", ["http://h/1"]),
        ("<url><loc><![CDATA[http://h/?a=1&b=2]]></loc></url>", ["http://h/?a=1&b=2"]),
        ("<url><loc><![CDATA[http://h/]]>x<![CDATA[]]y]]]></loc></url>", ["http://h/x]]y]"]),
        ("<url><loc>http://h/?a=1&amp;b=2</loc></url>", ["http://h/?a=1&b=2"]),
        ("<url><loc>http://h/?a=1&b=2&c;d</loc></url>", ["http://h/?a=1&b=2&c;d"]),
        (
            "<url><loc>http://h/&#x41;&#66;&#0;&#xD800;&#99999999;</loc></url>",
            [
                "http://h/AB&#0;&#xD800;&#99999999;"
            ]
        ),
        ("<url><loc>http://h/&lt;&gt;&quot;&apos;</loc></url>", ["http://h/<>\"'"]),
        ("<url><loc>http://h/&amp;amp;</loc></url>", ["http://h/&amp;"]),
        ("<url><loc>http://h/1&</loc></url>", ["http://h/1&"]),
        ("<url><!-- <loc>http://h/no</loc> --><loc>http://h/1</loc></url>", ["http://h/1"]),
        ("<url><!-- - -- --><loc>http://h/1</loc><?x <loc>y</loc> ?></url>", ["http://h/1"]),
        ("<url><loc>http://h/1</loc><loc>http://h/2</loc></url>", ["http://h/1"]),
        (
            "<url><image:image><image:loc>http://h/i</image:loc></image:image><loc>http://h/1</loc></url>",
            [
                "http://h/1"
            ]
        ),
        ("<url><image><loc>http://h/i</loc></image><loc>http://h/1</loc></url>", ["http://h/1"]),
        ("<url><image:image><image:loc>http://h/i</image:loc></image:image></url>", []),
        (
            "<url><changefreq>daily<loc>http://h/1</loc></url><url><loc>http://h/2</loc></url>",
            [
                "http://h/1", "http://h/2",
            ]
        ),
        ("<url><loc>http://h/1<lastmod>2010</lastmod></url>", ["http://h/1"]),
        ("<url><loc>http://h/1</loc><url><loc>http://h/2</loc></url>", ["http://h/1", "http://h/2"]),
        ("</url></url><url><loc>http://h/1</loc></url></url>", ["http://h/1"]),
        ("<url>http://h/1</url>", ["http://h/1"]), ("<url> < <loc>http://h/1</loc></url>", ["http://h/1"]),
        ("<<url><loc>http://h/1</loc></url>", ["http://h/1"]),
        (
            "<sitemap><loc>http://h/s</loc></sitemap><url><loc>http://h/1</loc></url>",
            [
                "http://h/s", "http://h/1",
            ]
        ),
        (
            "<s:url><s:loc>http://h/1</s:loc></s:url><s:url><loc>http://h/2</loc></s:url>",
            [
                "http://h/1", "http://h/2",
            ]
        ),
        ("<url><loc>/relative</loc></url>", ["/relative"]),
        ("<url><loc>http://h/ü</loc></url>", ["http://h/ü"]),
    ])
    func aSitemapYieldsItsURLsWholeOrByteByByte(_ entries: String, _ locations: [String]) {
        let text = urlset(entries)
        let read = ReadSitemap(text)
        #expect(read.locations == locations)
        #expect(read.error == nil && read.report?.isTruncated == false)
        let bytes = Array(text.utf8)
        #expect(ReadSitemap(bytes, pieces: Array(repeating: 1, count: bytes.count)) == read)
    }

    @Test(
        "a sitemap's <url> entry is a page and its <sitemap> entry a sitemap, under any root element",
        arguments: [
            (
                "<sitemapindex><sitemap><loc>http://h/s</loc></sitemap></sitemapindex>",
                SitemapEntry.Kind.sitemap
            ),
            ("<urlset><url><loc>http://h/s</loc></url></urlset>", .page),
            ("<sitemapindex><url><loc>http://h/s</loc></url></sitemapindex>", .page),
            ("<sitemap><loc>http://h/s</loc></sitemap>", .sitemap),
            ("<url><loc>http://h/s</loc></url>", .page),
            (
                "<!DOCTYPE urlset [<!ENTITY a \"]>\">]><urlset><url><loc>http://h/s</loc></url></urlset>",
                .page
            ),
            (
                "<!DOCTYPE urlset [<!ENTITY a ']><urlset><url><loc>http://h/no</loc></url>'>]>"
                    + "<urlset><url><loc>http://h/s</loc></url></urlset>", .page
            ),
            ("\u{FEFF}\n <urlset><url><loc>http://h/s</loc></url></urlset>", .page),
            ("Warning: mysql\n<?xml?><urlset><url><loc>http://h/s</loc></url></urlset>", .page),
        ])
    func roots(_ text: String, _ kind: SitemapEntry.Kind) {
        let read = ReadSitemap(text)
        #expect(read.locations == ["http://h/s"] && read.entries.map(\.kind) == [kind])
        #expect(read.report?.format == .sitemap)
    }

    @Test(
        "a file that is not a sitemap yields no entries and no error",
        arguments: [
            ("<html><body><url><loc>http://h/1</loc></url></body></html>", SitemapFormat.unknown, 0),
            ("<!DOCTYPE html><a href='http://h/'>x</a>", .unknown, 0), ("", .unknown, 0),
            (" \n ", .unknown, 0),
            ("<", .unknown, 0), ("<!", .unknown, 0), ("x", .text, 1), ("\0\u{1}\0", .text, 1),
            ("User-agent: *\nDisallow: /\n", .text, 2),
        ])
    func whatIsNone(_ text: String, _ format: SitemapFormat, _ skipped: Int) {
        let read = ReadSitemap(text)
        #expect(read.entries.isEmpty && read.error == nil)
        #expect(read.report?.format == format && read.report?.skipped == skipped)
    }

    @Test(
        "a sitemap's lastmod and priority are parsed, and invalid values are ignored",
        arguments: [
            ("<lastmod>2005-01-01</lastmod>", 1_104_537_600_000, nil),
            ("<lastmod> 2005-01-01T00:00:01Z\n</lastmod>", 1_104_537_601_000, nil),
            ("<lastmod>soon</lastmod>", nil, nil), ("<lastmod/>", nil, nil),
            ("<priority>0.7</priority>", nil, 0.7), ("<priority>1</priority>", nil, 1),
            ("<priority>0</priority>", nil, 0), ("<priority>1.1</priority>", nil, nil),
            ("<priority>-0.1</priority>", nil, nil), ("<priority>nan</priority>", nil, nil),
            ("<priority>inf</priority>", nil, nil), ("<priority>high</priority>", nil, nil),
            ("<priority>0,5</priority>", nil, nil), ("<changefreq>always</changefreq>", nil, nil),
            ("<news:priority>0.7</news:priority><x:lastmod>2005</x:lastmod>", nil, nil),
            ("<lastmod>2005-01-01</lastmod><lastmod>2006-01-01</lastmod>", 1_104_537_600_000, nil),
            ("<priority>0.7</priority><priority>0.2</priority>", nil, 0.7),
        ] as [(String, Int64?, Double?)])
    func fields(_ field: String, _ milliseconds: Int64?, _ priority: Double?) {
        for text in ["\(field)<loc>http://h/1</loc>", "<loc>http://h/1</loc>\(field)"] {
            let entries = ReadSitemap(urlset("<url>\(text)</url>")).entries
            #expect(entries.map(\.lastModified?.milliseconds) == [milliseconds])
            #expect(entries.map(\.priority) == [priority] && entries.map(\.location) == ["http://h/1"])
        }
    }

    // MARK: Feeds

    @Test(arguments: [
        (
            "<rss version='2.0'><channel><title>t</title><link>http://h/</link><image><url>http://h/i</url>"
                + "<link>http://h/</link></image><item><title>a</title><link>http://h/1</link>"
                + "<pubDate>Sat, 07 Sep 2002 00:00:01 GMT</pubDate></item><item>"
                + "<guid>http://h/2</guid></item>"
                + "<item><guid isPermaLink='false'>http://h/3</guid></item>"
                + "<item><guid>http://h/x</guid><atom:link href='http://h/y'/><link>http://h/4</link></item>"
                + "</channel></rss>", SitemapFormat.rss, ["http://h/1", "http://h/2", "http://h/4"], 1
        ),
        (
            "<rdf:RDF><channel><link>http://h/</link></channel><item rdf:about='x'><link>http://h/1</link>"
                + "<dc:date>2002-09-07T00:00:01Z</dc:date></item></rdf:RDF>", .rss, ["http://h/1"], 0
        ),
        (
            "<rss><item><guid>http://h/1</guid><guid>http://h/2</guid><dc:date>2002-09-07T00:00:01Z</dc:date>"
                + "<pubDate>Sat, 07 Sep 2002 00:00:01 GMT</pubDate></item></rss>", .rss, ["http://h/1"], 0
        ),
        (
            "<feed xmlns='http://www.w3.org/2005/Atom'><link href='http://h/'/><entry><link rel='self' "
                + "href='http://h/s'/><link href='http://h/1?a&amp;b'/><published>2001-01-01</published>"
                + "<updated>2002-09-07T00:00:01Z</updated><published>2001-01-01</published></entry><entry>"
                + "<a:link href='http://h/2'/><source><link href='http://h/no'/></source></entry></feed>",
            .atom, ["http://h/1?a&b"], 1
        ),
        (
            "<a:feed xmlns:a='http://www.w3.org/2005/Atom'><a:entry><a:link rel=ALTERNATE href=http://h/1 />"
                + "<a:updated>2002-09-07T00:00:01Z</a:updated></a:entry></a:feed>", .atom, ["http://h/1"], 0
        ),
    ])
    func aFeedReadAsASitemapYieldsItsLinksAndDates(
        _ text: String, _ format: SitemapFormat, _ locations: [String], _ skipped: Int
    ) {
        let read = ReadSitemap(text)
        #expect(read.locations == locations)
        #expect(read.report == SitemapReport(format: format, entries: locations.count, skipped: skipped))
        #expect(read.entries.first?.lastModified?.milliseconds == 1_031_356_801_000)
    }

    // MARK: Lists

    @Test("a text sitemap yields its absolute HTTP URLs, and skips other lines")
    func linesOfText() {
        let text = "\u{FEFF}http://h/1\r\n\r\n  HTTPS://h/2  \nftp://h/3\n/4\nhttp://h/5 6\nh/7\nhttp://h/8"
        let read = ReadSitemap(text)
        #expect(read.locations == ["http://h/1", "HTTPS://h/2", "http://h/5 6", "http://h/8"])
        #expect(read.report == SitemapReport(format: .text, entries: 4, skipped: 3))
    }

    @Test("the last line of a truncated text sitemap is dropped")
    func theLastLineOfACutListIsNotTaken() throws {
        let text = Array("http://h/1\nhttp://h/2".utf8)
        var parser = SitemapParser()
        var found: [String] = []
        try parser.feed(text.span) { found.append($0.location) }
        let report = try parser.finish(isWhole: false) { found.append($0.location) }
        #expect(found == ["http://h/1"])
        #expect(report == SitemapReport(format: .text, entries: 1, isTruncated: true))
        let packed = try Gzip.compress(text)
        #expect(ReadSitemap(Array(packed.dropLast(4))).locations == ["http://h/1"])
    }

    // MARK: Encodings

    @Test("a sitemap is decoded by its byte order mark or XML declaration")
    func encodingsAreThoseOfMarkOrDeclaration() {
        let text = "<?xml version='1.0' encoding='X'?><urlset><url><loc>http://h/é</loc></url></urlset>"
        let units = Array(text.utf16)
        let little: [UInt8] = units.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        let big: [UInt8] = units.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        let latin = text.replacing("'X'", with: "\"ISO-8859-1\"").unicodeScalars.map { UInt8($0.value) }
        let bodies: [[UInt8]] = [
            [0xFF, 0xFE] + little, [0xFE, 0xFF] + big, little, big, latin, Array(text.utf8),
            [0xEF, 0xBB, 0xBF] + Array(text.utf8),
        ]
        for (index, body) in bodies.enumerated() {
            let read = ReadSitemap(body)
            #expect(read.locations == ["http://h/é"], "\(index)")
            #expect(ReadSitemap(body, pieces: Array(repeating: 1, count: body.count)) == read, "\(index)")
        }
    }

    @Test("a sitemap in a multibyte encoding reads the same wherever it is split")
    func anEncodingOfSeveralBytesIsCutNowhere() {
        // Shift_JIS and GBK characters whose second bytes look like ASCII.
        let words: [(String, [UInt8], String)] = [
            ("Shift_JIS", [0x83, 0x5C, 0x8B, 0x40], "ソ機"), ("GBK", [0x81, 0x5C, 0x90, 0x5B], "乗怺"),
        ]
        for (label, bytes, word) in words {
            var body = Array("<?xml version='1.0' encoding='\(label)'?><urlset>".utf8)
            for number in 0..<60 {
                body += Array("<url><loc>http://h/\(number)/".utf8) + bytes + Array("</loc></url>".utf8)
            }
            let read = ReadSitemap(body)
            #expect(read.entries.count == 60)
            if label == "Shift_JIS" { #expect(read.locations.first == "http://h/0/" + word) }
            for most in [1, 2, 3, 7, 300] {
                let pieces = Array(repeating: most, count: body.count / most) + [body.count % most]
                #expect(ReadSitemap(body, pieces: pieces) == read, "\(label) \(most)")
            }
        }
    }

    // MARK: gzip

    @Test("a gzipped sitemap is recognized by its first bytes")
    func gzipIsKnownByItsFirstBytes() throws {
        let text = urlset((0..<300).map { "<url><loc>http://h/\($0)</loc></url>" }.joined())
        let packed = try Gzip.compress(Array(text.utf8))
        let read = ReadSitemap(packed)
        #expect(read.entries.count == 300 && read.report == ReadSitemap(text).report)
        #expect(ReadSitemap(packed, pieces: Array(repeating: 1, count: packed.count)) == read)
        #expect(ReadSitemap(packed + packed).entries.count == 600, "two members are one file")
        for length in stride(from: 0, to: packed.count, by: 7) {
            let cut = ReadSitemap(Array(packed.prefix(length)))
            #expect(cut.error == nil)
            #expect(length < 2 || cut.report?.isTruncated == true)
            #expect(cut.locations == Array(read.locations.prefix(cut.entries.count)))
        }
    }

    @Test("a sitemap with corrupt gzip data gives an error")
    func damagedGzipIsAnError() throws {
        var packed = try Gzip.compress(Array(urlset("<url><loc>http://h/1</loc></url>").utf8))
        packed[packed.count / 2] ^= 0xFF
        #expect(ReadSitemap(packed).error == .corrupt)
        #expect(ReadSitemap([0x1F, 0x8B, 0x00, 0x00, 0x41]).error == .corrupt)
    }

    // MARK: Bombs

    @Test("entities from a sitemap's DTD are never expanded")
    func entriesOfADTDAreNeverExpanded() {
        let laughs = (1...9).map { level in
            "<!ENTITY lol\(level) \"\(String(repeating: "&lol\(level - 1);", count: 10))\">"
        }.joined()
        let text =
            "<?xml version='1.0'?><!DOCTYPE urlset [<!ENTITY lol0 'lol'>\(laughs)"
            + "<!ENTITY x SYSTEM 'file:///etc/passwd'>]>"
            + "<urlset><url><loc>http://h/&lol9;&x;</loc></url></urlset>"
        let read = ReadSitemap(text)
        #expect(read.locations == ["http://h/&lol9;&x;"])
    }

    @Test("a gzipped sitemap that is a decompression bomb is refused")
    func aGzipBombIsRefused() throws {
        let bomb = try Gzip.compress([UInt8](repeating: 0x20, count: 12 << 20))
        #expect(ReadSitemap(bomb).error == .bomb)
        var limits = SitemapLimits()
        limits.decodedBytesMax = 1 << 19
        let cut = ReadSitemap(bomb, limits)
        #expect(cut.error == nil && cut.report?.isTruncated == true)
    }

    @Test("a sitemap beyond its limits reports truncation or skipped entries")
    func boundsCutAndAreTold() {
        var limits = SitemapLimits()
        limits.entriesMax = 3
        let five = urlset((0..<5).map { "<url><loc>http://h/\($0)</loc></url>" }.joined())
        let few = ReadSitemap(five, limits)
        #expect(few.entries.count == 3 && few.report?.isTruncated == true)
        limits.entriesMax = 5
        #expect(ReadSitemap(five, limits).report == SitemapReport(format: .sitemap, entries: 5))
        limits.decodedBytesMax = five.utf8.count - 1
        #expect(ReadSitemap(five, limits).report?.isTruncated == true)
        limits.decodedBytesMax = five.utf8.count
        #expect(ReadSitemap(five, limits).report?.isTruncated == false)
        limits.locationBytesMax = 9
        #expect(ReadSitemap(five, limits).report == SitemapReport(entries: 0, skipped: 5).with(.sitemap))
        limits.locationBytesMax = 10
        #expect(ReadSitemap(five, limits).entries.count == 5)
        limits.locationBytesMax = 9
        #expect(ReadSitemap("http://h/1\nhttp://h/\n", limits).locations == ["http://h/"])
    }

    @Test("a sitemap entry is still found after deep nesting and very long values")
    func depthAndLengthCostNothing() {
        let deep = urlset(String(repeating: "<a>", count: 200_000) + "<url><loc>http://h/1</loc></url>")
        #expect(ReadSitemap(deep).locations == ["http://h/1"])
        let long = String(repeating: "x", count: 300_000)
        let text = urlset(
            "<\(long) \(long)='\(long)'><url><loc>http://h/\(long)</loc></url><url><loc>http://h/1</loc>"
                + "<lastmod>\(long)</lastmod><priority>\(long)</priority></url><!--\(long)-->&\(long);")
        let read = ReadSitemap(text)
        #expect(read.locations == ["http://h/1"] && read.report?.skipped == 1)
    }

    // MARK: Random input

    @Test(
        "random bytes as a sitemap stay within the limits, however they are split",
        arguments: TestSize.first(2, of: 1...6 as ClosedRange<UInt64>))
    func randomBytesEndWithinTheirBounds(round: UInt64) throws {
        let seed = round == 1 ? 1 : UInt64.random(in: .min ... .max)
        var random = SeededRandom(seed: seed)
        let pieces = [
            "<", ">", "/", "<url>", "</url>", "<loc>", "</loc>", "http://h/1", "&amp;", "&", ";", "<![CDATA[",
            "]]>", "<!--", "-->", "<urlset>", "<sitemap>", "<feed>", "<entry>", "<rss>", "<item>", "<link>",
            "'", "\"", "=", "href", "\n", "<?", "?>", "<!DOCTYPE", "[", "]", "é", "\0", "\u{1F}\u{8B}", "x:",
        ]
        var limits = SitemapLimits()
        limits.entriesMax = 20
        for _ in 0..<400 {
            var bytes: [UInt8] = []
            for _ in 0..<Int.random(in: 0...60, using: &random) {
                if Int.random(in: 0..<8, using: &random) == 0 {
                    bytes.append(.random(in: 0...255, using: &random))
                } else {
                    bytes += Array((pieces.randomElement(using: &random) ?? "").utf8)
                }
            }
            let read = ReadSitemap(bytes, limits)
            #expect(read.entries.count <= 20, "seed \(seed)")
            #expect(read.report.map { $0.entries == read.entries.count } ?? true, "seed \(seed)")
            let again = ReadSitemap(bytes, pieces: random.splits(of: bytes.count, most: 5), limits)
            #expect(again == read, "seed \(seed): pieces change what is read of \(bytes)")
        }
    }

    @Test("a flipped bit in a gzipped sitemap gives entries or an error")
    func flippedBytesOfAPackedFileEndInEntriesOrAnError() throws {
        let packed = try Gzip.compress(Array(urlset("<url><loc>http://h/1</loc></url>").utf8))
        for index in packed.indices {
            for bit in 0..<8 {
                var flipped = packed
                flipped[index] ^= 1 << bit
                let read = ReadSitemap(flipped)
                #expect(read.entries.count <= 1)
                #expect(read.error == nil || read.report == nil)
            }
        }
    }

    // MARK: Priority and URLs

    @Test(
        "a sitemap entry's priority and age determine its request's priority",
        arguments: [
            (nil, nil, 0), (0.5, nil, 0), (1, nil, 10), (0, nil, -10), (0.8, nil, 6), (nil, 0, 5),
            (nil, 1, 5), (nil, 2, 3), (nil, 7, 3), (nil, 8, 1), (nil, 30, 1), (nil, 31, 0), (nil, 9_999, 0),
            (1, 0, 15), (nil, -1, 5), (nil, -2, 0), (0.1, 3, -5),
        ] as [(Double?, Int64?, Int)])
    func priorities(_ priority: Double?, _ daysAgo: Int64?, _ expected: Int) {
        let now = WallClockInstant(milliseconds: 1_700_000_000_000)
        let changed = daysAgo.map { WallClockInstant(milliseconds: now.milliseconds - $0 * 86_400_000) }
        let entry = SitemapEntry(kind: .page, location: "", lastModified: changed, priority: priority)
        #expect(SitemapPriority.request(entry, now: now) == expected)
    }

    @Test("an extreme lastmod date gives the default priority, without overflow")
    func extremeDatesHaveAPriority() {
        for milliseconds in [Int64.min, .max] {
            let entry = SitemapEntry(
                kind: .page, location: "", lastModified: WallClockInstant(milliseconds: milliseconds))
            #expect(SitemapPriority.request(entry, now: WallClockInstant(milliseconds: 5)) == 0)
            #expect(SitemapPriority.request(entry, now: WallClockInstant(milliseconds: -5)) == 0)
        }
    }

    @Test(
        "sitemap locations resolve against the sitemap's URL, and must be HTTP",
        arguments: [
            ("http://h.test/a#b", "http://h.test/a"), ("/a", "http://s.test/a"), ("a", "http://s.test/d/a"),
            ("//o.test/a", "http://o.test/a"), ("HTTP://U:P@H.test:80/ü", "http://h.test/%C3%BC"),
            ("ftp://h.test/", nil), ("javascript:1", nil), ("http://", nil), ("mailto:a@b", nil),
        ] as [(String, String?)])
    func locationsAreResolved(_ location: String, _ expected: String?) throws {
        let entry = SitemapEntry(kind: .page, location: location)
        #expect(entry.url(in: try WebURL("http://s.test/d/sitemap.xml"))?.href == expected)
    }
}

extension SitemapReport {
    fileprivate func with(_ format: SitemapFormat) -> SitemapReport {
        var report = self
        report.format = format
        return report
    }
}
