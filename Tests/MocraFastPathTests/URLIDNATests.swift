// Tests UTS #46 mapping and Punycode. It also compares mocra's Unicode tables and NFC with Swift's, for the
// code points that both know.

import Foundation
import TestSupport
import Testing

@testable import MocraFastPath
@testable import MocraHTTP

@Suite("Hosts outside ASCII")
struct URLIDNATests {
    @Test(
        "international host names map to their ASCII form",
        arguments: [
            ("münchen.de", "xn--mnchen-3ya.de"), ("M%C3%BCNCHEN.de", "xn--mnchen-3ya.de"),
            ("mu\u{308}nchen.de", "xn--mnchen-3ya.de"), ("bücher。example", "xn--bcher-kva.example"),
            ("faß.de", "xn--fa-hia.de"), ("１２７.０.０.１", "127.0.0.1"), ("①②⑦.1", "127.0.0.1"),
            ("０ｘ７ｆ.1", "127.0.0.1"), ("ＷＷＷ.example", "www.example"), ("日本語.jp", "xn--wgv71a119e.jp"),
            ("ü.xn--mnchen-3ya", "xn--tda.xn--mnchen-3ya"), ("ü..de.", "xn--tda..de."),
            ("\u{1112}\u{1161}\u{11AB}.kr", "xn--6q8b.kr"), ("\u{D558}\u{11AB}.kr", "xn--6q8b.kr"),
            ("\u{5D0}1.\u{5D1}", "xn--1-zhc.xn--5db"), ("a\u{94D}\u{200D}b.x", "xn--ab-fsf014u.x"),
            ("-ü_.x", "xn---_-xka.x"), ("a\u{AD}b", "ab"),
        ])
    func mapped(_ text: String, _ expected: String) throws {
        let url = try WebURL("http://\(text)/x")
        #expect(url.host == expected)
        #expect(try WebURL(url.href) == url)
        #expect(try URLRecord("http://\(text)/x").host == expected)
    }

