// Tests exporting and importing dead letters as JSON Lines and MessagePack, including damaged input.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Dead letters as a stream")
struct DeadLetterStreamTests {
    private let source = MemoryStore()
    private let target = MemoryStore()

    private func filled(_ count: Int) throws -> DeadLetterStore {
        let letters = DeadLetterStore(source)
        var batch = StoreBatch()
        for number in 1...count {
            let letter = someLetter(number, body: Array(repeating: 10, count: number))
            DeadLetterStore.add(try letters.row(letter), to: &batch)
        }
        try source.write(batch, durably: true)
        return letters
    }

    private func exported(_ letters: DeadLetterStore, _ codec: EnvelopeCodec) throws -> [UInt8] {
        var bytes: [UInt8] = []
        let result = try letters.export(.init(), codec) { bytes += $0 }
        #expect(result.damaged.isEmpty)
        return bytes
    }

    /// Imports `bytes`, split into chunks of the given `sizes`.
    private func imported(
        _ bytes: [UInt8], _ policy: DeadLetterImportPolicy = .refuse, sizes: [Int]? = nil,
        stream: DeadLetterStream = .init()
    ) async throws -> DeadLetterImport {
        let writer = StoreWriter(target, syncMode: .fsync)
        var (rest, sizes) = (bytes[...], sizes ?? [bytes.count])
        let result: DeadLetterImport
        do {
            result = try await DeadLetterStore(target).importDeadLetters(policy, by: writer, stream: stream) {
                guard !rest.isEmpty else { return nil }
                let size = sizes.isEmpty ? rest.count : sizes.removeFirst()
                defer { rest = rest.dropFirst(size) }
                return Array(rest.prefix(size))
            }
        } catch {
            await writer.stop()
            throw error
        }
        await writer.stop()
        return result
    }

