// Decodes our encoded queries with Python's codecs, which have independent tables.

import TestSupport
import Testing

@testable import MocraFastPath
@testable import MocraHTTP

@Suite("Query encodings beside Python's codecs")
struct URLQueryEncodingPeerTests {
    private static let script =
        TestData.packageRoot + "/Tests/MocraFastPathTests/support/encoding_peer.py"

    /// Characters on which the Encoding Standard and Python disagree. They include yen, overline, minus,
    /// full-width signs, half-width katakana, and recent additions to GB18030 and Big5.
    private static let different: [String: Set<UInt32>] = [
        "KOI8-U": [0x40E, 0x45E],
        "Shift_JIS": [0xA5, 0x203E, 0x2212],
        "EUC-JP": [0xA5, 0x203E, 0x2225, 0xFF0D, 0xFF5E, 0xFFE0, 0xFFE1, 0xFFE2],
        "ISO-2022-JP": Set([0x2225, 0xFF0D, 0xFF5E, 0xFFE0, 0xFFE1, 0xFFE2] + Array(0xFF61...0xFF9F)),
        "Big5": [0xAF, 0x2027, 0x2215, 0x2295, 0x2299, 0xFE51, 0xFE68, 0xFF5E, 0xFFE0, 0xFFE1, 0xFFE5],
        "GBK": Set([0x1E3F] + Array(0x9FB4...0x9FBB) + Array(0xFE10...0xFE19)),
        "gb18030": Set([0x1E3F, 0xE7C7] + Array(0x9FB4...0x9FBB) + Array(0xFE10...0xFE19)),
    ]

    /// Each row has an encoding, Python's codec, and the minimum number of non-ASCII characters that must
    /// agree. Python lacks some, such as the C1 controls of Microsoft's code pages.
    @Test(
        "Python decodes our legacy-encoded URL queries to the original, except for known differences",
        arguments: [
            ("IBM866", "cp866", 128), ("ISO-8859-2", "iso8859_2", 128), ("ISO-8859-3", "iso8859_3", 121),
            ("ISO-8859-4", "iso8859_4", 128), ("ISO-8859-5", "iso8859_5", 128),
            ("ISO-8859-6", "iso8859_6", 83),
            ("ISO-8859-7", "iso8859_7", 125), ("ISO-8859-8", "iso8859_8", 92),
            ("ISO-8859-8-I", "iso8859_8", 92),
            ("ISO-8859-10", "iso8859_10", 128), ("ISO-8859-13", "iso8859_13", 128),
            ("ISO-8859-14", "iso8859_14", 128), ("ISO-8859-15", "iso8859_15", 128),
            ("ISO-8859-16", "iso8859_16", 128), ("KOI8-R", "koi8_r", 128), ("KOI8-U", "koi8_u", 126),
            ("macintosh", "mac_roman", 128), ("windows-874", "cp874", 97), ("windows-1250", "cp1250", 123),
            ("windows-1251", "cp1251", 127), ("windows-1252", "cp1252", 123), ("windows-1253", "cp1253", 111),
            ("windows-1254", "cp1254", 121), ("windows-1255", "cp1255", 105), ("windows-1256", "cp1256", 128),
            ("windows-1257", "cp1257", 116), ("windows-1258", "cp1258", 119),
            ("x-mac-cyrillic", "mac_cyrillic", 128),
            ("GBK", "gb18030", 23_937), ("gb18030", "gb18030", 63_339), ("Big5", "big5hkscs", 14_308),
            ("EUC-JP", "euc_jp", 6_937), ("ISO-2022-JP", "iso2022_jp", 6_876), ("Shift_JIS", "cp932", 7_390),
            ("EUC-KR", "cp949", 17_048),
        ])
    func whatIsEncodedDecodesToTheSame(_ name: String, _ codec: String, _ agreed: Int) async throws {
        let encoding = try #require(URLQueryEncoding(label: name))
        // A line feed resets a stateful encoding to ASCII, and never occurs inside another character.
        let scalars = (UInt32(0x80)...0xFFFF).compactMap { Unicode.Scalar($0) }
        let text = scalars.reduce(into: "") { $0 += "\($1)\n" }
        let written = URLQueryEncoder.encode(text, as: encoding)
        let bytes = percentDecoded(written.span, written.indices)
        let pieces = bytes.split(separator: UInt8(ascii: "\n"))
        try #require(pieces.count == scalars.count)
        var lines = ""
        for (scalar, piece) in zip(scalars, pieces) where !piece.starts(with: "&#".utf8) {
            let digits = piece.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
            lines += "\(codec) \(String(scalar.value, radix: 16)) \(digits.joined())\n"
        }
        let answer = try await run("/usr/bin/python3", ["-I", Self.script], input: .text(lines))
        try #require(answer.ending == .exited(0), "\(answer.standardError)")
        let words = answer.standardOutput.split { $0 == " " || $0 == "\n" }.map { String($0) }
        try #require(words.count >= 3 && words[0] == codec)
        #expect(try #require(Int(words[1])) >= agreed)
        let different = Set(words[3...].compactMap { UInt32($0, radix: 16) })
        #expect(different.isSubset(of: Self.different[name] ?? []))
    }
}
