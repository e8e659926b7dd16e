// Unusual robots.txt files: empty, binary, HTML, huge, in other encodings, or costly to parse.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraExtraction

@Suite("robots.txt files that are none")
struct RobotsHostileTests {
    private func rules(_ bytes: [UInt8], for token: String = "mybot") -> RobotsRules {
        RobotsRules.parse(bytes.span, productToken: token)
    }

    private func rules(_ text: String, for token: String = "mybot") -> RobotsRules {
        rules(Array(text.utf8), for: token)
    }

    // MARK: Inline examples of RFC 9309

    /// §2.2.3: rule, target, whether it matches.
    @Test(
        "robots.txt rules treat *, $ and # as RFC 9309 specifies",
        arguments: [
            ("/this/path/exactly$", "/this/path/exactly", true),
            ("/this/path/exactly$", "/this/path/exactly/", false),
            ("/this/path/exactly$", "/this/path/exactly?x", false),
            ("/this/*/exactly", "/this/path/exactly", true), ("/this/*/exactly", "/this/a/b/exactly/x", true),
            ("/this/*/exactly", "/this/exactly", false),
            ("/path/file-with-a-%2A.html", "/path/file-with-a-*.html", true),
            ("/path/foo-%24", "/path/foo-$", true),
        ])
    func specialCharacters(_ pattern: String, _ target: String, _ matches: Bool) {
        #expect(rules("user-agent: *\ndisallow: \(pattern)").allows(target) == !matches)
        let comment = "# a comment on a line\nuser-agent: * # and one behind\ndisallow: \(pattern) # here"
        #expect(rules(comment).allows(target) == !matches)
    }

    /// RFC 9309 §2.2.4: other records do not end a group, wherever they appear.
    @Test("Sitemap lines apply to all user agents, and do not end a group")
    func sitemapsBelongToNobody() {
        let parsed = rules(
            "sitemap: /a.xml\nuser-agent: other\nsitemap: /b.xml\nuser-agent: mybot\nsitemap: /c.xml\n"
                + "disallow: /x\nsitemap: /d.xml\ndisallow: /y")
        #expect(parsed.sitemaps == ["/a.xml", "/b.xml", "/c.xml", "/d.xml"])
        #expect(!parsed.allows("/x") && !parsed.allows("/y"))
    }

    // MARK: Encodings

    private static let text = "User-agent: *\nDisallow: /no\nSitemap: /s.xml\n"

    @Test("a byte order mark at the start of robots.txt is skipped")
    func aMarkIsNoPartOfTheFirstLine() {
        let mark: [UInt8] = [0xEF, 0xBB, 0xBF]
        #expect(!rules(mark + Self.text.utf8).allows("/no"))
        #expect(rules(mark) == .allowAll)
        #expect(rules(mark + mark + Self.text.utf8).allows("/no"), "a second one is, so no group is open")
        #expect(!rules(Array(Self.text.utf8) + mark).allows("/no"))
    }

    @Test("a UTF-16 robots.txt is read only if it has a byte order mark")
    func utf16IsReadByItsMarkAndMeansNothingWithout() {
        let units = Array(Self.text.utf16)
        let little: [UInt8] = units.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        let big: [UInt8] = units.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        let marked: [[UInt8]] = [[0xFF, 0xFE] + little, [0xFE, 0xFF] + big]
        for bytes in marked {
            #expect(!rules(bytes).allows("/no") && rules(bytes).sitemaps == ["/s.xml"])
            // An odd trailing byte, and a file that ends after its byte order mark.
            #expect(!rules(bytes + [0x41]).allows("/no"))
            #expect(rules(Array(bytes.prefix(2))) == .allowAll && rules(Array(bytes.prefix(3))) == .allowAll)
        }
        #expect(rules(little) == .allowAll && rules(big) == .allowAll)
    }

    // MARK: Other content

    @Test("an empty or blank robots.txt allows everything")
    func emptyAndBlankFilesAllow() {
        for text in ["", "\n", "\r\n\r\n", "   \t", "#", "# only\n# comments", ":", ": /", "\0", "\0\0\n\0"] {
            #expect(rules(text) == .allowAll, "\(text.debugDescription)")
        }
    }

    @Test("an HTML page served as robots.txt allows everything, unless it has rule lines")
    func htmlInItsPlaceMeansNothing() {
        let page = """
            <!DOCTYPE html>
            <html><head><title>Not found: disallow: /</title>
            <style>a: hover { color: red }</style></head>
            <body><p>User-agent: * is what we looked for.</p>
            <a href="/sitemap: x">Disallow: /</a></body></html>
            """
        #expect(rules(page) == .allowAll)
        let quoted = "<pre>\nUser-agent: *\nDisallow: /no\n</pre>"
        #expect(!rules(quoted).allows("/no"), "lines that are rules are rules, whatever stands around them")
    }

