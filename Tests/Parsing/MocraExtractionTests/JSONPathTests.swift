// JSONPath results, syntax errors and cost limits.
import Foundation
import MocraExtraction
import TestSupport
import Testing

/// The offset and reason of a syntax error; nil for a valid expression.
func refusal(_ make: () throws -> Void) -> (offset: Int, reason: String)? {
    do {
        try make()
    } catch ExtractionError.selector(_, let offset, let reason) {
        return (offset, reason)
    } catch {
        return (-1, "\(error)")
    }
    return nil
}

@Suite struct JSONPathTests {
    private static let shop = """
        {"books": [
            {"id": 1, "title": "Moby Dick", "price": 8.99, "tags": ["sea", "whale"], "isbn": "0-553-21311-3"},
            {"id": 2, "title": "Sayings", "price": 8.95},
            {"id": 9007199254740993, "title": "Ring", "price": 22.99, "tags": []}],
         "bicycle": {"colour": "red", "price": 399}, "a b": null, "é": true}
        """

    @Test(
        "each JSONPath query returns the expected values",
        arguments: [
            ("$.books[0].title", ["Moby Dick"]), ("$['books'][1]['title']", ["Sayings"]),
            ("$.books[-1].id", ["9007199254740993"]),
            ("$.books[*].price", ["8.99", "8.95", "22.99"]), ("$..price", ["8.99", "8.95", "22.99", "399"]),
            ("$.books[::2].id", ["1", "9007199254740993"]), ("$.books[:1].id", ["1"]),
            ("$.books[::-1].id", ["9007199254740993", "2", "1"]),
            ("$.books[-2:].id", ["2", "9007199254740993"]), ("$.books[5:1:-2].id", ["9007199254740993"]),
            ("$.books[::0]", []),
            ("$['a b', 'é', 'none']", ["null", "true"]), ("$.é", ["true"]), ("$.books[0, 0].id", ["1", "1"]),
            ("$.books[?@.price < 10].id", ["1", "2"]), ("$.books[?@.tags].id", ["1", "9007199254740993"]),
            ("$.books[?!@.tags].id", ["2"]), ("$.books[?@.tags[0]].id", ["1"]),
            ("$.books[?@.id == 9007199254740993].title", ["Ring"]),
            ("$.books[?@.id == 9007199254740992]", []),
            ("$.books[?@.price == 8.950e0].id", ["2"]),
            ("$.books[?@.price >= 8.99 && @.price != 22.99].id", ["1"]),
            ("$.books[?(@.id == 1 || @.id == 2) && @.price < 8.96].id", ["2"]),
            ("$.books[?@.tags == $.books[2].tags].id", ["9007199254740993"]),
            ("$.books[?length(@.title) == 4].id", ["9007199254740993"]),
            ("$.books[?count(@.*) > 4].id", ["1"]),
            ("$.books[?match(@.title, 'S.*s')].id", ["2"]), ("$.books[?match(@.title, 'S')].id", []),
            ("$.books[?search(@.title, '[D-R]i')].id", ["1", "9007199254740993"]),
            ("$.books[?value(@..tags[1]) == 'whale'].id", ["1"]),
            ("$..[?@ == 'red']", ["red"]), ("$..*[?@.none == $.none].id", ["1", "2", "9007199254740993"]),
            ("$.books.title", []), ("$[0]", []),
            ("$.books[?@.title < 'N'].id", ["1"]), ("$ .books [ 0 ]\n.id", ["1"]),
            ("$['\\u0061 b']", ["null"]),
        ])
    func finds(_ path: String, _ expected: [String]) throws {
        let document = try JSONDocument(Self.shop)
        #expect(document.json(path).texts == expected)
        #expect(document.fault == nil)
    }