    @Test(
        "an invalid international host is refused with its IDNA error",
        arguments: [
            ("a\u{200D}b", .joiner), ("\u{200C}", .joiner), ("\u{644}\u{200C}a", .joiner),
            ("\u{200D}\u{94D}", .joiner), ("\u{300}a", .leadingMark(0x300)),
            ("x.\u{93E}", .leadingMark(0x93E)), ("\u{5D0}a", .direction), ("\u{5D0}.1a", .direction),
            ("a\u{5D0}", .direction), ("\u{5D0}1\u{661}", .direction), ("\u{5D0}-", .direction),
            ("xn--a.ß", .disallowed(0x80)), ("xn--ü", .punycode), ("ü.xn--", .punycode),
            ("ü.xn--abc-", .punycode),
            ("ü.xn---abc", .punycode), ("ü.xn--99999999", .punycode), ("ü.xn--a-ecp", .disallowed(0x2488)),
            // One label decodes to text that is not in NFC, and the other to a second "xn--" prefix.
            ("ü.xn--u-ccb", .punycode), ("ü.xn--xn---epa", .punycode),
            ("\u{378}.net", .disallowed(0x378)), ("a\u{FFFD}", .disallowed(0xFFFD)),
            ("a\u{E0001}b", .disallowed(0xE0001)), ("\u{10FFFF}", .disallowed(0x10FFFF)),
            ("\u{202E}", .disallowed(0x202E)),
        ] as [(String, IDNAFault)])
    func refused(_ text: String, _ fault: IDNAFault) {
        #expect(throws: MocraFastPath.URLError.internationalHost(text, fault)) {
            try WebURL("http://\(text)/x")
        }
        #expect(URLError.internationalHost(text, fault).description.contains("host"))
    }

    /// Mapping can produce a URL delimiter or an empty host.
    @Test(
        "a host that maps to a forbidden character or to nothing is refused",
        arguments: ["a\u{FF0F}b", "a\u{FF03}", "\u{FF05}41", "\u{AD}", "\u{FF1F}", "\u{2100}", "a\u{A0}b"])
    func forbiddenAfterMapping(_ text: String) {
        #expect(throws: MocraFastPath.URLError.invalidHost(text)) { try WebURL("http://\(text)/x") }
    }

    @Test("the length limit on a host's labels applies only to non-ASCII labels")
    func labelsAreBounded() throws {
        let most = WebURL.labelScalarsMax
        let long = String(repeating: "é", count: most)
        #expect(try WebURL("http://\(long)/").host.utf8.count > most)
        let longer = #expect(throws: MocraFastPath.URLError.self) { try WebURL("http://\(long)é/") }
        guard case .internationalHost(_, .labelTooLong) = longer else {
            Issue.record("\(String(describing: longer))")
            return
        }
        #expect(throws: MocraFastPath.URLError.self) {
            try WebURL("http://é.xn--" + String(repeating: "a", count: most) + "/")
        }
        // ASCII labels need no conversion, so only the URL's length limits them.
        let plain = String(repeating: "a", count: 5_000)
        #expect(try WebURL("http://\(plain).é/").host == plain + ".xn--9ca")
    }

    /// The output buffer is sized from the input, but one code point can map to eighteen.
    @Test("a host that grows under IDNA mapping does not overflow the URL's buffer", arguments: [1, 10, 50])
    func expandingHostsFit(_ count: Int) throws {
        let phrase = String(repeating: "\u{FDFA}", count: count)
        for url in ["http://\(phrase)/", "http://\(phrase)/\(phrase)?\(phrase)#\(phrase)"] {
            // This character maps to a phrase with spaces, which a host must not contain.
            #expect(throws: MocraFastPath.URLError.self) { try WebURL(url) }
        }
        let squared = String(repeating: "\u{3316}", count: count)  // One code point, six in katakana.
        let spelled = String(repeating: "%E3%8C%96", count: count)
        let url = try WebURL("http://\(squared)/\(squared)?\(squared)")
        #expect(url.host.hasPrefix("xn--"))
        #expect(url.path == "/" + spelled && url.query.map { String($0) } == spelled)
        #expect(try WebURL("http://\(spelled)/\(squared)?\(squared)") == url)
        let base = try WebURL("http://u:p@h/a")
        #expect(try WebURL("//\(squared)/b", base: base).host == url.host)
    }

    /// RFC 3492 §7.1.
    @Test(
        "Punycode encodes and decodes the samples of RFC 3492",
        arguments: [
            (
                "\u{644}\u{64A}\u{647}\u{645}\u{627}\u{628}\u{62A}\u{643}\u{644}\u{645}\u{648}\u{634}\u{639}"
                    + "\u{631}\u{628}\u{64A}\u{61F}", "egbpdaj6bu4bxfgehfvwxn"
            ),
            ("他们为什么不说中文", "ihqwcrb4cv8a8dqg056pqjye"),
            ("Pročprostěnemluvíčesky", "Proprostnemluvesky-uyb24dma41a"),
            ("3年B組金八先生", "3B-ww4c5e180e575a65lsy2b"), ("-> $1.00 <-", "-> $1.00 <--"), ("", ""),
            ("ü", "tda"), ("-ü", "--eha"),
        ])
    func punycode(_ text: String, _ encoded: String) {
        let codes = text.unicodeScalars.map(\.value)
        var output: [UInt8] = []
        #expect(Punycode.encode(codes[...], into: &output))
        #expect(String(decoding: output, as: UTF8.self) == encoded)
        #expect(Punycode.decoded(encoded.unicodeScalars.map(\.value)[...]) == codes)
    }

    @Test("invalid Punycode is refused", arguments: ["-a", "a_b", "99999999999", "ab-\u{20}", "A", "é"])
    func punycodeRefuses(_ text: String) {
        #expect(Punycode.decoded(text.unicodeScalars.map(\.value)[...]) == nil)
    }

    @Test("random code points survive a round trip through Punycode", arguments: [UInt64(11), 12])
    func punycodeComesBack(_ seed: UInt64) {
        var random = SeededRandom(seed: seed)
        for _ in 0..<2_000 {
            let codes = (0..<Int.random(in: 0...40, using: &random)).map { _ -> UInt32 in
                let most: UInt32 = [0x7F, 0x3FF, 0x10FFFF].randomElement(using: &random) ?? 0
                return UInt32.random(in: 0...most, using: &random)
            }
            var output: [UInt8] = []
            #expect(Punycode.encode(codes[...], into: &output), "seed \(seed)")
            #expect(Punycode.decoded(output.map { UInt32($0) }[...]) == codes, "seed \(seed)")
        }
    }
}

@Suite("Tables of Unicode")
struct IDNATablesTests {
    /// The scalars up to Unicode 12, which both mocra's tables and Swift's include.
    private static let settled: [Unicode.Scalar] = (UInt32(0)..<0x34000).compactMap(Unicode.Scalar.init)
        .filter { scalar in scalar.properties.age.map { $0.major <= 12 } == true }

