import Foundation
import MocraExtraction
import MocraFastPath
// Tests the extractor's limits, with pages designed to crash it, hang it or exhaust its memory.
import TestSupport
import Testing

@Suite struct ExtractionHostileTests {
    /// The time allowed for one page: far above the expected cost, but low enough to catch a hang.
    private static let secondsMax = 20.0

    private func timed(
        _ bytes: [UInt8], limits: ExtractionLimits = ExtractionLimits()
    ) throws -> PageFacts {
        let start = threadSeconds()
        let facts = try Extraction.facts(bytes, limits: limits)
        #expect(threadSeconds() - start < Self.secondsMax)
        return facts
    }

    /// CPU time, which does not depend on what else the machine runs.
    private func threadSeconds() -> Double {
        var time = timespec()
        precondition(unsafe clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time) == 0)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }

    private func repeated(_ text: String, _ count: Int) -> [UInt8] {
        let length = text.utf8.count * count
        var bytes = Array(text.utf8)
        while bytes.count < length { bytes += bytes }
        return Array(bytes[..<length])
    }

    @Test("links are found around two million nested elements")
    func nestedElements() throws {
        let facts = try timed(
            Array("<a href=x>".utf8) + repeated("<div>", 2 << 20) + Array("<a href=y>".utf8))
        #expect(facts.links.count == 2 && !facts.isTruncated)
    }

    @Test("a page with thousands of unclosed elements keeps all its links")
    func deepButHonestPagesKeepTheirLinks() throws {
        // Legacy tables leave elements unclosed in each row, which nests them thousands of levels deep.
        let rows = repeated("<b><i><font><a href=x>", 2_000)
        let facts = try timed(rows)
        #expect(facts.links.count == 2_000)
        #expect(!facts.isTruncated)
    }

    @Test("a page with a million links is truncated at the link limit")
    func aMillionLinks() throws {
        let facts = try timed(repeated("<a href=x>t</a>", 1_000_000))
        #expect(facts.links.count == 100_000)
        #expect(facts.isTruncated)
        let few = try Extraction.facts(repeated("<a href=x>", 11), limits: ExtractionLimits(linksMax: 10))
        #expect(few.links.count == 10 && few.isTruncated)
        let enough = try Extraction.facts(repeated("<a href=x>", 10), limits: ExtractionLimits(linksMax: 10))
        #expect(enough.links.count == 10 && !enough.isTruncated)
    }

    @Test("link extraction stops at its byte limit when a very long base URL inflates every link")
    func aLongBaseDoesNotMultiply() throws {
        let base = "<base href='http://h.example/\(String(repeating: "b", count: 60_000))/'>"
        let limits = ExtractionLimits()
        let facts = try timed(Array(base.utf8) + repeated("<a href=x>", 90_000))
        let bytes = facts.links.reduce(0) { $0 + $1.url.href.utf8.count }
        #expect(bytes <= limits.linkBytesMax && bytes > limits.linkBytesMax - 70_000)
        #expect(facts.isTruncated)
        // Each link scans the whole base URL, but resolves to a short one.
        let short = try timed(Array(base.utf8) + repeated("<a href=..>", 90_000))
        #expect(short.isTruncated && short.links.count < 1_000)
    }

    @Test("an href is found after 600,000 other attributes")
    func manyAttributesInOneTag() throws {
        var tag = "<a "
        for index in 0..<600_000 { tag += "a\(index) " }
        let facts = try timed(Array("\(tag)href=x>".utf8))
        #expect(facts.links.map(\.url.href) == ["https://site.example/dir/x"])
    }

    @Test("a huge href is skipped, and later links and a huge title are still read")
    func hugeValues() throws {
        let text = repeated("&amp;x", 4 << 20)
        let page = Array("<a href='".utf8) + text + Array("'><a href=y><title>".utf8) + text
        let facts = try timed(page)
        #expect(facts.links.map(\.url.href) == ["https://site.example/dir/y"] && facts.skippedLinks == 1)
        #expect(facts.title?.hasPrefix("&x&x") == true)
    }

    @Test("a link is found after 1.5 million stray end tags under many open elements")
    func endTagsUnderManyOpenElements() throws {
        let facts = try timed(
            repeated("<i>", 9_000) + repeated("</b>", 1_500_000) + Array("<a href=x>".utf8))
        #expect(facts.links.count == 1)
    }

    @Test(
        "link extraction stays within its CPU limit on a page that repeats one markup fragment",
        arguments: [
            "<", "</", "<!", "<!-", "<!--", "<!-->", "<?", "<a", "<a ", "<a href='", "<a href=\"&", "&", "&#",
            "&#x", "&a;",
            "<![CDATA[", "<script>", "<script", "<title>", "<table><tr><td>", "<p>", "<svg><title>",
            "<frameset>",
            "<meta http-equiv=refresh content='0;", "<base href=", "\"", "'", "=", "<a href='x' ", "<form>",
            "<select>",
            "<option>", "</p>", "</body>", "<body a=b>", "<html a=b>", "<head>", "</>", "<b/>", "<textarea>",
            "\0", "\u{FEFF}",
            "<dd><dt>", "<a\0", "&lt", "<!DOCTYPE ", "<!DOCTYPE a PUBLIC '", "<style>", "]]>", "<plaintext>",
        ])
    func repetition(_ unit: String) throws {
        let count = 1 << 20 / unit.utf8.count
        _ = try timed(repeated(unit, count))
    }

    @Test("link extraction handles a page truncated at any byte")
    func everyTruncation() throws {
        let page = Array(Self.page.utf8)
        #expect(page.count > 2_000)
        var counts: Set<Int> = []
        for length in 0...page.count {
            counts.insert(try Extraction.facts(Array(page[..<length])).links.count)
        }
        #expect(counts.count > 10)
        for length in stride(from: 0, through: page.count, by: 7) {
            _ = try Extraction.facts(Array(page[length...]))
        }
    }

    /// Moves characters, tags and attribute values across the scanner's block boundaries.
    @Test("links and the title are the same at any byte alignment")
    func blocksEndAnywhere() throws {
        let tail = "<title>日本語𝄞é</title><a title='日本語𝄞é' href='日本語𝄞é'>日本語𝄞é</a><!-- 𝄞é --><a href=z>"
        let expected = try Extraction.facts(Array(tail.utf8))
        #expect(expected.links.count == 2)
        for padding in 0...70 {
            for filler in [
                "<!--\(String(repeating: " ", count: padding))-->", String(repeating: "x", count: padding),
            ] {
                let facts = try Extraction.facts(Array((filler + tail).utf8))
                #expect(facts.links == expected.links && facts.title == expected.title)
            }
        }
    }

    @Test(
        "link extraction from random bytes yields only HTTP links, and does not crash",
        arguments: TestSize.first(2, of: 0..<8 as Range<UInt64>))
    func randomBytes(_ seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let tokens = [
            "<a href=", "<", ">", "\"", "'", "&", ";", "=", "<!--", "-->", "<title>", "</title>",
            "<base href=", "\0",
            "<svg>", "</svg>", "<script>", "</script>", "<meta charset=", "utf-16",
            "<meta http-equiv=refresh content=",
            "0;url=", "http://", " ", "/", "#", "é", "\u{2028}", "<textarea>", "</textarea>",
            "<link rel=next href=",
        ]
        let charsets: [String?] = [nil, "utf-16", "iso-8859-1", "shift_jis", "iso-2022-jp", "gb18030", "x"]
        for round in 0..<300 {
            var bytes: [UInt8] = []
            for _ in 0..<Int.random(in: 0..<400, using: &random) {
                if Bool.random(using: &random) {
                    bytes.append(UInt8.random(in: 0...255, using: &random))
                } else if let token = tokens.randomElement(using: &random) {
                    bytes += Array(token.utf8)
                }
            }
            let charset = charsets[round % charsets.count]
            let facts = try Extraction.facts(bytes, charset: charset)
            #expect(facts.links.allSatisfy { $0.url.href.hasPrefix("http") })
        }
    }

    private static let rows = (0..<30)
        .map { "<p class=row id=r\($0)>Row <b>\($0)</b>: <a href=\"row/\($0)?q=&eacute;\">link</a>" }
        .joined(separator: "\n")

    /// A page of just over 2 KB that uses every kind of markup.
    static let page = """
        <!DOCTYPE html>
        <html lang="en"><head><meta charset="utf-8"><title>A page &amp; its title – 日本語</title>
        <base href="https://site.example/base/"><link rel="canonical" href="/canonical">
        <link rel=next href=next><link rel="prev" href='prev?a=1&amp;b=2'>
        <meta http-equiv="refresh" content="300; url='refreshed'">
        <style>a::after { content: "<a href=no>" }</style>
        <script>if (a < b && c > d) { document.write("<a href='no'>" + '</scr' + 'ipt>'); }</script></head>
        <body><!-- <a href="no"> --><svg viewBox="0 0 1 1"><title>not this</title><path d="M0 0L1 1"/></svg>
        \(rows)
        <map name=m><area href="area" shape=rect></map><iframe src="frame"></iframe>
        <textarea><a href=no></textarea>
        <table><tr><td><a href="in-table" rel="nofollow">x</a><td>&nbsp;&#x41;&bogus;</table></body></html>
        """
}