    @Test("binary data in robots.txt comments does not affect the rules")
    func binaryBetweenTheLinesChangesNothing() {
        var random = SeededRandom(seed: 9)
        for _ in 0..<200 {
            func noise() -> [UInt8] {
                (0..<40).map { _ in UInt8.random(in: 0...255, using: &random) }.filter {
                    $0 != 0x0A && $0 != 0x0D
                }
            }
            let comment = Array("\n# ".utf8) + noise() + [0x0A]
            let lines = Array("User-agent: *".utf8) + comment + Array("Disallow: /no".utf8) + comment
            #expect(!rules(lines).allows("/no") && rules(lines).allows("/yes"))
        }
    }

    @Test("a 100 MB robots.txt is read only up to the size limit")
    func ofAHundredMegabytesTheFirstPartCounts() {
        let line = Array("Disallow: /early\n".utf8)
        var bytes = Array("User-agent: *\n".utf8)
        bytes.reserveCapacity(100 << 20)
        while bytes.count < RobotsParser.bytesMax { bytes += line }
        let rulesRead = rules(bytes).rules.count
        bytes += Array("\nDisallow: /late\n".utf8)
        bytes += [UInt8](repeating: UInt8(ascii: "x"), count: (100 << 20) - bytes.count)
        let parsed = rules(bytes)
        #expect(!parsed.allows("/early") && parsed.allows("/late"))
        #expect(parsed.rules.count == rulesRead && rulesRead <= RobotsParser.bytesMax / line.count)
    }

    // MARK: Sitemap lines

    @Test("Sitemap lines in robots.txt are limited in number and length")
    func sitemapsAreBounded() {
        let many = (0..<2_000).map { "Sitemap: /\($0).xml" }.joined(separator: "\n")
        #expect(rules(many).sitemaps.count == RobotsParser.sitemapsMax)
        let long = "/" + String(repeating: "x", count: RobotsParser.sitemapBytesMax)
        #expect(rules("Sitemap: \(long)\nSitemap: /s.xml").sitemaps == ["/s.xml"])
        #expect(rules("Sitemap: \(long.dropLast())").sitemaps.count == 1)
    }

    @Test("sitemap URLs in robots.txt are resolved and deduplicated")
    func sitemapsAreResolvedOnce() throws {
        let parsed = rules(
            """
            Sitemap: /a.xml
            Sitemap: http://h.test/a.xml
            Sitemap: HTTP://H.test:80/a.xml#x
            Sitemap: b.xml
            Sitemap: //cdn.test/c.xml
            Sitemap: https://u:p@cdn.test/c.xml
            Sitemap: ftp://h.test/d.xml
            Sitemap: http://
            Sitemap: mailto:a@b.test
            """)
        let urls = parsed.sitemapURLs(of: try WebURL("http://h.test/robots.txt"))
        #expect(
            urls.map(\.href) == [
                "http://h.test/a.xml", "http://h.test/b.xml", "http://cdn.test/c.xml",
                "https://cdn.test/c.xml",
            ])
    }

    // MARK: Random input

    /// Each truncated file parses, and never has more rules than the whole file.
    @Test("a robots.txt truncated at any byte parses without gaining rules")
    func everyTruncationIsRead() {
        let text = Array(
            "User-agent: mybot\r\nDisallow: /a%2Fb*c$\r\nAllow: /ツ\r\nCrawl-delay: 1.5\r\nSitemap: /s\r\n"
                .utf8)
        for length in 0...text.count {
            let parsed = rules(Array(text.prefix(length)))
            #expect(parsed.rules.count <= 2 && parsed.allows("/robots.txt"))
        }
    }

    @Test(
        "random bytes as robots.txt give deterministic rules of bounded size",
        arguments: TestSize.first(2, of: 1...8 as ClosedRange<UInt64>))
    func randomBytesGiveBoundedRules(
        round: UInt64
    ) {
        let seed = round == 1 ? 1 : UInt64.random(in: .min ... .max)
        var random = SeededRandom(seed: seed)
        for _ in 0..<400 {
            let count = Int.random(in: 0...400, using: &random)
            // A small alphabet makes line ends, colons and stars occur together often.
            let letters = Array("\n\r:*$%/ 2AuU#\u{0}\u{FF}é".utf8)
            var bytes = Array("user-agent:*\n".utf8)
            for _ in 0..<count {
                let isLetter = Bool.random(using: &random)
                bytes.append(
                    isLetter
                        ? letters.randomElement(using: &random) ?? 0 : .random(in: 0...255, using: &random))
                if Int.random(in: 0..<12, using: &random) == 0 { bytes += Array("\ndisallow:/".utf8) }
            }
            let parsed = rules(bytes)
            #expect(parsed.patterns.count <= 3 * bytes.count, "seed \(seed)")
            #expect(parsed.allows("/robots.txt"), "seed \(seed)")
            _ = parsed.allows(bytes.span)
            // Parsing is deterministic.
            #expect(rules(bytes) == parsed, "seed \(seed)")
        }
    }
}