    @Test("the IDNA tables agree with Swift on marks and combining classes")
    func agreeWithSwiftsOwn() {
        let tables = IDNATables.shared
        var marks = 0, combining = 0
        for scalar in Self.settled {
            let properties = tables.properties(scalar.value)
            guard properties.status == .valid else { continue }
            let category = scalar.properties.generalCategory
            let isMark = [.nonspacingMark, .spacingMark, .enclosingMark].contains(category)
            let combiningClass = scalar.properties.canonicalCombiningClass.rawValue
            // One `#expect` per scalar would take seconds.
            if properties.isMark != isMark || properties.combiningClass != combiningClass {
                Issue.record("U+\(String(scalar.value, radix: 16)): \(properties)")
            }
            marks += isMark ? 1 : 0
            combining += combiningClass > 0 ? 1 : 0
        }
        #expect(Self.settled.count > 137_000 && marks > 1_800 && combining > 700)
    }

    @Test("the IDNA tables classify mapped, valid, ignored and disallowed code points")
    func mapAndRefuse() {
        let tables = IDNATables.shared
        #expect(tables.mapping(0x41) == [0x61] && tables.mapping(0x61).isEmpty)
        #expect(tables.mapping(0xFDFA).count == 18)
        #expect(tables.mapping(0x1E9E) == [0xDF])
        #expect(tables.properties(0xDF).status == .valid && tables.properties(0x200D).status == .valid)
        #expect(tables.properties(0xAD).status == .ignored && tables.properties(0xE0100).status == .ignored)
        for code: UInt32 in [0xD800, 0xFFFF, 0x34000, 0xE0000, 0xE1000, 0x10FFFF, .max] {
            #expect(tables.properties(code).status == .disallowed, "\(code)")
        }
        // New in Unicode 17 (CJK extension J), and its neighbour that is not assigned.
        #expect(tables.properties(0x323B0).status == .valid)
        #expect(tables.properties(0x3347A).status == .disallowed)
    }

    @Test("IDNA's NFC normalisation of each Unicode scalar matches Foundation's")
    func everyScalarNormalisesAsInFoundation() {
        for scalar in Self.settled where scalar.value > 0x7F {
            let ours = IDNANormalization.composed([scalar.value], .shared)
            let theirs = String(scalar).precomposedStringWithCanonicalMapping.unicodeScalars.map(\.value)
            if ours != theirs { Issue.record("U+\(String(scalar.value, radix: 16)): \(ours)") }
        }
    }

    /// Three Tibetan vowels are starters that decompose into marks. Foundation does not reorder those marks,
    /// so the expected values come from Python's `unicodedata.normalize`.
    @Test(
        "marks from a decomposed Tibetan vowel are put in canonical order",
        arguments: [
            ([0x3233, 0x339, 0xF81], [0x3233, 0xF71, 0xF80, 0x339]),
            ([0x339, 0xF73], [0xF71, 0xF72, 0x339]),
            ([0x323A, 0x31F, 0x5BD, 0xF81], [0x323A, 0x5BD, 0xF71, 0xF80, 0x31F]),
        ] as [([UInt32], [UInt32])])
    func marksFromAStarterAreOrdered(_ text: [UInt32], _ expected: [UInt32]) {
        #expect(IDNANormalization.composed(text, .shared) == expected)
    }

    @Test("IDNA's NFC normalisation of random text matches Foundation's", arguments: [UInt64(21), 22, 23])
    func textNormalisesAsInFoundation(_ seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let lively = Self.settled.filter {
            !IDNATables.shared.properties($0.value).isInert && ![0xF73, 0xF75, 0xF81].contains($0.value)
        }
        let pools: [[Unicode.Scalar]] = [
            lively, Array("aeiouAEIOU=<>\u{1100}\u{1161}\u{11A8}".unicodeScalars),
            Self.settled.filter { $0.value > 0x1000 },
            Self.settled.filter { (0x300..<0x370).contains($0.value) || (0x591..<0x5C8).contains($0.value) },
        ]
        for _ in 0..<4_000 {
            var text = ""
            for _ in 0..<Int.random(in: 0...12, using: &random) {
                let pool = pools.randomElement(using: &random) ?? []
                if let scalar = pool.randomElement(using: &random) { text.unicodeScalars.append(scalar) }
            }
            let codes = text.unicodeScalars.map(\.value)
            let ours = IDNANormalization.composed(codes, .shared)
            let theirs = text.precomposedStringWithCanonicalMapping.unicodeScalars.map(\.value)
            #expect(ours == theirs, "seed \(seed): \(codes)")
        }
    }
}
