// Guesses the encoding of text that declares none and is not UTF-8.
import MocraFastPath

/// Guesses an encoding from the frequency of each language's most common characters.
///
/// No standard defines how browsers guess. The fallback is windows-1252, the HTML Standard's default for most
/// locales (section 13.2.3.2).
enum EncodingGuess {
    /// The maximum number of bytes to examine.
    private static let bytesMax = 1 << 17

    /// A double-byte encoding, whose lead bytes are at least 0x81.
    private struct Wide {
        var label: String
        var leads: ClosedRange<UInt8>
        var trails: ClosedRange<UInt8>
        /// The most frequent characters, or a range of them.
        var frequent: [ClosedRange<UInt16>]
    }

    private static func single(_ characters: [UInt16]) -> [ClosedRange<UInt16>] { characters.map { $0...$0 } }

    private static let wide: [Wide] = [
        // All Japanese text contains hiragana.
        Wide(label: "shift_jis", leads: 0x81...0xFC, trails: 0x40...0xFC, frequent: [0x829F...0x82F1]),
        Wide(label: "euc-jp", leads: 0xA1...0xFE, trails: 0xA1...0xFE, frequent: [0xA4A1...0xA4F3]),
        Wide(
            label: "gbk", leads: 0x81...0xFE, trails: 0x40...0xFE,
            frequent: single([
                0xB5C4, 0xD2BB, 0xCAC7, 0xB2BB, 0xC1CB, 0xD4DA, 0xC8CB, 0xD3D0, 0xCED2, 0xCBFB, 0xD5E2,
                0xD6D0,
                0xB9FA, 0xB4F3, 0xC0B4, 0xC9CF, 0xB8F6, 0xB5BD, 0xCBB5, 0xA3AC,
            ])),
        Wide(
            label: "big5", leads: 0xA1...0xF9, trails: 0x40...0xFE,
            frequent: single([
                0xAABA, 0xA440, 0xAC4F, 0xA4A3, 0xA446, 0xA662, 0xA448, 0xA6B3, 0xA7DA, 0xA54C, 0xB36F,
                0xA4A4,
                0xB0EA, 0xA46A, 0xA8D3, 0xA457, 0xADD3, 0xA8EC, 0xBBA1, 0xA141,
            ])),
        Wide(
            label: "euc-kr", leads: 0xA1...0xFE, trails: 0xA1...0xFE,
            frequent: single([
                0xC0CC, 0xB4D9, 0xC0C7, 0xB4C2, 0xBFA1, 0xC0BB, 0xB0A1, 0xC7D1, 0xB0ED, 0xC1F6, 0xC0BA,
                0xBBE7,
                0xC7CF, 0xBCAD, 0xC0CE, 0xB1E2, 0xB8A6, 0xB5B5, 0xBDC3, 0xC0DA,
            ])),
    ]

    /// Single-byte encodings, each with the most frequent letters of its script.
    private static let narrow: [(label: String, frequent: [UInt8])] = [
        ("windows-1251", [0xEE, 0xE5, 0xE0, 0xE8, 0xED, 0xF2, 0xF1, 0xF0, 0xEB, 0xE2]),
        ("koi8-r", [0xCF, 0xC5, 0xC1, 0xC9, 0xCE, 0xD4, 0xD3, 0xD2, 0xCC, 0xD7]),
        ("ibm866", [0xAE, 0xA5, 0xA0, 0xA8, 0xAD, 0xE2, 0xE1, 0xE0, 0xAB, 0xA2]),
        ("iso-8859-5", [0xDE, 0xD5, 0xD0, 0xD8, 0xDD, 0xE2, 0xE1, 0xE0, 0xDB, 0xD2]),
        ("windows-1253", [0xE1, 0xEF, 0xE9, 0xE5, 0xF4, 0xF3, 0xED, 0xE7, 0xF5, 0xF1]),
        ("windows-1255", [0xE9, 0xE5, 0xE4, 0xEC, 0xE0, 0xF8, 0xFA, 0xE1, 0xEE, 0xF9]),
        ("windows-1256", [0xC7, 0xE1, 0xED, 0xE3, 0xE6, 0xE4, 0xD1, 0xCA, 0xC8, 0xC9]),
        (
            "windows-874",
            [
                0xD2, 0xB9, 0xC3, 0xCD, 0xA1, 0xE0, 0xC7, 0xE8, 0xE9, 0xA7, 0xD1, 0xD4, 0xD5, 0xC1, 0xB7,
                0xCA, 0xC2,
                0xBA,
            ]
        ),
    ]

    /// Guesses the encoding of text that is not UTF-8. Complexity: one pass over 128 KiB per candidate.
    static func encoding(of whole: Span<UInt8>) -> CharacterEncoding {
        let text = whole.extracting(first: bytesMax)
        if let wide = wideEncoding(of: text) { return wide }
        var counts = [Int](repeating: 0, count: 256)
        var highBytes = 0
        var neighbours = 0
        for index in text.indices where text[index] >= 0x80 {
            counts[Int(text[index])] += 1
            highBytes += 1
            if index > 0, text[index - 1] >= 0x80 { neighbours += 1 }
        }
        // In Latin scripts, non-ASCII letters are rarely adjacent.
        guard neighbours * 2 > highBytes else { return .windows1252 }
        let scores = narrow.map { candidate in
            (candidate.label, candidate.frequent.reduce(0) { $0 + counts[Int($1)] })
        }
        guard let best = scores.max(by: { $0.1 < $1.1 }), best.1 * 2 > highBytes else { return .windows1252 }
        return CharacterEncoding(label: best.0) ?? .windows1252
    }

    /// Detects UTF-16 without a byte order mark, from a NUL byte in most code units.
    static func utf16(_ text: Span<UInt8>) -> CharacterEncoding? {
        let units = min(text.count, 512) / 2
        var first = 0
        var second = 0
        for unit in 0..<units {
            if text[2 * unit] == 0 { first += 1 }
            if text[2 * unit + 1] == 0 { second += 1 }
        }
        if second * 2 > units, first * 10 < units { return .utf16LittleEndian }
        return first * 2 > units && second * 10 < units ? .utf16BigEndian : nil
    }

    private static func wideEncoding(of text: Span<UInt8>) -> CharacterEncoding? {
        var best: (label: String, share: Double)?
        for candidate in wide {
            var characters = 0
            var frequent = 0
            var faults = 0
            var index = 0
            while index < text.count {
                let lead = text[index]
                index += 1
                guard lead >= 0x80 else { continue }
                // Half-width katakana.
                if candidate.label == "shift_jis", (0xA1...0xDF).contains(lead) { continue }
                guard index < text.count, candidate.leads.contains(lead),
                    candidate.trails.contains(text[index])
                else {
                    faults += 1
                    continue
                }
                let character = UInt16(lead) << 8 | UInt16(text[index])
                index += 1
                characters += 1
                if candidate.frequent.contains(where: { $0.contains(character) }) { frequent += 1 }
            }
            let share = Double(frequent) / Double(max(1, characters))
            if faults * 50 <= characters, share > max(0.05, best?.share ?? 0) {
                best = (candidate.label, share)
            }
        }
        return best.flatMap { CharacterEncoding(label: $0.label) }
    }
}
