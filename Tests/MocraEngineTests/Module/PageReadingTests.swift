import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Reusing a page's reading in a recrawl")
struct PageReadingTests {
    private struct Page {
        var url: String = "http://a.test/p"
        var type: String = "text/html"
        var html: String = "<main><p>Opened 3 days ago<p class=stock>5 left<nav><a href=/n>Next</a></nav>"
        var isWholePage: Bool = false
        var rules: ComparisonRules = ComparisonRules()

        func reading(after earlier: PageReading? = nil) throws -> PageReading {
            let last: PageReading? = try earlier.map { try PageReading.read($0.bytes, in: MemoryStore()) }
            let headers: [HeaderField] = [HeaderField("Content-Type", type)]
            let response = Response(FixturePage(try WebURL(url), headers: headers, body: Array(html.utf8)))
            return PageReading(response, content: nil, isWholePage: isWholePage, rules, last: last)
        }
    }

    @Test func `an identical page gets its stored reading`() throws {
        let first: PageReading = try Page().reading()
        let second: PageReading = try Page().reading(after: first)
        #expect(!first.isStored)
        #expect(second.isStored)
        #expect(first.strictDigest != nil)
        #expect([second.digest, second.strictDigest] == [first.digest, first.strictDigest])
        #expect([second.sketch.bits, second.noticeDigest] == [first.sketch.bits, first.noticeDigest])
    }

    @Test func `a page is read again if anything that its reading depends on has changed`() throws {
        let first: PageReading = try Page().reading()
        var pages: [Page] = [
            Page(url: "http://a.test/q"), Page(type: "text/html; charset=koi8-r"), Page(html: "<p>Other"),
            Page(isWholePage: true), Page(), Page(),
        ]
        pages[4].rules.selectors = [try HTMLSelector(".stock")]
        pages[5].rules.patterns = [try TextPattern("left")]
        for page in pages { #expect(try !page.reading(after: first).isStored) }
    }

    @Test func `an age in a time element counts by its datetime, unless that is a build date`() throws {
        func reading(_ label: String, _ time: String, _ age: String) throws -> PageReading {
            try Page(html: "<main><p>\(label) <time datetime=2027-01-\(time)Z><b>\(age)</b></time>").reading()
        }
        let first: PageReading = try reading("Scritto", "05T10:00:00", "2 ore fa")
        #expect(try reading("Scritto", "05T10:00:00", "3 ore fa").digest == first.digest)
        #expect(try reading("Scritto", "06T10:00:00", "2 ore fa").digest != first.digest)
        #expect(try reading("Scritto", "05T10:00:00", "5 gennaio 2027").digest != first.digest)
        #expect(first.formerDigest == first.strictDigest)
        let built: PageReading = try reading("Last updated", "05T10:00:00", "2 hours ago")
        #expect(try reading("Last updated", "06T11:00:00", "just now").digest == built.digest)
    }

    @Test func `a Japanese deadline counts, and version 0.8.0's digest is still known`() throws {
        let readings: [PageReading] = try [3, 7].map { try Page(html: "<main><p>取消<p>\($0)日前").reading() }
        #expect(readings[0].digest != readings[1].digest)
        #expect(readings[0].formerDigest != nil)
        #expect(readings[0].formerDigest == readings[1].formerDigest)
    }

    @Test func `the reading of an error page is not kept`() throws {
        let reading: PageReading = try Page(html: "<p>Something went wrong").reading()
        #expect(reading.problem == .errorMessage)
        #expect(reading.source == nil)
    }
}
