// Tests parsing X-Robots-Tag and robots meta elements, and their effect on a crawl.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraExtraction
@testable import MocraModel

/// Builds the expected directives. `seconds` is the `unavailable_after` date as Unix time.
private func directives(_ noindex: Bool, _ nofollow: Bool, _ seconds: Int64? = nil) -> RobotsDirectives {
    var directives = RobotsDirectives()
    directives.noindex = noindex
    directives.nofollow = nofollow
    directives.unavailableAfter = seconds.map { WallClockInstant(milliseconds: $0 * 1_000) }
    return directives
}

@Suite("Robots directives of pages")
struct RobotsDirectivesTests {
    private let policy = PageRobotsPolicy(obeysDirectives: true, productToken: "Mocra")

    /// Each row has the header values, and the expected noindex, nofollow and unavailable_after.
    @Test(
        "X-Robots-Tag headers yield noindex, nofollow and unavailable_after",
        arguments: [
            ([], false, false, nil), ([""], false, false, nil), (["all"], false, false, nil),
            (["index, follow"], false, false, nil), (["noindex"], true, false, nil),
            (["NoFollow"], false, true, nil), (["none"], true, true, nil),
            (["noindex, nofollow"], true, true, nil), (["noindex,nofollow,noarchive"], true, true, nil),
            (["noindex;nofollow"], true, true, nil), (["noindex nofollow"], true, true, nil),
            (["noindex", "nofollow"], true, true, nil), (["all", "noindex"], true, false, nil),
            (["noindex", "all", "index, follow"], true, false, nil),
            (["mocra: noindex"], true, false, nil), (["MOCRA : noindex"], true, false, nil),
            (["mocra/1.0: noindex"], true, false, nil), (["*: noindex"], true, false, nil),
            (["otherbot: noindex"], false, false, nil), (["mocrabot: noindex"], false, false, nil),
            (["otherbot: noindex, nofollow"], false, false, nil),
            (["otherbot: noindex, mocra: nofollow"], false, true, nil),
            (["nofollow, otherbot: noindex"], false, true, nil),
            (["otherbot: none", "noindex"], true, false, nil),
            (["mocra: nofollow, noindex"], true, true, nil),
            (["max-snippet:20, noindex"], true, false, nil),
            (["otherbot: max-snippet:20, noindex"], false, false, nil),
            (["noindexx", "no-index", "nofollow:"], false, false, nil),
            (["unavailable_after: 25 Jun 2010 15:00:00 PST"], false, false, 1_277_506_800),
            (["unavailable_after: 2010-06-25T15:00:00-08:00, noindex"], true, false, 1_277_506_800),
            (["unavailable_after: Sunday, 06-Nov-94 08:49:37 GMT, nofollow"], false, true, 784_111_777),
            (["otherbot: unavailable_after: Sun, 06 Nov 1994 08:49:37 GMT, none"], false, false, nil),
            (["mocra: unavailable_after: 2010-06-25"], false, false, 1_277_424_000),
            (
                ["unavailable_after: 2010-06-25", "unavailable_after: 2009-01-01"], false, false,
                1_230_768_000
            ),
            (["unavailable_after: 2009-01-01, unavailable_after: 2010-06-25"], false, false, 1_230_768_000),
            (["unavailable_after: some day, noindex"], true, false, nil), ([",,, ,"], false, false, nil),
            ([":", "::"], false, false, nil), ([": noindex"], true, false, nil),
        ] as [([String], Bool, Bool, Int64?)])
    func fields(_ values: [String], _ noindex: Bool, _ nofollow: Bool, _ seconds: Int64?) {
        #expect(policy.directives(headers: values, metas: []) == directives(noindex, nofollow, seconds))
        #expect(PageRobotsPolicy.ignoring.directives(headers: values, metas: []) == RobotsDirectives())
    }

    private func page(_ html: String) throws -> PageFacts {
        let url = try WebURL("http://a.test/")
        return unsafe HTMLExtractor.facts(of: Array(html.utf8).span.bytes, documentURL: url, charset: nil)
    }

