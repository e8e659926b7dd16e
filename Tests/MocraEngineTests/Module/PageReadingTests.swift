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

    @Test func `the reading of an error page is not kept`() throws {
        let reading: PageReading = try Page(html: "<p>Something went wrong").reading()
        #expect(reading.problem == .errorMessage)
        #expect(reading.source == nil)
    }
}
