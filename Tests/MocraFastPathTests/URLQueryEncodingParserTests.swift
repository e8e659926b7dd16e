// Tests how both URL parsers apply legacy encodings to queries. URLQueryEncodingTests covers the encoders.

import TestSupport
import Testing

@testable import MocraFastPath
@testable import MocraHTTP

@Suite("Query encodings in URLs")
struct URLQueryEncodingParserTests {
    private static let latin1 = URLQueryEncoding(label: "latin1")!
    private static let shiftJIS = URLQueryEncoding(label: "sjis")!
    private static let iso2022JP = URLQueryEncoding(label: "iso-2022-jp")!

    @Test(
        "a page's legacy encoding applies only to the query of an http, https, ftp or file URL",
        arguments: [
            ("http://ü.test/ü?ü#ü", "http://xn--tda.test/%C3%BC?%FC#%C3%BC"),
            ("https://h/?ü?☃#?ü", "https://h/?%FC?%26%239731%3B#?%C3%BC"),
            ("ftp://h/?ü", "ftp://h/?%FC"), ("file:///p?ü", "file:///p?%FC"),
            ("ws://h/?ü", "ws://h/?%C3%BC"), ("wss://h/?ü", "wss://h/?%C3%BC"),
            ("mailto:ü?ü", "mailto:%C3%BC?%C3%BC"), ("x://h/?ü'", "x://h/?%C3%BC'"),
            ("http://ü:ü@h/?", "http://%C3%BC:%C3%BC@h/?"), ("http://h?ü", "http://h/?%FC"),
            ("?ü", "http://b/d/e?%FC"), ("ü?ü", "http://b/d/%C3%BC?%FC"),
            ("#ü?ü", "http://b/d/e?%E9#%C3%BC?%C3%BC"),
            ("//h?ü", "http://h/?%FC"), ("http:?ü", "http://b/d/e?%FC"), ("", "http://b/d/e?%E9"),
            ("\t?\nü\r'\u{0}", "http://b/d/e?%FC%27"), ("?ü%fc%", "http://b/d/e?%FC%fc%"),
        ])
    func onlyTheQueryOfASpecialURLIsEncoded(_ text: String, _ expected: String) throws {
        let base = "http://b/d/e?%E9"
        let record = try URLRecord(text, base: URLRecord(base), queryEncoding: Self.latin1)
        #expect(record.href == expected)
        guard record.scheme == "http" || record.scheme == "https" else { return }
        #expect(try WebURL(text, base: WebURL(base), queryEncoding: Self.latin1).href == expected)
    }

    @Test("setting a query uses UTF-8, whatever encoding the URL was parsed with")
    func aSetterWritesUTF8() throws {
        var record = try URLRecord("http://h/?ü", queryEncoding: Self.latin1)
        record.setQuery("ü")
        #expect(record.query == "%C3%BC")
    }

    @Test("an empty URL query stays empty in every character encoding")
    func emptyQueriesStayEmpty() throws {
        for encoding in URLQueryEncoding.all {
            #expect(try WebURL("http://h/?", queryEncoding: encoding).query == "")
            #expect(try WebURL("http://h/é", queryEncoding: encoding).query == nil)
            #expect(try WebURL("http://h/é?#", queryEncoding: encoding).href == "http://h/%C3%A9?#")
            #expect(try URLRecord("http://h/é?#", queryEncoding: encoding).href == "http://h/%C3%A9?#")
        }
    }

    @Test("invalid UTF-8 in a query becomes U+FFFD before it is encoded")
    func brokenUTF8IsReplacedFirst() throws {
        let lost = "%26%2365533%3B"
        let cases: [([UInt8], String)] = [
            ([0xFF], lost), ([0xE9], lost), ([0xED, 0xA0, 0x80], lost + lost + lost),
            ([0xC3, 0x09, 0xA9], lost + lost),
            ([0xE2, 0x82], lost), ([0xC3, 0x23, 0xA9], lost),
            ([0xF4, 0x90, 0x80, 0x80], lost + lost + lost + lost),
        ]
        for (bytes, expected) in cases {
            let url = try WebURL(utf8: (Array("http://h/?".utf8) + bytes).span, queryEncoding: Self.latin1)
            #expect(url.query.map { String($0) } == expected, "\(bytes)")
        }
        let lone = String(decoding: [0x61, 0xD800, 0x62, 0xDC00] as [UInt16], as: UTF16.self)
        #expect(try WebURL("http://h/?" + lone, queryEncoding: Self.latin1).query == "a\(lost)b\(lost)")
    }