    @Test(
        "an invalid JSONPath query is refused with an offset and a reason",
        arguments: [
            ("", 0, "begin with $"), ("books", 0, "begin with $"), ("$.", 2, "a name, * or ["),
            ("$.books ", 7, "unexpected"),
            ("$[", 2, "a selector"), ("$['a]", 2, "unterminated"), ("$[01]", 2, "leading zero"),
            ("$[-0]", 2, "leading zero"),
            ("$[9007199254740992]", 2, "too large"), ("$[1", 3, "or ]"),
            ("$[?@.a==]", 8, "begin with @"),
            ("$[?1]", 3, "not a condition"), ("$[?@.*==1]", 3, "single value"),
            ("$[?match(@.a,'b')==true]", 3, "conditions"),
            ("$[?lenght(@)==1]", 3, "unknown function"), ("$[?count(1)==1]", 9, "expected a query"),
            ("$[?@.a=='\\x']", 9, "unknown escape"),
            ("$[?@.a==1.]", 10, "a digit"), ("$.é[?", 5, "begin with @"),
            ("$[?length(@.a)]", 3, "not a condition"),
            ("$[?(@.a]", 7, "expected )"), ("$.1a", 2, "a name"), ("$[?@.a = 1]", 7, "or ]"),
        ])
    func refuses(_ path: String, _ offset: Int, _ reason: String) {
        let refusal = refusal { _ = try JSONPath(path) }
        #expect(
            refusal?.offset == offset && refusal?.reason.contains(reason) == true,
            "\(String(describing: refusal))")
    }

    @Test("selected JSON values keep their source text, including huge numbers")
    func valuesAreAsTheyWereWritten() throws {
        let document = try JSONDocument(
            #"{"id": 123456789012345678901234567890, "n": -5, "s": "a\n\u00e9", "o": {"x": [1, 2.50]}}"#)
        let root = document.root
        #expect(root["id"]?.text == "123456789012345678901234567890" && root["id"]?.int == nil)
        #expect(
            root["n"]?.int == -5 && root["n"]?.double == -5 && root["s"]?.text == "a\né"
                && root["s"]?.int == nil)
        #expect(
            root["o"]?.text == #"{"x":[1,2.50]}"# && root.count == 4 && root.names == ["id", "n", "s", "o"])
        #expect(root["o"]?["x"]?.elements.map(\.text) == ["1", "2.50"])
        #expect(root["o"]?.json("$.x[1]")[0].location == "$['o']['x'][1]")
        var writer = JSONWriter()
        writer.value(root)
        #expect(String(decoding: writer.bytes, as: UTF8.self) == root.text)
        let odd = try JSONDocument(#"{"'\\\u0001\n": 1}"#)
        #expect(odd.json("$.*")[0].location == #"$['\'\\\u0001\n']"#)
        #expect(odd.json(odd.json("$.*")[0].location).texts == ["1"])
    }

    private struct Book: Decodable, Equatable {
        var id: Int
        var tags: [String]?
    }

    @Test("JSONPath matches decode to Decodable types, and an error gives the path")
    func valuesBecomeTypes() throws {
        let document = try JSONDocument(Self.shop)
        let books = try document.json("$.books[*]").decode(Book.self)
        #expect(books.map(\.id) == [1, 2, 9_007_199_254_740_993] && books[0].tags == ["sea", "whale"])
        #expect(try document.json("$.books[0].title")[0].decode(String.self) == "Moby Dick")
        do throws(ExtractionError) {
            _ = try document.json("$.books[*].tags").decode([Int].self)
            Issue.record("texts are no numbers")
        } catch {
            #expect("\(error)".contains("$['books'][0]['tags'][0]"), "\(error)")
        }
    }

    @Test("a missing match, an invalid JSONPath and malformed JSON each give an error")
    func whatIsMissingOrWrongIsAnError() throws {
        let document = try JSONDocument("[1]")
        #expect(throws: ExtractionError.missing(selector: "$.a")) { try document.json("$.a").first() }
        #expect(document.fault == nil)
        #expect(document.json("$[").isEmpty && document.fault != nil)
        #expect(throws: ExtractionError.malformed(line: 2, column: 4, reason: "expected a value")) {
            try JSONDocument("[\n 1,]")
        }
    }

    /// Each `..` multiplies the number of matches by the nesting depth.
    @Test("a JSONPath query on a pathological document fails as too costly", .timeLimit(.minutes(5)))
    func aDocumentCannotMakeAQueryTakeForever() throws {
        let deep = String(repeating: "[", count: 1_000) + "1" + String(repeating: "]", count: 1_000)
        let document = try JSONDocument(deep)
        #expect(document.json("$..*..*..*..*").isEmpty)
        #expect(document.fault == .tooCostly(selector: "$..*..*..*..*"))
        let wide = try JSONDocument("[" + String(repeating: "{\"a\":[1,2,3]},", count: 100_000) + "0]")
        #expect(wide.json("$[?@.a[0] == 1]").count == 100_000)
        #expect(wide.json("$[?count($..*) > 5]").count == 100_001 && wide.fault == nil)
        let patterns = (0..<50_000).map { "{\"p\":\"(a|b)*\($0)\",\"t\":\"ab\"}" }.joined(separator: ",")
        let hostile = try JSONDocument("[\(patterns)]")
        #expect(hostile.json("$[?match(@.t, @.p)]").isEmpty && hostile.fault != nil)
    }

    /// Each row has a pattern, a text, and whether the pattern matches the whole text.
    @Test(
        "JSONPath's match() follows the regular expressions of RFC 9485",
        arguments: [
            ("a.c", "abc", true), ("a.c", "a\nc", false), ("[a-c]+", "abcabc", true), ("[^a]", "b", true),
            ("a{2,3}", "aaaa", false),
            ("(a|b)c?", "b", true), ("\\p{Lu}", "Ä", true), ("\\P{Lu}", "Ä", false), ("[-a]", "-", true),
            ("[a-]", "-", true),
            ("[a\\-c]", "-", true), ("\\.", ".", true), ("[.]", "a", false), ("", "", true), ("a|", "", true),
            ("😀?é", "é", true),
            ("\\d", "1", false), ("a*?", "aa", false), ("(?:a)", "a", false), ("a{,2}", "a", false),
            ("[a", "a", false), ("\\p{Xx}", "a", false),
            ("(a", "a", false), ("a)", "a", false), ("[]a]", "a", false), ("[[:alpha:]]", "a", false),
            ("a\\", "a", false), ("(?i)A", "a", false),
        ])
    func interoperablePatterns(_ pattern: String, _ text: String, _ matches: Bool) throws {
        var writer = JSONWriter()
        writer.value([text, pattern])
        let document = try JSONDocument(String(decoding: writer.bytes, as: UTF8.self))
        #expect(document.json("$[?match($[0], $[1])]").count == (matches ? 2 : 0))
    }
}

