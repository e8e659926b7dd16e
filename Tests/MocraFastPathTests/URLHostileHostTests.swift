// Tests hosts that are expensive to map, normalise or encode as Punycode. Each must give a URL or a typed
// error.

import TestSupport
import Testing

@testable import MocraFastPath
@testable import MocraHTTP

@Suite("Hostile hosts", .timeLimit(.minutes(2)))
struct URLHostileHostTests {
    private static let pieces: [String] = [
        "\u{300}", "\u{315}\u{300}", "\u{5B0}\u{94D}\u{3099}", "\u{FDFA}", "\u{1F82}", "\u{AC01}",
        "\u{1100}\u{1161}\u{11A8}", "é.", "xn--a.", "xn--mnchen-3ya.", "\u{200C}", "\u{94D}\u{200D}",
        "\u{644}\u{200C}", "\u{5D0}", "\u{661}", "\u{3002}", "\u{AD}", "\u{FF0E}", "\u{E0100}", "\u{1D160}",
        "\u{3316}", "\u{FFFD}", "\u{10FFFF}", "\u{202E}",
    ]

    private func end(_ text: String) {
        do throws(URLError) {
            let url = try WebURL(text)
            #expect(url.href.utf8.count <= WebURL.lengthBytesMax)
            #expect(url.href.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F })
        } catch {
            #expect(error.description.utf8.count < 2_000)
        }
    }

    @Test(
        "a huge repetitive host gives a valid URL or a short error", arguments: TestSize.first(4, of: pieces))
    func longRunsEnd(_ piece: String) {
        let room = WebURL.lengthBytesMax - 20
        let run = String(repeating: piece, count: room / piece.utf8.count)
        for text in ["http://\(run)/", "http://a\(run)", "http://é.\(run)/", "http://\(run)é/"] { end(text) }
        let encoded = piece.utf8.reduce(into: "") { $0 += "%" + String($1, radix: 16) }
        end("http://a" + String(repeating: encoded, count: room / encoded.utf8.count) + "/")
    }

    /// Distinct code points, ascending or descending, are the worst case for Punycode.
    @Test("Punycode conversion of worst-case host labels at the length limit does not hang")
    func labelsOfDifferentCodePointsEnd() throws {
        let codes = (0x4E00..<(0x4E00 + UInt32(WebURL.labelScalarsMax))).compactMap(Unicode.Scalar.init)
        for label in [codes, codes.reversed()] {
            let text = label.reduce(into: "") { $0.unicodeScalars.append($1) }
            let url = try WebURL("http://" + text + "/")
            end("http://" + Array(repeating: text, count: 20).joined(separator: ".") + "/")
            end("http://é." + url.host + "/")
        }
    }

    @Test("IDNA normalisation puts 20,000 combining marks in canonical order")
    func marksAreOrderedWithoutEnd() {
        var random = SeededRandom(seed: 5)
        let marks = (0x300..<0x370 as Range<UInt32>).filter { $0 != 0x34F }
        let codes = [0x61] + (0..<20_000).map { _ in marks.randomElement(using: &random) ?? 0x300 }
        let composed = IDNANormalization.composed(codes, .shared)
        #expect(IDNANormalization.composed(composed, .shared) == composed)
        let classes = composed.dropFirst().map { IDNATables.shared.properties($0).combiningClass }
        #expect(zip(classes, classes.dropFirst()).allSatisfy { $0 <= $1 })
    }

    @Test("a megabyte of input is refused as too long for a URL")
    func megabytesAreRefusedUnread() {
        let long = String(repeating: "é", count: 1 << 19)
        for text in [long, "http://" + long, "http://h/" + long, "http://h/?" + long, "http://h#" + long] {
            #expect(throws: URLError.tooLong) { try WebURL(text) }
            #expect(throws: URLError.tooLong) { try URLRecord(text) }
        }
    }

    @Test(
        "a host with invalid UTF-8 is refused",
        arguments: [
            [0xED, 0xA0, 0x80], [0xED, 0xB0, 0x80], [0xED, 0xA0, 0x80, 0xED, 0xB0, 0x80], [0xFF], [0xC3],
            [0xE2, 0x80], [0xF4, 0x90, 0x80, 0x80], [0xC0, 0xAF], [0xF0, 0x9F, 0x98],
        ] as [[UInt8]])
    func brokenUTF8IsNoHost(_ bytes: [UInt8]) {
        let raw = Array("http://a".utf8) + bytes + Array("b/".utf8)
        #expect(throws: URLError.self) { try WebURL(utf8: raw.span) }
        let encoded = bytes.reduce(into: "http://a") { $0 += "%" + String($1, radix: 16) }
        #expect(throws: URLError.self) { try WebURL(encoded + "b/") }
        #expect(throws: URLError.self) { try URLRecord(encoded + "b/") }
    }
}

/// Compares WebURL with URLRecord on the same random input.
@Suite("The two URL parsers")
struct URLParserTwinTests {
    private static let alphabet = Array(
        "hHtTpPsS:::///\\?#@[].%%2eEfF0189x:-_~ \t\n|^é\u{7F}a\u{FF0E}\u{FF11}ü\u{5D0}\u{200D}"
            .unicodeScalars)
    private static let seeds = [
        "http://user:pass@example.org:8080/a/b/../c?d=e#f", "https://[2001:db8::1]:443/%2e%2e/x", "//h/p",
        "../../x?y", "http://0x7f.1/", "http://[::ffff:1.2.3.4]/", "https:a/b", "http://münchen.de/ü",
        "http://xn--mnchen-3ya.ü/",
    ]

    @Test(
        "the two URL parsers, WebURL and URLRecord, agree on mutated URLs",
        arguments: TestSize.first(1, of: [UInt64(31), 32, 33]))
    func agree(_ seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let place = "https://u:p@base.example:8443/x/y/z?q#f"
        let (fastBase, plainBase) = (try WebURL(place), try URLRecord(place))
        var taken = 0
        for _ in 0..<15_000 {
            var scalars = Array((Self.seeds.randomElement(using: &random) ?? "").unicodeScalars)
            for _ in 0..<Int.random(in: 0...4, using: &random) {
                let at = Int.random(in: 0...scalars.count, using: &random)
                let scalar = Self.alphabet.randomElement(using: &random) ?? "a"
                if at == scalars.count || Bool.random(using: &random) {
                    scalars.insert(scalar, at: at)
                } else {
                    scalars[at] = scalar
                }
            }
            let text = String(String.UnicodeScalarView(scalars))
            for hasBase in [false, true] {
                let fast = try? WebURL(text, base: hasBase ? fastBase : nil)  // Refusals must match too.
                let plain = try? URLRecord(text, base: hasBase ? plainBase : nil)
                let isHTTP = plain.map { $0.scheme == "http" || $0.scheme == "https" } ?? false
                guard fast?.href == (isHTTP ? plain?.href : nil) else {
                    Issue.record("seed \(seed): \(text.debugDescription): \(fast as Any), \(plain as Any)")
                    return
                }
                if let fast, let plain {
                    taken += 1
                    #expect(fast.username == plain.username && fast.password == plain.password)
                    #expect(fast.authority == plain.authority && fast.path == plain.path)
                    #expect(fast.query.map { String($0) } == plain.query && fast.origin == plain.origin)
                }
            }
        }
        #expect(taken > 10_000, "seed \(seed): \(taken) taken")
    }
}
