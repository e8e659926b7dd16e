import Foundation
import MocraMessagingFoundation
import TestSupport
import Testing

/// `summary` describes the other fields as their writer meant them, so a misreading cannot cancel out.
private struct Record: Codable, Equatable {
    var date: Date
    var data: Data
    var url: URL
    var id: UUID
    var amount: Decimal
    var wide: Int128
    var note: String?
    var counts: [Int: Int]
    var summary = ""

    init(_ random: inout SeededRandom) throws {
        let microseconds = Int.random(in: -1_000_000_000_000_000..<3_000_000_000_000_000, using: &random)
        date = Date(timeIntervalSinceReferenceDate: Double(microseconds) / 1e6)
        data = Data(randomBytes(&random).prefix(700))
        url = try #require(URL(string: "https://example.org/\(random.next())?q=a%20b"))
        id = unsafe UUID(uuid: unsafeBitCast((random.next(), random.next()), to: uuid_t.self))
        let digits = Int128.random(in: .min ... .max, using: &random) >> (random.next() % 127)
        amount = try #require(Decimal(string: "\(digits)e\(Int.random(in: -40..<40, using: &random))"))
        wide = Int128.random(in: .min ... .max, using: &random) >> (random.next() % 127)
        note = Bool.random(using: &random) ? nil : String(randomText(&random).prefix(300))
        counts = [:]
        for key in 0..<Int.random(in: 0..<80, using: &random) {
            counts[key * 7 - 99] = Int(random.next() >> 40)
        }
        summary = summarized
    }

    var summarized: String {
        let microseconds = Int((date.timeIntervalSinceReferenceDate * 1e6).rounded()) + 978_307_200_000_000
        let hexadecimal = data.map { String(Int($0) + 256, radix: 16).dropFirst() }.joined()
        let sum = counts.reduce(0) { $0 + $1.key * $1.value }
        return "\(microseconds) \(hexadecimal) \(url) \(id) \(amount) \(wide) \(note ?? "none") \(sum)"
    }
}

@Suite("MessagePack: the interoperable mode beside Python's msgpack")
struct MessagePackInteroperablePeerTests {
    private let peer = PythonPeer("Tests/Messaging/MocraMessagingTests/support/interoperable_peer.py")
    private let decoder = MessagePackDecoder(.interoperable)

    @Test("MessagePack records written by Python decode correctly", arguments: ["map", "array"])
    func weReadWhatPythonWrites(form: String) async throws {
        let records = try await peer.exchange(["make", form, "5", "200"])
        #expect(records.count == 200)
        for bytes in records {
            let record = try decoder.decode(Record.self, from: bytes)
            #expect(record.summarized == record.summary)
        }
    }

    @Test("Python decodes our MessagePack records correctly", arguments: ["map", "array"])
    func pythonReadsWhatWeWrite(form: String) async throws {
        var random = SeededRandom(seed: 7)
        var encoder = MessagePackEncoder(.interoperable)
        encoder.writesStructsAsArrays = form == "array"
        let records = try (0..<200).map { _ in try Record(&random) }
        let written = try records.map { try encoder.encode($0) }
        #expect(try await peer.exchange(["check", form], written) == written)
        #expect(try written.map { try decoder.decode(Record.self, from: $0) } == records)
    }

    @Test("a MessagePack record with any byte corrupted decodes or throws, without a crash")
    func damagedRecordsAreDecodedOrRefused() throws {
        var random = SeededRandom(seed: 3)
        var encoder = MessagePackEncoder(.interoperable)
        var refused = 0
        for _ in 0..<20 {
            var record = try Record(&random)
            record.data = Data([1])
            record.note = "a"
            record.counts = [1: 2]
            record.summary = ""
            encoder.writesStructsAsArrays.toggle()
            let bytes = try encoder.encode(record)
            for index in bytes.indices {
                var damaged = bytes
                damaged[index] = UInt8.random(in: 0...255, using: &random)
                do { _ = try decoder.decode(Record.self, from: damaged) } catch is DecodingError {
                    refused += 1
                }
            }
        }
        #expect(refused > 1_000)
    }
}
