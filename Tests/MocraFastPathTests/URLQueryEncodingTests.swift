// Tests the labels, characters and state of query encodings. URLDataTests runs the URL Standard's own cases.

import TestSupport
import Testing

@testable import MocraFastPath
@testable import MocraHTTP

private func encoded(_ text: String, _ label: String) throws -> String {
    let encoding = try #require(URLQueryEncoding(label: label))
    return String(decoding: URLQueryEncoder.encode(text, as: encoding), as: UTF8.self)
}

private func text(_ ranges: ClosedRange<UInt32>...) -> String {
    var text = String.UnicodeScalarView()
    for range in ranges { text.append(contentsOf: range.lazy.compactMap { Unicode.Scalar($0) }) }
    return String(text)
}

private func fingerprint(_ text: String) -> String { URLFingerprint(Array(text.utf8).span).description }

@Suite("Query encodings")
struct URLQueryEncodingTests {
    // MARK: Labels

    @Test func everyCharsetLabelOfTheEncodingStandardIsKnown() {
        // The expected value is the 128-bit XXH3 of sorted "label name" lines. They come from the Encoding
        // Standard's encodings.json, and name each label's output encoding.
        let lines = URLQueryEncoding.kindsByLabel.map { "\($0.key) \(URLQueryEncoding($0.value).name)\n" }
        let sorted = lines.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }.joined()
        #expect(lines.count == 228)
        #expect(fingerprint(sorted) == "542b48f463722ad05e0be8739a42e819")
    }

    @Test(
        arguments: [
            ("latin1", "windows-1252"), ("ASCII", "windows-1252"), ("ISO-8859-9", "windows-1254"),
            ("tis-620", "windows-874"), ("GB2312", "GBK"), ("ks_c_5601-1987", "EUC-KR"),
            ("\t\n\u{0C}\r Shift-JIS \u{0C}", "Shift_JIS"), ("utf-16", "UTF-8"), ("UTF-16BE", "UTF-8"),
            ("iso-2022-kr", "UTF-8"), ("replacement", "UTF-8"), ("UTF8", "UTF-8"), ("visual", "ISO-8859-8"),
            ("logical", "ISO-8859-8-I"), ("x-user-defined", "x-user-defined"),
        ])
    func aCharsetLabelMapsToItsStandardQueryEncoding(_ label: String, _ name: String) {
        #expect(URLQueryEncoding(label: label)?.name == name)
    }

    @Test(
        "an encoding label that is not in the Encoding Standard is unknown",
        arguments: [
            "", " ", "utf-7", "latin 1", "\u{0B}utf-8", "\u{A0}utf-8", "utf-8\u{0}", "\u{212A}oi8-r", "ütf-8",
            "cp932", "utf-8,", String(repeating: "a", count: 1 << 20), String(repeating: " ", count: 1 << 20),
        ])
    func otherLabelsAreUnknown(_ label: String) {
        #expect(URLQueryEncoding(label: label) == nil)
    }

    @Test("any amount of white space around an encoding label is trimmed")
    func blanksWithoutEndAroundALabelAreTrimmed() {
        let blanks = String(repeating: "\t ", count: 1 << 19)
        #expect(URLQueryEncoding(label: blanks + "sjis" + blanks)?.name == "Shift_JIS")
    }

    @Test("all 37 character encodings for URL queries are available under their standard names")
    func namesAreLabelsAndAllAreThere() {
        #expect(URLQueryEncoding.all.count == 37)
        #expect(URLQueryEncoding.all.first == .utf8)
        for encoding in URLQueryEncoding.all {
            #expect(URLQueryEncoding(label: encoding.name) == encoding)
            #expect(encoding.isAvailable, "iconv lacks \(encoding), so its queries are written in UTF-8")
        }
    }

    // MARK: Characters

    /// Each value is the 128-bit XXH3 of U+0000 to U+FFFF, plus U+20000 to U+2A6DF for gb18030 and Big5. It
    /// comes from a reference encoder that uses only the Standard's text and index files.
    @Test(
        "every character in a URL query is encoded as the Encoding Standard specifies",
        arguments: [
            ("IBM866", "2097d9d428678d56e7985baad64bce12"),
            ("ISO-8859-2", "9a0e48ce2ba48fb9310b6dc6e34fd7f0"),
            ("ISO-8859-3", "a9572c3cf0edb7a244eb81553197ac4c"),
            ("ISO-8859-4", "7de533043799da2f3589ca3ef76e87c6"),
            ("ISO-8859-5", "856181174789b02f33745238436fd034"),
            ("ISO-8859-6", "5d45a3feefa8ecfef2aec87f2f5c7289"),
            ("ISO-8859-7", "eb1166e087a01501da2e1dc736813e52"),
            ("ISO-8859-8", "3871a4247a15dbe0ab088601beae1514"),
            ("ISO-8859-8-I", "3871a4247a15dbe0ab088601beae1514"),
            ("ISO-8859-10", "e65ed6a6dda3642e0946f5178b29312d"),
            ("ISO-8859-13", "0d09b77faa7dec898c78f88459d585ce"),
            ("ISO-8859-14", "b785c62208028b07d81070bf04d327af"),
            ("ISO-8859-15", "355b74ccd75e4d2c6e9432ff599b7bed"),
            ("ISO-8859-16", "197a2b4f1f4d793bde24a171aa453241"),
            ("KOI8-R", "720cbd1cfcae22c056c35f373779ce3e"),
            ("KOI8-U", "fca237b6dfbe7d9c3c86533a537d824c"),
            ("macintosh", "ea3478af9489c41ac532be6fa24d7e49"),
            ("windows-874", "f6fa0f3763591522936ce7b7c5f1e613"),
            ("windows-1250", "856fb533cd1b4c6bee5728653b201425"),
            ("windows-1251", "c36d945723bf48227cb8dab290e9849f"),
            ("windows-1252", "1b0c48b41a1b5f531d3f61850b549ded"),
            ("windows-1253", "a3e83fdb55331860ee1d5e846e86a86c"),
            ("windows-1254", "824cbe767f7e4e3caa5cfcd21ba90656"),
            ("windows-1255", "27bdec705dea5b2037155c7590037aa1"),
            ("windows-1256", "3897a53682c0606ddcc26e3d7fcd5611"),
            ("windows-1257", "0e836de0e8349bfda850d79b0cefb0d4"),
            ("windows-1258", "21b6f8340fdff940f46618cb62db935c"),
            ("x-mac-cyrillic", "cd0aaaa9c839964f7fb138139a8524c7"),
            ("GBK", "7e58c113baa404a81eb1a69f78457fef"),
            ("gb18030", "cad822b325d4ec5c4e550f77b54e494b"),
            ("Big5", "df38be1131eadf2a82c3242f7541568c"),
            ("EUC-JP", "e5d0dd403271e2c597c5e17ad0b6ad5a"),
            ("ISO-2022-JP", "a2db58fa4b2e8143455989e65d5f2dc4"),
            ("Shift_JIS", "fe28ffdf98ffc5a651617c0c40b8f399"),
            ("EUC-KR", "76021e600db732c8520555d74624cd60"),
            ("x-user-defined", "8af75aac4d3ec90e4b4fee5249f16680"),
        ])
    func everyCharacterIsWhatTheStandardSays(_ name: String, _ expected: String) throws {
        let plane = text(0...0xFFFF) + (name == "gb18030" || name == "Big5" ? text(0x20000...0x2A6DF) : "")
        #expect(fingerprint(try encoded(plane, name)) == expected)
    }

    @Test(
        "URL queries follow the Encoding Standard for characters on which charset libraries disagree",
        arguments: [
            ("shift_jis", "−¥‾ｱ\u{80}～①", "%81|\\~%B1%80%81`%87@"),
            ("euc-jp", "−¥‾ｱ①", "%A1%DD\\~%8E%B1%AD%A1"),
            ("gbk", "€\u{E5E5}一", "%80%26%2358853%3B%D2%BB"),
            ("gbk", "𠀀\u{80}", "%26%23131072%3B%26%23128%3B"),
            ("gb18030", "€\u{E5E5}𠀀\u{E7C7}\u{10FFFF}", "%A2%E3%26%2358853%3B%952%826%815%F47%E32%9A5"),
            ("big5", "十卅═—𠕇", "%A4Q%A4%CA%F9%F9%A1X%FA@"), ("euc-kr", "가뷁€", "%B0%A1%94%EE%A2%E6"),
            ("windows-1252", "€\u{81}ÿ☃", "%80%81%FF%26%239731%3B"), ("latin1", "’", "%92"),
            ("windows-1254", "ğı", "%F0%FD"), ("windows-1255", "\u{5BA}", "%CA"), ("koi8-u", "ўґ", "%AE%AD"),
            ("macintosh", "∆\u{F8FF}€", "%C6%F0%DB"), ("x-mac-cyrillic", "€", "%FF"),
            ("windows-874", "ก\u{81}", "%A1%81"),
            ("x-user-defined", "\u{F780}\u{F7FF}é", "%80%FF%26%23233%3B"),
            ("windows-1252", "a'b\"c<d>e f", "a%27b%22c%3Cd%3Ee%20f"), ("ibm866", "ё", "%F1"),
        ])
    func charactersThatLibrariesDifferIn(_ label: String, _ text: String, _ expected: String) throws {
        #expect(try encoded(text, label) == expected)
    }

    @Test(
        "ISO-2022-JP keeps its shift state between characters, and resets it after the query",
        arguments: [
            ("ab", "ab"), ("日", "%1B$BF|%1B(B"), ("¥‾¥a\\~", "%1B(J\\~\\a%1B(B\\~"),
            ("日本\\a‾~ｱ本", "%1B$BF|K\\%1B(B\\a%1B(J~%1B(B~%1B$B%%22K\\%1B(B"),
            (
                "\u{E}日\u{E}¥\u{F}€¥",
                "%26%2365533%3B%1B$BF|%1B(B%26%2365533%3B%1B(J\\%26%2365533%3B%26%238364%3B\\%1B(B"
            ),
            ("\u{1B}", "%26%2365533%3B"), ("日€本", "%1B$BF|%1B(B%26%238364%3B%1B$BK\\%1B(B"),
            ("¥€\\", "%1B(J\\%26%238364%3B%1B(B\\"), ("−ﾞ｡", "%1B$B!]!+!%23%1B(B"),
        ])
    func stateGoesFromCharacterToCharacter(_ text: String, _ expected: String) throws {
        #expect(try encoded(text, "iso-2022-jp") == expected)
        // The state does not leak into the rest of the URL, or into another query.
        let url = try WebURL(
            "http://h/p日?" + text + "#日",
            queryEncoding: #require(URLQueryEncoding(label: "iso-2022-jp")))
        #expect(url.href == "http://h/p%E6%97%A5?" + expected + "#%E6%97%A5")
        #expect(try WebURL("?é", base: url).query == "%C3%A9")
    }
}
