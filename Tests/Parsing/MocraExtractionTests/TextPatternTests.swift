// Regular expressions on ordinary and hostile text.
import MocraExtraction
import MocraFastPath
import TestSupport
import Testing

@Suite struct TextPatternTests {
    private func document(_ html: String) throws -> HTMLDocument {
        HTMLDocument(html, url: try WebURL("http://a.test/"))
    }

    @Test("a regular expression's groups can be read by number and by name")
    func groupsByNumberAndName() throws {
        let page = try document("<p>7: Zoë, 12: Jürgen</p><script>var price = 19.90;</script>")
        let matches = page.regex(#"(?<id>\d+): (?<name>\w+)(, )?"#)
        #expect(matches.map { $0["name"] } == ["Zoë", "Jürgen"] && matches.map { $0[1] } == ["7", "12"])
        #expect(matches.map { $0[3] } == [", ", nil] && matches.map(\.text) == ["7: Zoë, ", "12: Jürgen"])
        #expect(matches.map { $0["none"] ?? $0[4] ?? $0[-1] } == [nil, nil])
        #expect(try page.regex(#"price = ([0-9.]+)"#).first() == "19.90")
        #expect(try page.regex(#"price = [0-9.]+"#).first() == "price = 19.90")
        #expect(try TextPattern("(?<a>x)(?<b>y)").groupNames == ["a", "b"])
    }

    @Test("a regular expression on a selection searches only the selected text")
    func onlyInWhatASelectorFound() throws {
        let page = try document("<p>a1</p><p>b2 c3</p><i>d4")
        #expect(page.css("p").regex(#"\d"#).texts == ["1", "2", "3"])
        #expect(page.css("p")[1].regex(#"([a-z])\d"#).texts == ["b", "c"])
        #expect(try JSONDocument(#"["x1", 23]"#).json("$[*]").regex(#"\d+"#).texts == ["1", "23"])
    }

    /// As in Perl and Python, an empty match may directly follow a non-empty one, but not another empty one.
    @Test(
        "a regular expression returns all its matches, including empty ones",
        arguments: [
            ("a*", "baac", ["", "aa", "", ""]), ("", "aé", ["", "", ""]), ("(?m)^", "a\nb", ["", ""]),
            ("$", "", [""]), ("b", "aaa", []),
            ("é", "aéaé", ["é", "é"]), ("(?<=a)b|a", "ab", ["a", "b"]),
            ("(?i)STRASSE", "Strasse", ["Strasse"]),
        ])
    func allMatches(_ pattern: String, _ text: String, _ expected: [String]) throws {
        #expect(try document(text).regex(pattern).map(\.text) == expected)
    }

    /// Covers matches that start early and end much later, and matches that start late.
    @Test("regular expressions match throughout a very long text")
    func longTexts() throws {
        let filler = String(repeating: "é ", count: 100_000)
        let page = try document("<p>" + filler + "</p>x1" + filler + "x2")
        #expect(page.regex(#"x\d"#).texts == ["x1", "x2"])
        #expect(try page.regex("(?s)<p>(.*)</p>").first() == filler)
        #expect(try page.regex("(?s)<p>(.*?)</p>").first() == filler)
        #expect(try page.regex("(?s)<p>((?:[^<]|<b>)*)</p>").first() == filler)
        #expect(page.regex("é").count(where: { _ in true }) == 200_000)
    }

    @Test(
        "an invalid regular expression is refused with an offset and a reason",
        arguments: [
            ("(", 1, "missing closing parenthesis"), ("é[", 2, "missing terminating ]"),
            ("ab{2,1}", 6, "out of order"),
            ("\\C", 2, "\\C"),
        ])
    func refuses(_ pattern: String, _ offset: Int, _ reason: String) throws {
        let refusal = refusal { _ = try TextPattern(pattern) }
        #expect(
            refusal?.offset == offset && refusal?.reason.contains(reason) == true,
            "\(String(describing: refusal))")
        let page = try document("x")
        #expect(page.regex(pattern).texts.isEmpty && page.fault != nil)
    }

    /// Backtracking is quadratic, cubic or exponential in the text's length.
    @Test(
        "a regular expression with catastrophic backtracking still terminates",
        .timeLimit(.minutes(1)),
        arguments: ["(a+)+b", "(a|aa)+$", "a*a*a*a*a*b", "(a*)(a*)(a*)[^a!]", "(?:a?){30}a{30}b"])
    func aTextCannotMakeASearchTakeForever(_ pattern: String) throws {
        let page = try document(String(repeating: "a", count: 1_000_000) + "!")
        #expect(page.regex(pattern).texts.isEmpty)
        #expect(page.fault == .tooCostly(selector: pattern))
    }
}