    @Test(
        "a URL is refused if escaping characters that its encoding lacks exceeds the length limit",
        arguments: URLQueryEncoding.all.filter { $0 != .utf8 })
    func longQueriesOfCharactersThatAreNotThere(_ encoding: URLQueryEncoding) throws {
        // Only gb18030 has U+0700, as four bytes. The others write a character reference.
        let piece = encoding.name == "gb18030" ? "%811%996" : "%26%231792%3B"
        let count = (WebURL.lengthBytesMax - 10) / piece.utf8.count
        let fits = "http://h/?" + String(repeating: "\u{700}", count: count)
        #expect(
            try WebURL(fits, queryEncoding: encoding).query
                == Substring(String(repeating: piece, count: count)))
        #expect(try URLRecord(fits, queryEncoding: encoding).query?.utf8.count == count * piece.utf8.count)
        for count in [count + 1, 32_000, 1 << 19] {
            let text = "http://h/?" + String(repeating: "\u{700}", count: count)
            #expect(throws: MocraFastPath.URLError.tooLong) { try WebURL(text, queryEncoding: encoding) }
            #expect(throws: MocraFastPath.URLError.tooLong) { try URLRecord(text, queryEncoding: encoding) }
        }
    }

    @Test("a URL query that grows when encoded is not truncated after a long international host")
    func aLongQueryBehindALongHostHasRoom() throws {
        let controls = String(repeating: "\u{E}", count: 4_000)
        let host = (0..<20).map { "é\($0)" }.joined(separator: ".")
        let url = try WebURL("http://\(host)/?\(controls)x", queryEncoding: Self.iso2022JP)
        #expect(url.query?.utf8.count == 14 * 4_000 + 1)
    }

    /// The parsers share the encoder, but each finds the query in its own way.
    @Test("the two URL parsers, WebURL and URLRecord, agree on random URLs in every query encoding")
    func bothParsersAgree() throws {
        let seed = UInt64.random(in: 0 ... .max)
        var random = SeededRandom(seed: seed)
        let pieces = [
            "http:", "https:", "//", "/", "\\", "?", "#", "@", ":", "h", "ü", "日", "¥", "~", "\u{E}", "\t",
            "\n", " ",
            "%", "'", "é", "☃", "𠀀", ".", "..", "x:", "[", "]", "\u{0}", "1", "ws:",
        ]
        let base = "http://u@b:8/d/e?q#f"
        let encodings = URLQueryEncoding.all
        var parsed = 0
        for _ in 0..<20_000 {
            let text = (0..<Int.random(in: 0...12, using: &random)).map { _ in
                pieces.randomElement(using: &random) ?? ""
            }.joined()
            let encoding = encodings.randomElement(using: &random) ?? .utf8
            let url = try? WebURL(text, base: WebURL(base), queryEncoding: encoding)
            let record = try? URLRecord(text, base: URLRecord(base), queryEncoding: encoding)
            let isHTTP = record?.scheme == "http" || record?.scheme == "https"
            #expect(
                url?.href == (isHTTP ? record?.href : nil),
                "seed \(seed), \(encoding), \(text.debugDescription)")
            guard let url else { continue }
            parsed += 1
            #expect(url.href.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F }, "seed \(seed), \(encoding)")
            // Parsing the result again does not change it.
            #expect(try WebURL(url.href, queryEncoding: encoding) == url, "seed \(seed), \(encoding)")
        }
        #expect(parsed > 5_000, "seed \(seed): \(parsed) parsed")
    }

    @Test("concurrent tasks encode URL queries identically while their charset tables are being built")
    func manyTasksShareTheIndexes() async {
        let text = "a日é가一\u{E5E5}𠕇ў¥"
        let results = await withTaskGroup(of: [[UInt8]].self) { group in
            for task in 0..<16 {
                group.addTask {
                    var all = [[UInt8]](repeating: [], count: URLQueryEncoding.all.count)
                    // Pairs of tasks start at different encodings, so that they race to build an index.
                    for step in all.indices {
                        let slot = (step + task / 2 * 5) % all.count
                        all[slot] = URLQueryEncoder.encode(text, as: URLQueryEncoding.all[slot])
                    }
                    return all
                }
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
        let expected = URLQueryEncoding.all.map { URLQueryEncoder.encode(text, as: $0) }
        #expect(results.count == 16)
        for result in results { #expect(result == expected) }
        for kind in URLQueryEncoding.Kind.allCases where kind.index == kind && kind.charset != "-" {
            #expect(URLQueryIndex.shared(kind) === URLQueryIndex.shared(kind))
        }
    }

    // MARK: Charsets that iconv lacks

    @Test("no URL query encoding table is built for a charset that iconv lacks")
    func aCharsetThatIsNowhereHasNoIndex() {
        #expect(EncodingIndex.make(.windows1250, charset: "NO-SUCH-CHARSET") == nil)
    }

    @Test(
        "a URL query is encoded as UTF-8 if its charset's table is unavailable",
        arguments: URLQueryEncoding.all.filter { $0.name != "x-user-defined" })
    func withoutAnIndexQueriesAreUTF8(_ encoding: URLQueryEncoding) {
        let bytes = URLQueryEncoder.encode("é '\u{E}日", as: encoding) { _ in nil }
        #expect(String(decoding: bytes, as: UTF8.self) == "%C3%A9%20%27%0E%E6%97%A5")
    }
}
