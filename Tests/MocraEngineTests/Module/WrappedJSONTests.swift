import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraExtraction

@Suite("JSON in scripts and in wrappers")
struct WrappedJSONTests {
    private func json(_ body: String, _ type: String) throws -> String {
        let page = FixturePage(
            try WebURL("http://a.test/"), headers: [HeaderField("Content-Type", type)], body: Array(body.utf8)
        )
        return try Response(page).jsonDocument().root.text
    }

    @Test(
        "JSON is extracted from JSONP, JavaScript, XSSI-prefixed and NDJSON response bodies",
        arguments: [
            (#"cb({"a": 1});"#, "text/javascript", #"{"a":1}"#), ("cb([])", "text/html", "[]"),
            ("cb([1]) // 3 ms", "text/html", "[1]"),
            (#"/**/ typeof cb === 'function' && cb({"a": 1});"#, "text/javascript", #"{"a":1}"#),
            ("var data = [1, 2];\n", "text/javascript", "[1,2]"), (")]}',\n[1]", "application/json", "[1]"),
            (")]}'\n[1]", "application/json", "[1]"), ("for (;;);{}", "application/json", "{}"),
            ("{\"a\":1}\r\n\n{\"a\":2}\n", "text/plain", #"[{"a":1},{"a":2}]"#),
            ("{\"a\":1}\n", "application/x-ndjson", #"[{"a":1}]"#), ("", "application/jsonl", "[]"),
            ("\u{1E}1\n\u{1E}2\n", "application/json-seq", "[1,2]"),
        ])
    func unwraps(_ body: String, _ type: String, _ expected: String) throws {
        #expect(try json(body, type) == expected)
    }

    @Test(
        "a damaged JSON body is refused",
        arguments: [
            #"cb({"a": [1], "b": "#, #"{"a": [1], "b": "#, "Error: [1]", "<p>x = [1]", "{a: 1}", "[1]\n2, 3",
        ])
    func refusesDamagedBodies(_ body: String) {
        #expect(throws: ExtractionError.self) { try json(body, "application/json") }
    }

    @Test("an error in NDJSON gives its line and column")
    func namesTheBrokenLine() {
        #expect(throws: ExtractionError.malformed(line: 3, column: 2, reason: "expected a value")) {
            try json("[1]\n\n[", "application/x-ndjson")
        }
    }

    @Test(
        "a JavaScript variable's literal value is extracted from a script",
        arguments: [
            (
                "x = {a: !0, 'b': [.5, -1e3, 0x1F, 1_000, 5.], 3: `t`,}",
                #"{"a":true,"b":[0.5,-1e3,31,1000,5],"3":"t"}"#
            ),
            (
                #"x = {f() { return /}'/ }, ...rest, a: g(1, 2), b: 1 + 2, c: undefined}"#,
                #"{"a":null,"b":null,"c":null}"#
            ),
            (#"window["x"] = JSON.parse('{"a":"it\'s \\"\x41\\""}')"#, #"{"a":"it's \"A\""}"#),
            ("x = Object.freeze({a: JSON.parse(decodeURIComponent('%5B1%5D'))})", #"{"a":[1]}"#),
            ("window.x = window.x || {a: 1}", #"{"a":1}"#),
            ("// x = [1]\n'x = [2]'; max = [3]; a.x = [4]", "[4]"),
            ("if (x == [1]) x = 'a' + b; x = {}; x('c')", "c"), ("x = {a: [1], b: ", ""),
        ])
    func readsLiterals(_ script: String, _ expected: String) throws {
        let page = HTMLDocument("<script>\(script)</script>", url: try WebURL("http://a.test/"))
        #expect(page.js("x").texts.joined(separator: " ") == expected)
    }

    @Test func malformedJSONInAScriptIsReportedAndYieldsNoNestedObjects() throws {
        let page = HTMLDocument(
            #"<script>{"id": 1 "offer": {"id": 2}}</script>"#, url: try WebURL("http://a.test/"))
        #expect(page.css("script").json("$.id").isEmpty && page.fault != nil)
    }

    @Test("the JSON body, srcset and Link header parsers read or refuse random text without a crash")
    func randomTextIsReadOrRefused() throws {
        var random = SeededRandom(seed: 1)
        let pieces: [Substring] = "{|}|[|]|(|)|1|\"a\"|:|,|cb|=|;|)]}'|é|%|%C3|%A9| 2x|w|<|>|\"|\n| "
            .split(separator: "|")
        let patterns = URLPatterns([try TextPattern("^http://a")])
        for round in 0..<3_000 {
            let text = (0...round % 9).compactMap { _ in pieces.randomElement(using: &random) }.joined()
            if let document = try? JSONBody.document(Array(text.utf8).span, isLines: false, faults: .init()) {
                #expect(
                    (try? JSONDocument("[\(String(decoding: document.root.json, as: UTF8.self))]")) != nil)
            }
            if let url = SourceSet(text).largest { #expect(text.contains(url), "\(text)") }
            let url = try WebURL("http://b.test/" + text)
            #expect(!patterns.match(url))
            let link = HeaderField("Link", text.replacing("\n", with: "") + "\"\", </>; rel=x")
            let count = Response(FixturePage(url, headers: [link], body: [])).links(rel: "x").count
            #expect(count == 1 || text.contains { "<\"".contains($0) }, "\(text)")
        }
    }
}
