import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraModel

/// Reads the bytes as a file with this name.
func seedList(_ bytes: [UInt8], name: String = "a") throws -> SeedList {
    let directory = try TemporaryDirectory()
    try Data(bytes).write(to: URL(fileURLWithPath: directory.file(name)))
    return try withExtendedLifetime(directory) { try SeedList(path: directory.file(name)) }
}

@Suite("Reading large seed lists")
struct SeedReadingTests {
    @Test
    func `a UTF-8 or UTF-16 seed file gives the same lines when it is read in chunks of any size`() throws {
        let text = "\u{FEFF}a😀\r\n\rb\n\r\né😀😀\rlast\u{1A}"
        let little = text.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        let big = text.utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        for bytes in [Array(text.utf8), little, big] {
            for size in 1...bytes.count {
                var decoder = LineDecoder(name: "a")
                var cursor = LineCursor([])
                var lines: [String] = []
                for start in stride(from: 0, through: bytes.count, by: size) {
                    let chunk = Array(bytes[start...].prefix(size))
                    cursor.append(try decoder.decode(chunk, isLast: chunk.count < size))
                    while let line = cursor.popFirst() { lines.append("\(line.number) \(line.text)") }
                }
                #expect(lines == ["1 a😀", "2 ", "3 b", "4 ", "5 é😀😀", "6 last"], "size \(size)")
            }
        }
    }

    @Test(arguments: [
        ("shift_jis", [0x95, 0x5C, 0x83, 0x7C] as [UInt8], "表ポ"), ("windows-1252", [0xE9, 0x80], "é€"),
        ("gb18030", [0x81, 0x30, 0x81, 0x30], "\u{80}"),
        ("iso-2022-jp", [0x1B, 0x24, 0x42, 0x24, 0x22, 0x1B, 0x28, 0x42], "あ"),
    ])
    func `a named encoding gives the same lines in chunks of any size`(
        label: String, cell: [UInt8], text: String
    ) throws {
        let bytes: [UInt8] = cell + [0x2C] + cell + [0x0D, 0x0A] + cell
        for size in 1...bytes.count {
            var decoder = LineDecoder(name: "a", encoding: try #require(CharacterEncoding(label: label)))
            var decoded: [UInt8] = []
            for start in stride(from: 0, through: bytes.count, by: size) {
                let chunk = Array(bytes[start...].prefix(size))
                decoded += try decoder.decode(chunk, isLast: chunk.count < size)
            }
            #expect(TextFile.lines(of: decoded).map(\.text) == ["\(text),\(text)", text], "size \(size)")
        }
    }

    @Test
    func `a CSV seed list keeps its rows, line numbers and multi-line cells across read buffers`() throws {
        var text = "note,url\r\n"
        let padding = String(repeating: "x", count: 300)
        for row in 0..<600 {
            text += row % 2 == 0 ? "\"a\r\n\(padding)\",h\(row).test\r\n" : "\(padding),h\(row).test\r\n"
        }
        text += "n,ftp://bad.test/\r\nn,last.test,extra"
        let directory = try TemporaryDirectory()
        let file = try TextReader(path: try directory.write("a.csv", text), bytesMax: 1 << 20)
        var reader = try SeedReader(file, lookaheadBytes: 1_024)
        #expect(!file.isAtEnd)
        var hosts: [String] = []
        while let seed = try reader.next() { hosts.append(String(seed.url.host)) }
        #expect(hosts == (0..<600).map { "h\($0).test" } + ["last.test"])
        #expect(reader.problems.map { $0.prefix(9) } == ["line 902:"])
        #expect(reader.warnings.map { $0.prefix(9) } == ["line 903 "])
    }

    @Test func `a JSON seed list with random text gives the same entries in chunks of any size`() {
        var random = SeededRandom(seed: 85)
        let parts = [
            "[", "]", "{", "}", ",", ":", "\"", "\\", "\n", "\r", " ", "#", "1", "null", "é", "\"url\":",
            "\"a.test\"", "{\"url\":\"b.test\",\"n\":[1]}",
        ]
        for _ in 0..<2_000 {
            let start = Array(
                (Bool.random(using: &random) ? "[\"a.test\",\n" : "{\"url\":\"a.test\"}\n").utf8)
            let rest = Array((0..<20).map { _ in parts.randomElement(using: &random) ?? "" }.joined().utf8)
            let found = [rest.count, Int.random(in: 1...7, using: &random)].map { size in
                var (parser, inputs) = (JSONSeedParser(start, isLast: false, column: nil), [ListInput]())
                for offset in stride(from: 0, to: rest.count, by: size) {
                    parser.append(Array(rest[offset...].prefix(size)), isLast: offset + size >= rest.count)
                    while parser.remainingCount > 0 {
                        if let input = parser.parseInput() { inputs.append(input) }
                    }
                }
                return inputs
            }
            #expect(found[0] == found[1] && found[0].first?.isValid == true)
            #expect(zip(found[0], found[0].dropFirst()).allSatisfy { $0.line < $1.line })
        }
    }

    /// Indentation takes a row off the fast path without changing its meaning.
    @Test(arguments: ["", "1,"]) func `the fast and general seed list parsers agree on random input`(
        prefix: String
    ) throws {
        var random = SeededRandom(seed: 23)
        let parts = [
            "http://", "HTTPS://", "a", "b", "A", "1", ".", ".", ".test", ".csv", "-", "_", ":", ":81", "/",
            "?",
            "#", "@", "localhost", "url", "é", "[::1]", "\"", "\"a.test\"", ",",
        ]
        let cells = (0..<1_500).map { _ in
            (0..<Int.random(in: 1...4, using: &random)).map { _ in parts.randomElement(using: &random) ?? "" }
                .joined()
        }
        let head =
            (prefix.isEmpty ? "url\n" : "rank,url\n") + String(repeating: prefix + "a.test\n", count: 200)
        let lists = try ["\n", "\n "].map { gap in
            try seedList(Array((head + cells.map { gap + prefix + $0 }.joined()).utf8))
        }
        #expect(lists[0].urls == lists[1].urls && lists[0].urls.count > 250)
        #expect(lists[0].problems == lists[1].problems && lists[0].warnings == lists[1].warnings)
        for cell in cells where cell.last?.isLetter == true {
            #expect(SeedList.addingScheme(to: cell).map { $0 + "/" } == SeedList.addingScheme(to: cell + "/"))
        }
    }
}
