// Complete, truncated and hostile WARC files must give records, or an error with a position.
import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraSinks

@Suite("Sinks: reading archives", .timeLimit(.minutes(5)))
struct SinksWARCReaderTests {
    private let ids = UUIDv7Generator()

    private func record(_ number: Int, bytes: Int) -> WARCRecord {
        var record = WARCRecord(
            .resource, id: ids.next(), date: .now(),
            block: (0..<bytes).map { UInt8(truncatingIfNeeded: ($0 &* 31 &+ number) >> 2) })
        record.fields.append(("WARC-Target-URI", "http://a.test/\(number)"))
        return record
    }

    private func packed(_ bytes: [UInt8]) throws -> [UInt8] {
        guard var packer = FramePacker(.gzip) else { throw TestSupportError("no memory") }
        var member: [UInt8] = []
        #expect(packer.pack(bytes.span, into: &member))
        return member
    }

    private func read(
        _ bytes: [UInt8], blockBytesMax: Int = 1 << 30
    ) throws -> (entries: [WARCReader.Entry], error: WARCError?) {
        let directory = try TemporaryDirectory()
        var entries: [WARCReader.Entry] = []
        do throws(WARCError) {
            let path: String
            do { path = try directory.write("a.warc", bytes) } catch {
                throw .cannotRead(path: "", reason: "")
            }
            var reader = try WARCReader(path: path, blockBytesMax: blockBytesMax)
            while let entry = try reader.next() { entries.append(entry) }
            return (entries, nil)
        } catch {
            return (entries, error)
        }
    }

