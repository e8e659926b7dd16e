import Foundation
import MocraMessagingFoundation
import TestSupport
import Testing

private func written(_ value: some Encodable, _ mode: MessagePackMode = .interoperable) throws
    -> MessagePackValue
{
    try tree(MessagePackEncoder(mode).encode(value))
}

private func read<Value: Decodable>(_ type: Value.Type, _ value: MessagePackValue) throws -> Value {
    try MessagePackDecoder(.interoperable).decode(type, from: encoded { $0.write(value) })
}

@Suite("MessagePack: the interoperable mode")
struct MessagePackInteroperableTests {
    @Test("the standard MessagePack mode encodes Date and Data in their default Codable forms")
    func standardMessagePackModeEncodesDatesAndDataAsCodableDoes() throws {
        #expect(try written(Date(timeIntervalSinceReferenceDate: 5), .standard) == .double(5))
        #expect(try written(Data([1, 2]), .standard) == .array([.integer(1), .integer(2)]))
        #expect(try written([7: true], .standard) == .map([.init(.string("7"), .boolean(true))]))
        #expect(
            try MessagePackDecoder(.standard).decode(from: [5]) == Date(timeIntervalSinceReferenceDate: 5))
    }

    @Test(
        "a Date is encoded as a MessagePack timestamp",
        arguments: [
            (1_700_000_000, 0), (1_700_000_000, 123_000_000), (1_700_000_000, 999_999_000), (-2, 500_000_000),
        ])
    func aDateIsATimestamp(seconds: Int64, nanoseconds: UInt32) throws {
        let moment = MessagePackValue.timestamp(.init(seconds: seconds, nanoseconds: nanoseconds))
        let date = try read(Date.self, moment)
        #expect(abs(date.timeIntervalSince1970 - Double(seconds) - Double(nanoseconds) / 1e9) < 1e-6)
        #expect(try written(date) == moment)
    }

    @Test("a Date survives a MessagePack round trip exactly")
    func datesSurviveExactly() throws {
        var random = SeededRandom(seed: 1)
        for _ in 0..<1_000 {
            let seconds =
                Double.random(in: 1e7...1e11, using: &random) * (Bool.random(using: &random) ? 1 : -1)
            let date = Date(timeIntervalSinceReferenceDate: seconds)
            #expect(try read(Date.self, written(date)) == date)
        }
    }

    @Test("a Date decodes from MessagePack given as Unix seconds or as an RFC 3339 string")
    func aDateMayBeUnixSecondsOrText() throws {
        let date = Date(timeIntervalSince1970: 1_700_000_000)
        #expect(try read(Date.self, .integer(1_700_000_000)) == date)
        #expect(try read(Date.self, .double(1_700_000_000.5)) == date + 0.5)
        #expect(try read(Date.self, .string("2023-11-14T22:13:20Z")) == date)
        #expect(try read(Date.self, .string("2023-11-14T23:13:20.250000+01:00")) == date + 0.25)
        let invalid: [MessagePackValue] = [
            .string("2023-11-14T22:13:20"), .string("2023-11-14T22:13:20Z!"), .string(""), .double(.nan),
            .boolean(true), .extension(1, [0, 0, 0, 0]),
        ]
        for value in invalid {
            #expect(throws: DecodingError.self, "\(value)") { try read(Date.self, value) }
        }
    }

    @Test(
        "encoding an out-of-range Date as MessagePack throws an error with its coding path",
        arguments: [Double.nan, .infinity, -1e19])
    func aDateOutOfRangeIsAnErrorWithItsPath(seconds: Double) throws {
        let error = #expect(throws: EncodingError.self) {
            try written(["at": [Date(timeIntervalSince1970: seconds)]])
        }
        guard case .invalidValue(_, let context) = try #require(error) else { return }
        #expect(context.codingPath.map(\.stringValue) == ["at", "0"])
    }

    @Test("Data is encoded as MessagePack binary", arguments: [0, 1, 14, 255, 256, 70_000])
    func dataIsABinary(count: Int) throws {
        let slice = Data((0...count).map { UInt8(truncatingIfNeeded: $0) }).dropFirst()
        let binary = MessagePackValue.binary([UInt8](slice))
        #expect(try written([slice, nil, slice]) == .array([binary, .nil, binary]))
        #expect(try read(Data.self, binary) == slice)
    }

    @Test("Data can be decoded from a MessagePack array of numbers")
    func dataMayBeAnArrayOfNumbers() throws {
        #expect(try read(Data.self, .array([.integer(1), .integer(255)])) == Data([1, 255]))
        #expect(try MessagePackDecoder(.interoperable).decode([Int].self, from: Data([0x91, 1])) == [1])
    }

    @Test("a URL is encoded as its absolute string")
    func aURLIsItsAbsoluteString() throws {
        let url = try #require(URL(string: "b?c=1", relativeTo: URL(string: "https://example.org/a/")))
        #expect(try written(url) == .string("https://example.org/a/b?c=1"))
        #expect(try read(URL.self, written(url)) == url.absoluteURL)
        #expect(throws: DecodingError.self) { try read(URL.self, .string("")) }
    }

    @Test("a UUID encodes to and decodes from MessagePack as a string or as 16 bytes")
    func aUUIDIsTextOrSixteenBytes() throws {
        let text = "00112233-4455-6677-8899-aabbccddeeff"
        let (uuid, bytes) = (try #require(UUID(uuidString: text)), (0..<16).map { UInt8($0 * 17) })
        #expect(try written(uuid) == .string(text))
        #expect(try written(uuid, .interoperable(uuids: .binary)) == .binary(bytes))
        let valid: [MessagePackValue] = [.string(text), .string(text.uppercased()), .binary(bytes)]
        for value in valid { #expect(try read(UUID.self, value) == uuid) }
        let invalid: [MessagePackValue] = [
            .string(text + "0"), .string(text.replacing("f", with: "g")),
            .string(text.replacing("-", with: "0")),
            .binary([1]),
        ]
        for value in invalid { #expect(throws: DecodingError.self) { try read(UUID.self, value) } }
    }

    @Test(
        "a Decimal is encoded as a string",
        arguments: [
            ("0.10", "0.1"), ("-1.25", "-1.25"), ("+1E+3", "1000"), ("-0", "0"), (".5e-1", "0.05"),
            ("NaN", "NaN"),
            ("340282366920938463463374607431768211455", "340282366920938463463374607431768211455"),
            ("1." + String(repeating: "0", count: 200), "1"),
            ("1e130", "1" + String(repeating: "0", count: 130)),
            ("1e-128", "0." + String(repeating: "0", count: 127) + "1"),
        ])
    func aDecimalIsAString(text: String, canonical: String) throws {
        #expect(try written(read(Decimal.self, .string(text))) == .string(canonical))
    }

    @Test(
        "a malformed or unrepresentable decimal string fails to decode from MessagePack as a Decimal",
        arguments: [
            "", "-", ".", "1,5", "12abc", "1e", "1.2.3", " 1", "Infinity", "1e-129", "1e200", "1e99999999999",
            "340282366920938463463374607431768211456", "0.1234567890123456789012345678901234567890123",
        ])
    func anInvalidOrInexactDecimalIsAnError(text: String) {
        #expect(throws: DecodingError.self) { try read(Decimal.self, .string(text)) }
    }

    @Test("a Decimal can be decoded from a MessagePack number")
    func aDecimalMayBeANumber() throws {
        let numbers = MessagePackValue.array([.integer(.min), .unsigned(.max), .double(0.1), .float(0.1)])
        let expected = ["-9223372036854775808", "18446744073709551615", "0.1", "0.1"]
        #expect(try read([Decimal].self, numbers).map(\.description) == expected)
    }

    @Test("128-bit integers are encoded as 16 bytes of MessagePack binary")
    func wideIntegersAreSixteenBytes() throws {
        #expect(try written(Int128(-2)) == .binary([UInt8](repeating: 255, count: 15) + [254]))
        #expect(try read([Int128].self, written([Int128.min, .max])) == [.min, .max])
        #expect(try read(UInt128.self, written(UInt128.max)) == .max)
        #expect(try read([Int128].self, .array([.integer(-1), .unsigned(.max)])) == [-1, (1 << 64) - 1])
        #expect(throws: DecodingError.self) { try read(UInt128.self, .integer(-1)) }
        #expect(throws: DecodingError.self) { try read(Int128.self, .binary([1])) }
    }

    @Test("a dictionary encodes with integer MessagePack keys only if its key type is Int")
    func onlyADictionaryKeyedByIntHasIntegerKeys() throws {
        #expect(try written([7: true]) == .map([.init(.integer(7), .boolean(true))]))
        #expect(try written(["7": true]) == .map([.init(.string("7"), .boolean(true))]))
    }
}