    @Test(arguments: EnvelopeCodec.allCases) func `exported dead letters import unchanged, and only once`(
        codec: EnvelopeCodec
    ) async throws {
        let seed = UInt64.random(in: 0...(.max))
        var random = SeededRandom(seed: seed)
        let letters = try filled(40)
        let bytes = try exported(letters, codec)
        if codec == .json { #expect(bytes.count { $0 == 10 } == 40) }
        let first = try await imported(bytes, sizes: random.splits(of: bytes.count, most: 700))
        #expect(first.added == 40 && first.present == 0 && first.faults.isEmpty, "seed \(seed)")
        #expect(try DeadLetterStore(target).list(.init()) == letters.list(.init()))
        let again = try await imported(bytes)
        #expect(again.added == 0 && again.present == 40)
        // An import does not overwrite an existing dead letter with another version of it.
        var other = someLetter(3)
        other.message.text = "another"
        let changed = try await imported(other.record(codec))
        #expect(changed.present == 1)
        #expect(try DeadLetterStore(target).letter(other.id)?.message.text == "503 three times\nin a row")
        #expect(try exported(DeadLetterStore(target), codec) == bytes)
    }

    @Test(arguments: EnvelopeCodec.allCases) func `a duplicate dead letter is imported once`(
        codec: EnvelopeCodec
    ) async throws {
        let record = someLetter(1).record(codec)
        let result = try await imported(record + record)
        #expect(result.added == 1 && result.present == 1)
    }

    @Test func `a dead letter exports as one line of readable JSON`() throws {
        let line = String(decoding: someLetter(7).record(.json), as: UTF8.self)
        for text in [
            "\"error\":\"http_503\"", "\"url\":\"http://a.example/page/7", "\"node_id\":\"node-1\"",
            "\"history\":[[1000,\"http_503\",\"busy 0\",503]",
        ] {
            #expect(line.contains(text), "\(text) in \(line)")
        }
        #expect(line.hasSuffix("}\n"))
    }

    @Test func `a dead-letter import skips or refuses bad lines, and gives their numbers`() async throws {
        let good = [someLetter(1), someLetter(2), someLetter(3)].map {
            String(decoding: $0.record(.json), as: UTF8.self)
        }
        let cut = String(good[0].dropLast(40)) + "\n"
        let foreign = "{\"level\":\"info\",\"message\":\"hello\"}\n"
        let text =
            "\n" + good[0] + cut + foreign + "not json at all\n" + good[1] + "\u{0}\n[1]\n  \n"
            + good[2].dropLast()
        let skipped = try await imported(Array(text.utf8), .skip)
        #expect(skipped.added == 3 && !skipped.isRefused)
        #expect(skipped.faults.map(\.number) == [3, 4, 5, 7, 8])
        #expect(skipped.faults.allSatisfy { $0.description.hasPrefix("record \($0.number): ") })
        let refused = try await imported(Array(text.utf8), .refuse)
        #expect(refused.isRefused && refused.faults.map(\.number) == [3])
        #expect(refused.added == 0 && refused.present == 1)
    }

    @Test func `a dead-letter import rejects a message that is not a dead letter`() async throws {
        let envelope = Envelope(
            .task, namespace: "", module: "m", node: "n", id: UUIDv7(high: 1, low: 1), created: 1)
        for codec in EnvelopeCodec.allCases {
            let result = try await imported(envelope.encoded(codec))
            #expect(result.added == 0 && result.faults.count == 1)
        }
    }

    @Test func `a dead-letter import stops at damaged MessagePack and reports it`() async throws {
        let (one, two) = (someLetter(1).record(.messagePack), someLetter(2).record(.messagePack))
        let result = try await imported(one + [0xc1, 0xc1] + two, .skip, sizes: [one.count - 3, 4, 1])
        #expect(result.added == 1 && result.faults.map(\.number) == [2])
        #expect(result.faults.first?.reason.contains("was not read") == true)
        let cut = try await imported(one + two.dropLast(), .skip)
        #expect(cut.added == 0 && cut.present == 1 && cut.faults.map(\.number) == [2])
    }

    @Test func `a dead-letter import rejects records above its size limit`() async throws {
        let small = DeadLetterStream(recordBytesMax: 5_000)
        let endless = [UInt8](repeating: UInt8(ascii: "x"), count: 20_000)
        let line = someLetter(1).record(.json)
        let lines = try await imported(
            endless + [10] + line, .skip, sizes: Array(repeating: 999, count: 40), stream: small)
        #expect(lines.added == 1 && lines.faults.map(\.number) == [1])
        // A map whose value claims to be a 4 GiB string.
        let map: [UInt8] = [0x81, 0x00, 0xdb, 0xff, 0xff, 0xff, 0xff] + endless
        let maps = try await imported(map, .skip, sizes: Array(repeating: 999, count: 30), stream: small)
        #expect(maps.added == 0 && maps.faults.count == 1)
        // A payload that claims to decompress to a terabyte.
        var bomb = Envelope(
            .deadLetter, namespace: "", module: "m", node: "n", id: UUIDv7(high: 1, low: 9), created: 1)
        bomb.payload = .zstd([1, 2, 3], byteCount: 1 << 40)
        let bombs = try await imported(bomb.encoded(.messagePack), .skip)
        #expect(bombs.added == 0 && bombs.faults.count == 1)
    }

    @Test func `empty input imports no dead letters and reports no error`() async throws {
        #expect(try await imported([]) == DeadLetterImport())
        #expect(try await imported(Array("\n\n \r\n".utf8)) == DeadLetterImport())
    }

    @Test func `importing a randomly damaged export adds no extra dead letters`() async throws {
        let seed = UInt64.random(in: 0...(.max))
        var random = SeededRandom(seed: seed)
        let whole = someLetter(1).record(.json) + someLetter(2).record(.json)
        let maps = someLetter(1).record(.messagePack) + someLetter(2).record(.messagePack)
        for round in 0..<300 {
            var bytes = round % 2 == 0 ? whole : maps
            for _ in 0..<Int.random(in: 1...4, using: &random) {
                bytes[Int.random(in: 0..<bytes.count, using: &random)] = UInt8.random(
                    in: 0...255, using: &random)
            }
            let result = try await imported(bytes, .skip, sizes: random.splits(of: bytes.count, most: 300))
            // If the first byte is not MessagePack, the input is read as lines.
            let most = 2 + bytes.count { $0 == 10 }
            guard result.added + result.present + result.faults.count <= most, result.added <= 2 else {
                Issue.record("seed \(seed), round \(round): \(result)")
                return
            }
        }
    }

    @Test func `a limited export writes the newest dead letters, oldest first`() throws {
        let letters = try filled(20)
        var filter = DeadLetter.Filter()
        filter.limit = 3
        var found: [UInt64] = []
        let result = try letters.export(filter, .messagePack) {
            found.append(try DeadLetter(record: $0).id.low & 0xff)
        }
        #expect(result.written == 3 && found == [18, 19, 20])
        struct Full: Error {}
        var written = 0
        #expect(throws: Full.self) {
            _ = try letters.export(.init(), .json) { _ in
                if written == 2 { throw Full() }
                written += 1
            }
        }
        #expect(written == 2)
    }
}
