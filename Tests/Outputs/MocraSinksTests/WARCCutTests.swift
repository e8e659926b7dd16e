import MocraFastPath
import TestSupport
import Testing

@testable import MocraSinks

@Suite(.timeLimit(.minutes(5)))
struct WARCCutTests {
    private func record(_ name: String) -> [UInt8] {
        let head = "WARC/1.0\r\nWARC-Date: 2026\r\nWARC-Target-URI: http://a.test/\(name)/WARC/1.0\r\n"
        return Array((head + "WARC-Type: resource\r\nContent-Length: 4\r\n\r\ntext\r\n\r\n").utf8)
    }

    private func read(_ bytes: [UInt8], in directory: TemporaryDirectory) throws -> (
        urls: [String], cuts: Int
    ) {
        var reader = try WARCReader(path: try directory.write("a.warc", bytes))
        var result: (urls: [String], cuts: Int) = ([], 0)
        while true {
            let (entry, skipped) = try reader.nextIntact()
            if skipped != nil { result.cuts += 1 }
            guard let entry else { return result }
            result.urls.append(entry.record.url ?? "")
        }
    }

    @Test func `a cut at any byte of a record is reported, although another archive follows`() throws {
        let directory = try TemporaryDirectory()
        let expected = ["a", "c"].map { "http://a.test/\($0)/WARC/1.0" }
        #expect(try read(record("a") + record("c"), in: directory) == (expected, 0))
        for length in 1..<record("b").count - 4 {
            let (urls, cuts) = try read(record("a") + record("b").prefix(length) + record("c"), in: directory)
            #expect(urls == expected && cuts == 1, "cut at \(length)")
        }
    }

    @Test func `a mutated zstd archive gives its intact records, or an error`() throws {
        let directory = try TemporaryDirectory()
        guard var packer = FramePacker(.zstd) else { throw TestSupportError("no memory") }
        var file: [UInt8] = []
        for name in ["a", "b", "c", "d"] {
            let bytes = record(name)
            var frame: [UInt8] = []
            #expect(packer.pack(bytes.span, into: &frame))
            file += frame
        }
        #expect(try read(file, in: directory).urls.count == 4)
        var random = SeededRandom(seed: 2)
        for _ in 0..<500 {
            var bytes = file
            bytes[Int.random(in: 4..<bytes.count, using: &random)] = UInt8.random(in: 0...255, using: &random)
            if Bool.random(using: &random) {
                bytes.insert(
                    contentsOf: WARCDecompressor.dictionarySignature,
                    at: Int.random(in: 4..<bytes.count, using: &random))
            }
            do {
                let (urls, cuts) = try read(bytes, in: directory)
                #expect(urls.count == 4 || urls.count < 4 && cuts > 0)
            } catch is WARCError {}
        }
    }
}
