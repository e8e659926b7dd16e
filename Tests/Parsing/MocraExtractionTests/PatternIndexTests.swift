import MocraFastPath
import TestSupport
import Testing

@testable import MocraExtraction

@Suite struct PatternIndexTests {
    private struct Generator {
        var random: RandomSource

        /// Few and overlapping, so that patterns often match.
        static let words = [
            "docs", "Docs", "/", "/wiki/", "page", "s", "k", ".html", "-", "?id=", "&", "12", "é", "É", "чай",
            "%20",
            " ", "%C3%A9", "%2F", "%c3%89", "\u{17F}", "\u{212A}", "]", "}", "_",
        ]
        static let atoms = [
            ".", #"\d"#, #"\w"#, #"\W"#, #"\S"#, #"\b"#, #"\B"#, "^", "$", #"\z"#, "[a-z]", "[^/]", "[?&]",
            "[sk]", "[]s]",
            "[^]s]", #"[\]/]"#, "[é/]", "[[:alpha:]]", #"[\Q]\E]"#, #"\x{e9}"#, #"\x2f"#, #"\p{L}"#,
            #"\Qdocs\E"#,
            #"\Q"#, #"\E"#, #"\K"#, #"\1"#, #"\057"#, "(?i)", "(?-i)", "(?x)", "(?s)", "(?#docs)",
            "(*ACCEPT)", "|", "{",
            "{docs}", "#",
        ]
        static let groups = [
            "(", "(?:", "(?i:", "(?=", "(?!", "(?<=", "(?<!", "(?>", "(?<name>", "(?|", "(?x:",
        ]
        static let quantifiers = [
            "?", "*", "+", "??", "*+", "+?", "{0}", "{2}", "{0,2}", "{1,}", "{,2}", "{00,1}",
        ]

        mutating func below(_ count: Int) -> Int { Int(random.next() % UInt64(count)) }
        mutating func one(of all: [String]) -> String { all[below(all.count)] }
        mutating func text(words count: Int) -> String {
            (0..<count).map { _ in one(of: Self.words) }.joined()
        }

        mutating func pattern(nesting: Int = 0) -> String {
            (0...below(4)).map { _ in
                let atom =
                    switch below(nesting < 2 ? 10 : 8) {
                    case 0..<6: one(of: Self.words).replacing(".", with: #"\."#).replacing("?", with: #"\?"#)
                    case 6..<8: one(of: Self.atoms)
                    case 8: one(of: Self.groups) + pattern(nesting: nesting + 1) + ")"
                    default:
                        one(of: Self.groups) + pattern(nesting: nesting + 1) + "|"
                            + pattern(nesting: nesting + 1)
                            + ")"
                    }
                return atom + (below(5) == 0 ? one(of: Self.quantifiers) : "")
            }.joined()
        }
    }

    private static func matchesAlone(_ pattern: TextPattern, _ text: [UInt8]) -> Bool {
        !TextMatches(pattern, in: [text], faults: ExtractionFaults()).isEmpty
    }

    @Test(arguments: 1...UInt64(TestSize.pick(3, full: 60)))
    func `the index finds the pattern that a search for each one finds`(seed: UInt64) {
        var generator = Generator(random: RandomSource(seed: seed))
        let texts = (0..<150).map { _ in Array(generator.text(words: 2 + generator.below(10)).utf8) }
        let patterns = (0..<400).compactMap { _ in try? TextPattern(generator.pattern()) }
        var indexedMatches = 0
        var selective: [(pattern: TextPattern, matches: [Bool])] = []
        for pattern in patterns {
            let index = PatternIndex([pattern])
            let expected = texts.map { Self.matchesAlone(pattern, $0) }
            let found = texts.map { index.firstMatch(in: $0.span, faults: nil) != nil }
            #expect(found == expected, "\(pattern)")
            let count = expected.count { $0 }
            if index.unindexed.isEmpty { indexedMatches += count }
            if count < 10 { selective.append((pattern, expected)) }
        }
        #expect(indexedMatches > 300)
        let all = PatternIndex(selective.map(\.pattern))
        for (number, text) in texts.enumerated() {
            let found = all.firstMatch(in: text.span, faults: nil)
            #expect(found == selective.firstIndex { $0.matches[number] })
        }
    }

    @Test func `a list of patterns matches a URL if one of them does, in either spelling`() throws {
        var generator = Generator(random: RandomSource(seed: 9))
        let urls = try (0..<100).map { _ in try WebURL("http://a.test/" + generator.text(words: 6)) }
        var matchCount = 0
        for _ in 0..<20 {
            let patterns = (0..<6).compactMap { _ in try? TextPattern(generator.text(words: 2)) }
            let (all, each) = (URLPatterns(patterns), patterns.map { URLPatterns([$0]) })
            for url in urls {
                let bytes = Array(url.href.utf8)
                let found = all.firstMatch(in: bytes.span)
                #expect(found == each.firstIndex { $0.match(url) }, "\(patterns) in \(url)")
                if found != nil { matchCount += 1 }
            }
        }
        #expect(matchCount > 20)
    }

    @Test(arguments: [
        ("/section-7/old/", true), (#"\.(zip|exe)$"#, true), ("[?&]sid=", true), (#"(?i)/LOGIN\b"#, true),
        (#"^https?://(www\.)?shop\.test/"#, true), (#"/tag/\d+|/author/.*"#, true),
        ("(?<!a)/print/(?!b)", true),
        (#"\.(js|css)$"#, false), ("/print/|.", false), ("(/print/)?x", false), ("(?=/print/)", false),
        ("(?x) /print/", false), (#"\Q/print/"#, false), ("/print/{,2}", false), ("a(*ACCEPT)/print/", false),
    ])
    func `common patterns are indexed, and unknown syntax is not`(pattern: String, isIndexed: Bool) throws {
        #expect(PatternIndex([try TextPattern(pattern)]).unindexed.isEmpty == isIndexed)
    }

    @Test func `a search that takes too long is a fault, and no match`() throws {
        let faults = ExtractionFaults()
        let url = try WebURL("http://a.test/docs/" + String(repeating: "a", count: 60) + "!")
        #expect(!URLPatterns([try TextPattern("/docs/(a|aa)+$")]).match(url, faults: faults))
        #expect(faults.fault == .tooCostly(selector: "/docs/(a|aa)+$"))
    }
}