    @Test(
        "robots meta elements yield noindex, nofollow and unavailable_after",
        arguments: [
            ("<meta name=robots content=noindex>", true, false),
            ("<META NAME=\"ROBOTS\" CONTENT=\"NOINDEX, NOFOLLOW\">", true, true),
            ("<meta name=robots content=none>", true, true), ("<meta name=robots content=all>", false, false),
            ("<meta name=mocra content=nofollow>", false, true),
            ("<meta name=googlebot content=noindex>", false, false),
            ("<meta name=robots content=noindex><meta name=mocra content='index,nofollow'>", true, true),
            ("<meta name=robots>", false, false), ("<meta content=noindex>", false, false),
            ("<meta name='' content=noindex>", false, false),
            ("<meta name=description content='none of this is noindex'>", false, false),
            ("<meta property=robots content=noindex>", false, false),
            ("<body><p>x<meta name=robots content=noindex></body>", true, false),
            ("<textarea><meta name=robots content=noindex></textarea>", false, false),
            ("<!-- <meta name=robots content=noindex> -->", false, false),
            ("<meta name=robots content='unavailable_after: 2010-06-25'>", false, false),
        ])
    func metaElements(_ html: String, _ noindex: Bool, _ nofollow: Bool) throws {
        var found = policy.directives(headers: [], metas: try page(html).robots)
        let later = WallClockInstant(milliseconds: 1_277_424_000_000)
        #expect(found.forbidsIndexing(at: later) == (noindex || html.contains("unavailable_after")))
        #expect(!found.forbidsIndexing(at: WallClockInstant(milliseconds: 0)) == !noindex)
        found.unavailableAfter = nil
        #expect(found == directives(noindex, nofollow))
    }

    @Test("robots meta elements are limited in number and length")
    func metaElementsAreBounded() throws {
        let many = try page(String(repeating: "<meta name=robots content=noindex>", count: 5_000))
        #expect(many.robots.count == 32)
        let long = String(repeating: "x", count: 4_000)
        #expect(try page("<meta name=robots content='noindex \(long)'>").robots.isEmpty)
        #expect(policy.directives(headers: [long + long + ", noindex"], metas: []) == RobotsDirectives())
    }

    @Test("robots directives from headers and meta elements are combined")
    func fieldsAndElementsAddUp() {
        let metas = [PageRobotsMeta(name: "robots", content: "nofollow")]
        #expect(policy.directives(headers: ["noindex"], metas: metas) == directives(true, true))
    }

    @Test("a rel=nofollow link is followed unless the policy forbids it")
    func aSingleLinksNofollowIsFollowedUnlessThePolicySaysElse() {
        #expect(policy.follows(isNofollow: true, RobotsDirectives()))
        #expect(!policy.follows(isNofollow: true, directives(false, true)))
        var strict = policy
        strict.followsNofollowLinks = false
        #expect(!strict.follows(isNofollow: true, RobotsDirectives()))
        strict.obeysDirectives = false
        #expect(strict.follows(isNofollow: true, RobotsDirectives()))
    }

    @Test(
        "a second X-Robots-Tag of 'all' never lifts the restrictions in a first one of random text",
        arguments: 1...4)
    func randomTextGivesSomething(round: UInt64) {
        let seed = round == 1 ? 1 : UInt64.random(in: .min ... .max)
        var random = SeededRandom(seed: seed)
        let pieces = [
            "noindex", "nofollow", "none", ",", ":", ";", " ", "mocra", "unavailable_after", "2010", "-06",
            "é",
            "Sun", "06 Nov 1994", "\u{0}", "max-snippet",
        ]
        for _ in 0..<2_000 {
            let text = (0..<Int.random(in: 0...12, using: &random)).map { _ in
                pieces.randomElement(using: &random) ?? ""
            }.joined()
            let found = policy.directives(headers: [text], metas: [])
            if found.noindex { #expect(text.contains("no"), "seed \(seed): \(text)") }
            // A second header cannot allow what the first forbids.
            let both = policy.directives(headers: [text, "all"], metas: [])
            #expect(both == found, "seed \(seed): \(text)")
        }
    }

    // MARK: In a crawl

    @Test func `a crawl obeys noindex and nofollow unless robots rules are ignored`() async throws {
        let site = FakeSite()
        let tagged = [
            HeaderField("Content-Type", "text/html"), HeaderField("X-Robots-Tag", "mocra: nofollow"),
        ]
        let page = FakeAnswer.page(["/1", "/2"])
        site.set("http://a.test/", .page(["/tagged", "/hidden", "/rel"]))
        site.set("http://a.test/tagged", FakeAnswer(headers: tagged, body: page.body))
        let hidden = "<meta name=robots content=noindex><a href=/3>x</a>"
        site.set("http://a.test/hidden", FakeAnswer(body: Array(hidden.utf8)))
        site.set("http://a.test/rel", FakeAnswer(body: Array("<a rel=nofollow href=/4>x</a>".utf8)))
        for number in 1...4 { site.set("http://a.test/\(number)", .page()) }
        let obeying = try await crawl(site, from: ["http://a.test/"])
        #expect(
            obeying.urls == ["", "3", "4", "rel", "tagged"].map { "http://a.test/\($0)" })
        #expect(obeying.summary.skips == [.nofollow: 2, .noindex: 1])
        #expect(obeying.summary.ledger.done == 6 && obeying.summary.ledger.isBalanced)
        let ignoring = try await crawl(site, from: ["http://a.test/"]) { $0.politeness.robots = .ignore }
        #expect(ignoring.items.count == 8 && ignoring.summary.skips.isEmpty)
    }
}

