import Foundation
import MocraExtraction
import MocraFastPath
import TestSupport
import Testing

@Suite("The Encoding Standard")
struct EncodingStandardTests {
    private func text(_ bytes: [UInt8], _ label: String) throws -> String {
        let encoding = try #require(CharacterEncoding(label: label))
        let result = encoding.decode(bytes.span)
        let decoded = try #require(result)
        return try #require(String(validating: decoded, as: UTF8.self))
    }

    @Test(
        "an invalid sequence takes neither the next character nor markup with it",
        arguments: [
            ("big5", [0xA3, 0xE1, 0x81, 0xA1, 0xBC, 0xDA], "€\u{FFFD}歐"),
            ("big5", [0x81, 0x3C], "\u{FFFD}<"),
            ("big5", [0x88, 0x62], "\u{CA}\u{304}"), ("euc-jp", [0xA9, 0xA1, 0xFC, 0xE2], "\u{FFFD}髙"),
            ("euc-jp", [0x8F, 0xB0, 0x3C], "\u{FFFD}<"), ("euc-kr", [0xC9, 0xA1, 0xB0, 0xA1], "\u{FFFD}가"),
            ("shift_jis", [0x85, 0x9F, 0x82, 0xA0, 0x82], "\u{FFFD}あ\u{FFFD}"),
            ("gbk", [0x80, 0x81, 0x30, 0x3C], "€\u{FFFD}0<"),
            ("gb18030", [0x90, 0x30, 0x81, 0x30], "\u{10000}"),
            ("iso-2022-jp", Array("\u{1B}$B$\"\u{1B}(I1\u{1B}(B\u{1B}(Ba".utf8), "あｱ\u{FFFD}a"),
            ("windows-1255", [0xF9, 0xEC, 0xE5, 0xED], "שלום"),
        ] as [(String, [UInt8], String)])
    func errors(label: String, bytes: [UInt8], expected: String) throws {
        #expect(try Array(text(bytes, label).unicodeScalars) == Array(expected.unicodeScalars))
    }

    @Test("random bytes decode to UTF-8 of bounded length")
    func randomBytes() throws {
        var state: UInt64 = 1
        let likely: [UInt8] = Array("\u{1B}$(BIJ09<".utf8) + [0x81, 0x8E, 0x8F, 0xA1, 0xFE]
        for label in ["big5", "gb18030", "euc-jp", "iso-2022-jp", "shift_jis", "euc-kr", "windows-874"] {
            for length in 0..<400 {
                let bytes: [UInt8] = (0..<length % 40).map { _ in
                    state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                    return state >> 63 == 0
                        ? UInt8(state >> 40 & 0xFF) : likely[Int(state >> 40) % likely.count]
                }
                #expect(try text(bytes, label).utf8.count <= 3 * bytes.count)
            }
        }
    }

    @Test(
        "every entry of every index is decoded",
        .enabled(if: TestData.directory("encoding") != nil, "the encoding test data is absent"))
    func indexes() throws {
        let path = try #require(TestData.directory("encoding")) + "/indexes.json"
        let json = try JSONSerialization.jsonObject(with: Data(contentsOf: URL(fileURLWithPath: path)))
        let indexes = try #require(json as? [String: [Any]])
        func pair(_ pointer: Int, _ width: Int, lead: Int = 0x81, later: Int) -> [Int] {
            [pointer / width + lead, pointer % width + (pointer % width < 0x3F ? 0x40 : later)]
        }
        func cell(_ pointer: Int, _ first: Int) -> [Int] { [pointer / 94 + first, pointer % 94 + first] }
        var tables: [(label: String, index: String, bytes: (Int) -> [Int]?)] = [
            ("gbk", "gb18030", { pair($0, 190, later: 0x41) }),
            ("big5", "big5", { pair($0, 157, later: 0x62) }),
            ("euc-kr", "euc-kr", { [$0 / 190 + 0x81, $0 % 190 + 0x41] }),
            ("shift_jis", "jis0208", { pair($0, 188, lead: $0 < 0x1F * 188 ? 0x81 : 0xC1, later: 0x41) }),
            ("euc-jp", "jis0208", { $0 < 8_836 ? cell($0, 0xA1) : nil }),
            ("euc-jp", "jis0212", { [0x8F] + cell($0, 0xA1) }),
            ("iso-2022-jp", "jis0208", { $0 < 8_836 ? [0x1B, 0x24, 0x42] + cell($0, 0x21) : nil }),
        ]
        for (name, index) in indexes where index.count == 128 { tables.append((name, name, { [$0 + 0x80] })) }
        #expect(tables.count == 34)
        for table in tables {
            let encoding = try #require(CharacterEncoding(label: table.label))
            var wrong: [Int] = []
            for (pointer, entry) in try #require(indexes[table.index]).enumerated() {
                guard let scalar = (entry as? Int).flatMap(Unicode.Scalar.init),
                    let numbers = table.bytes(pointer)
                else { continue }
                let bytes = numbers.map { UInt8($0) }
                if encoding.decode(bytes.span) != Array(String(scalar).utf8) { wrong.append(pointer) }
            }
            #expect(wrong.isEmpty, "\(table.label)")
        }
    }
}