/// The public JSONPath test suite, which runs only if its file is on this machine.
@Suite struct JSONPathSuiteTests {
    private static let file = TestData.directory("jsonpath").map { $0 + "/cts.json" }

    @Test(
        "JSONPath passes the public compliance suite",
        .enabled(if: file != nil, "there is no third-party data called jsonpath"))
    func suite() throws {
        let data = try Data(contentsOf: URL(fileURLWithPath: #require(Self.file)))
        let suite = try JSONDocument(String(decoding: data, as: UTF8.self))
        let tests = suite.json("$.tests[*]")
        #expect(tests.count > 500)
        for test in tests {
            let (name, path) = (test["name"]?.text ?? "", test["selector"]?.text ?? "")
            guard let compiled = try? JSONPath(path) else {
                #expect(test["invalid_selector"]?.bool == true, "\(name): \(path) is refused")
                continue
            }
            #expect(test["invalid_selector"] == nil, "\(name): \(path) is taken")
            guard let document = test["document"] else { continue }
            let found = document.json(compiled)
            let expected = test["results"]?.elements ?? test["result"].map { [$0] } ?? []
            let values =
                "["
                + found.map { value in
                    var writer = JSONWriter()
                    writer.value(value)
                    return String(decoding: writer.bytes, as: UTF8.self)
                }.joined(separator: ",") + "]"
            #expect(expected.contains { $0.text == values }, "\(name): \(path) finds \(values)")
        }
    }
}