@Suite("Dates of pages and feeds")
struct CalendarDateTests {
    @Test(
        "a date is parsed only if it is in a supported format",
        arguments: [
            ("1997", 852_076_800_000), ("1997-07", 867_715_200_000), ("1997-07-16", 869_011_200_000),
            ("1997-07-16T19:20Z", 869_080_800_000), ("1997-07-16T19:20+01:00", 869_077_200_000),
            ("1997-07-16T19:20:30+01:00", 869_077_230_000), ("1997-07-16T19:20:30.45+01:00", 869_077_230_450),
            ("1997-07-16T19:20:30.123456789Z", 869_080_830_123), ("1997-07-16 19:20:30", 869_080_830_000),
            ("1997-07-16T19:20:30-0130", 869_086_230_000), ("1997-07-16t19:20:30z", 869_080_830_000),
            ("1997-07-16T19:20:30+01", 869_077_230_000), (" \n1997-07-16\t", 869_011_200_000),
            ("2000-02-29", 951_782_400_000), ("1900-02-29", nil), ("2001-02-29", nil), ("1997-13", nil),
            ("1997-00", nil), ("1997-07-32", nil), ("1997-7-1", nil), ("97-07-16", nil), ("", nil),
            ("1997-07-16T24:00Z", nil), ("1997-07-16T19:60Z", nil), ("1997-07-16T19", nil),
            ("1997-07-16T19:20:30.Z", nil), ("1997-07-16T19:20:30+1", nil), ("1997-07-16T", nil),
            ("1997-07-16x", nil), ("1997-", nil), ("19970716", nil), ("yesterday", nil),
            ("Sat, 07 Sep 2002 00:00:01 GMT", 1_031_356_801_000),
            ("Sat, 7 Sep 02 00:00 EST", 1_031_374_800_000), ("7 Sep 2002", 1_031_356_800_000),
            ("07 September 2002 00:00:01 +0200", 1_031_349_601_000),
            ("Sunday, 06-Nov-94 08:49:37 GMT", 784_111_777_000),
            ("Sat, 07 Sep 2002 00:00:01 XYZ", 1_031_356_801_000), ("Sat, 07 Foo 2002", nil),
            ("Sat, 07 Sep 2002 25:00:01 GMT", nil), ("07 Sep -2002", nil), ("99 Sep 2002", nil),
            ("0000-01-01", -62_167_219_200_000), ("9999-12-31T23:59:60Z", 253_402_300_800_000),
            ("07 Sep 99999999999999999999", nil), ("07 Sep 2002 1:2:3:4 GMT", nil),
            ("07 Sep 2002 00:00:01 +9999999999", nil), ("07 Sep 2002 -1:00 GMT", nil),
        ] as [(String, Int64?)])
    func dates(_ text: String, _ milliseconds: Int64?) {
        #expect(CalendarDate.parse(text)?.milliseconds == milliseconds)
    }

    @Test("truncated dates and random text do not crash the date parser")
    func everyTruncationAndRandomTextIsReadWithoutFault() {
        for text in ["1997-07-16T19:20:30.45+01:00", "Sunday, 06-Nov-94 08:49:37 +0100"] {
            for length in 0...text.utf8.count { _ = CalendarDate.parse(text.prefix(length)) }
        }
        var random = SeededRandom(seed: 3)
        let letters = Array("0123456789-:+.,TZ SepGMT\u{0}é")
        for _ in 0..<20_000 {
            let count = Int.random(in: 0...30, using: &random)
            let text = String((0..<count).map { _ in letters.randomElement(using: &random) ?? "0" })
            if let date = CalendarDate.parse(text) {
                #expect(date.description.utf8.count >= 24, "\(text)")
            }
        }
    }
}