    /// The file has gzip members of varied sizes. Some contain gzip files, and some are damaged.
    @Test(arguments: TestSize.first(2, of: 1...20 as ClosedRange<UInt64>))
    func `a WARC file reads the same with and without read-ahead`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let noise = (0..<800_000).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        var file: [UInt8] = []
        while file.count < 4 << 20 {
            let size = [10, 3_000, 70_000, 70_000, 800_000].randomElement(using: &random) ?? 0
            let block = try packed(record(0, bytes: 100).bytes) + noise.prefix(size)
            let outer = WARCRecord(.resource, id: ids.next(), date: .now(), block: block)
            file += try #require(FramePackers.storedGzip.pack(outer.bytes))
        }
        for _ in 0..<(seed - 1) * 2 { file[Int.random(in: 100..<file.count, using: &random)] ^= 0x55 }
        let directory = try TemporaryDirectory()
        let path = try directory.write("a.warc.gz", Array(file.dropLast(Int(seed) - 1)))
        let outcomes = try [false, true].map { readsAhead in
            var reader = try WARCReader(path: path, readsAhead: readsAhead)
            var outcome: [String] = []
            while true {
                let (entry, skipped) = try reader.nextIntact()
                if let skipped { outcome.append("\(skipped)") }
                guard let entry else { return outcome }
                let digest = SHA1Digest(of: entry.record.block.span).base32
                outcome.append("\(entry.offset) \(entry.length ?? -1) \(digest)")
            }
        }
        #expect(outcomes[0].count > 4 && outcomes[0] == outcomes[1])
        let handle = try #require(FileHandle(forReadingAtPath: path))
        var ahead = try #require(GzipReadAhead(handle.fileDescriptor))
        let offsets = outcomes[0].compactMap { Int($0.prefix { $0 != " " }) }
        let found = offsets.count { ahead.member(at: $0) != nil }
        #expect(found > offsets.count / 2)
    }

    @Test func `the WARC reader's skim mode skips only large, separately gzipped response bodies`() throws {
        func bytes(_ kind: WARCRecord.Kind, _ size: Int) -> [UInt8] {
            WARCRecord(kind, id: ids.next(), date: .now(), block: Array(repeating: 65, count: size)).bytes
        }
        let large = bytes(.response, 20_000)
        let members = [large, bytes(.response, 9), bytes(.metadata, 30_000), large + large, large]
        let directory = try TemporaryDirectory()
        let path = try directory.write("a.warc.gz", try members.flatMap(packed))
        var reader = try WARCReader(path: path, readsAhead: true, skims: true)
        var sizes: [Int] = []
        while let entry = try reader.next(checksLength: true) { sizes.append(entry.record.block.count) }
        #expect(sizes == [0, 9, 30_000, 20_000, 20_000, 0])
    }

    /// Sizes near the boundaries of chunks and fields.
    private static let sizes = [0, 1, 700, 65_000, 65_535, 65_536, 65_537, 200_000, 3]

    @Test(arguments: ["plain", "member", "whole"])
    func `plain and gzipped WARC records are read back unchanged`(kind: String) throws {
        let records = Self.sizes.enumerated().map { record($0, bytes: $1) }
        let parts = records.map(\.bytes)
        let bytes: [UInt8] =
            switch kind {
            case "plain": parts.flatMap { $0 }
            case "member": try parts.flatMap(packed)
            default: try packed(parts.flatMap { $0 })
            }
        let (entries, error) = try read(bytes)
        #expect(error == nil)
        #expect(entries.map(\.record.block) == records.map(\.block))
        #expect(entries.map(\.record.url) == records.map(\.url))
        var offset = 0
        for entry in entries where kind != "whole" {
            #expect(entry.offset == offset)
            offset += try #require(entry.length)
        }
        if kind == "whole" {
            #expect(entries.allSatisfy { $0.length == nil && $0.offset == 0 })
        } else {
            #expect(offset == bytes.count)
        }
        let cut = try read(bytes, blockBytesMax: 10)
        #expect(cut.error == nil)
        #expect(cut.entries.map(\.record.block) == records.map { $0.block.prefix(10) })
        #expect(cut.entries.map(\.isCut) == records.map { $0.block.count > 10 })
    }

    @Test(arguments: [false, true]) func `a WARC file truncated at any byte yields its complete records`(
        isPacked: Bool
    ) throws {
        let parts = try (0..<3).map { number in
            let bytes = record(number, bytes: 90).bytes
            return isPacked ? try packed(bytes) : bytes
        }
        let ends = parts.indices.map { parts[...$0].map(\.count).reduce(0, +) }
        let bytes = parts.flatMap { $0 }
        for length in 0..<bytes.count {
            let (entries, error) = try read(Array(bytes[..<length]))
            #expect(entries.count { $0.length != nil } == ends.count { $0 <= length })
            if isPacked { #expect((error == nil) == ([0] + ends).contains(length)) }
        }
    }

    @Test(arguments: [
        "x", "WARC/1.1\r\n\r\n", "WARC/1.1\r\nContent-Length: -1\r\n\r\n", "HTTP/1.1 200 OK\r\n\r\n",
        "WARC/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab\r\n\r\n",
        "WARC/1.1\r\nContent-Length: 99999999999999999999\r\n\r\n",
        "WARC/1.1\r\nContent-Length: 9223372036854775807\r\n\r\nab",
        "WARC/1.1\r\nContent-Length: +1\r\n\r\na\r\n\r\n",
        "WARC/1.1\r\nContent-Length:\r\n\r\n", "WARC/1.1\r\nContent-Length: 5\r\n",
    ])
    func `the WARC reader refuses input that is not a WARC record`(text: String) throws {
        for bytes in [Array(text.utf8), try packed(Array(text.utf8))] {
            let (entries, error) = try read(bytes)
            #expect(entries.isEmpty && error != nil)
        }
    }

    @Test func `a WARC record with endless header fields is reported as damaged`() throws {
        let endless = Array(("WARC/1.1\r\n" + String(repeating: "A: b\r\n", count: 1 << 20)).utf8)
        for bytes in [endless, try packed(endless)] {
            guard case .damaged = try read(bytes).error else {
                Issue.record("it was read")
                continue
            }
        }
        // A file of only newlines gives no records and no error.
        let (entries, error) = try read(try packed([UInt8](repeating: 10, count: 50 << 20)))
        #expect(entries.isEmpty && error == nil)
    }

    @Test func `randomly damaged WARC files do not crash the reader`() throws {
        var random = SeededRandom(seed: 7)
        let bytes = try (0..<4).flatMap { try packed(record($0, bytes: 300).bytes) }
        let plain = (0..<4).flatMap { record($0, bytes: 300).bytes }
        for _ in 0..<600 {
            for original in [bytes, plain] {
                var damaged = original
                for _ in 0..<Int.random(in: 1...4, using: &random) {
                    damaged[Int.random(in: 0..<damaged.count, using: &random)] = .random(
                        in: 0...255, using: &random)
                }
                _ = try read(damaged)
            }
        }
    }

    @Test(arguments: [false, true]) func `damage to one WARC record leaves the others readable`(
        isPacked: Bool
    ) throws {
        var random = SeededRandom(seed: 11)
        let directory = try TemporaryDirectory()
        let records = (0..<5).map { record($0, bytes: 200) }
        let intact = try records.map { isPacked ? try packed($0.bytes) : $0.bytes }
        for round in 0..<400 {
            var parts = intact
            let start = Int.random(in: 0..<parts[2].count, using: &random)
            let end = round % 3 == 0 ? parts[2].count : min(parts[2].count, start + round % 7)
            let noise = (0..<round % 5).map { _ in UInt8.random(in: 0...255, using: &random) }
            parts[2].replaceSubrange(start..<end, with: noise)
            var reader = try WARCReader(path: try directory.write("a.warc", Array(parts.joined())))
            var blocks: [ArraySlice<UInt8>] = []
            while let entry = try reader.nextIntact().entry { blocks.append(entry.record.block) }
            let lost = [0, 1, 3, 4].filter { !blocks.contains(records[$0].block) }
            #expect(lost == [], "round \(round), bytes \(start)..<\(end)")
        }
    }

    @Test(
        arguments: [
            ("5\r\nhello\r\n0\r\n\r\n", "hello"), ("5;x=y\r\nhello\r\n3\r\nabc\r\n0\r\n\r\n", "helloabc"),
            ("5\r\nhel", "hel"), ("hello", nil), ("zz\r\nhello", nil), ("-5\r\nhello", nil), ("", nil),
            ("ffffffffffffffff\r\nhello", nil), ("FFFFFFF\r\nhello", "hello"),
        ] as [(String, String?)])
    func `a chunked HTTP body from another tool's WARC is decoded`(body: String, data: String?) {
        #expect(
            HTTPHead.unchunked(Array(body.utf8)).map { String(decoding: $0.bytes, as: UTF8.self) } == data)
    }

    @Test(
        arguments: [
            ("A: b\r\nContent-Length: 5\r\n", nil),
            ("A: b\r\n", nil),
            ("Content-Length: 9\r\nA: b\r\n", "X-Crawler-Content-Length: 9\r\nA: b\r\nContent-Length: 5\r\n"),
            (
                "transfer-encoding: chunked\r\nContent-Encoding:gzip\r\n",
                "X-Crawler-transfer-encoding: chunked\r\nX-Crawler-Content-Encoding:gzip\r\n"
                    + "Content-Length: 5\r\n"
            ),
            ("Content-Encoding: identity\r\n", nil),
        ] as [(String, String?)])
    func `archived HTTP headers match the stored body, and the originals are recoverable`(
        fields: String, stored: String?
    ) throws {
        let head = Array("HTTP/1.1 200 Fine\r\n\(fields)\r\n".utf8)
        let found = HTTPHead.forStoredBody(head, bodyBytes: 5)
        #expect(String(decoding: found, as: UTF8.self) == "HTTP/1.1 200 Fine\r\n\(stored ?? fields)\r\n")
        let read = try #require(HTTPHead.read(found + Array("hello".utf8)))
        #expect(read.status == 200 && read.end == found.count)
        let received = HTTPHead.asReceived(read.fields).map { "\($0.name): \($0.value)" }.sorted()
        #expect(
            received
                == fields.split(separator: "\r\n").map { String($0.replacing(":gzip", with: ": gzip")) }
                .sorted())
    }
}
