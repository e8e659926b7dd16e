import Foundation
import MocraMessagingFoundation
import TestSupport
import Testing

private struct Erased: Encodable {
    let value: any Encodable

    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
}

/// Calls the value's own conformance, as many property wrappers do.
private struct Wrapper<Value: Codable & Equatable>: Codable, Equatable {
    let value: Value

    init(_ value: Value) { self.value = value }
    init(from decoder: any Decoder) throws { value = try Value(from: decoder) }
    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
}

/// Passes each value a `superEncoder`, as lists of mixed types often do.
private struct Lender<Value: Codable & Equatable>: Codable, Equatable {
    var values: [Value] = []

    init(_ values: [Value]) { self.values = values }

    init(from decoder: any Decoder) throws {
        var list = try decoder.unkeyedContainer()
        while !list.isAtEnd { values.append(try Value(from: list.superDecoder())) }
    }

    func encode(to encoder: any Encoder) throws {
        var list = encoder.unkeyedContainer()
        for value in values { try value.encode(to: list.superEncoder()) }
    }
}

/// Keeps its value only in a closure.
private struct Opaque<Value: Codable>: Codable {
    let value: () -> Value

    init(_ value: Value) { self.value = { value } }
    init(from decoder: any Decoder) throws { self.init(try Value(from: decoder)) }
    func encode(to encoder: any Encoder) throws { try value().encode(to: encoder) }
}

/// Makes the same calls as `Duration` does.
private struct Pair: Codable, Equatable {
    var high: Int64 = 90
    var low: UInt64 = 500_000_000

    init() {}

    init(from decoder: any Decoder) throws {
        var list = try decoder.unkeyedContainer()
        high = try list.decode(Int64.self)
        low = try list.decode(UInt64.self)
    }

    func encode(to encoder: any Encoder) throws {
        var list = encoder.unkeyedContainer()
        try list.encode(high)
        try list.encode(low)
    }
}

private struct Order: Codable, Equatable {
    var id = 7
    var cents = 250
    enum CodingKeys: Int, CodingKey { case id = 0, cents = 2 }
}

private struct Get: Codable, Equatable { var key: String }

private func map(_ keys: MessagePackValue...) -> [UInt8] {
    encoded { $0.write(MessagePackValue.map(keys.map { .init($0, .string("a")) })) }
}

@Suite("MessagePack: exact or refused")
struct MessagePackExactnessTests {
    private let encoder = MessagePackEncoder(.interoperable)
    private let decoder = MessagePackDecoder(.interoperable)
    private let date = Date(timeIntervalSince1970: 1_777_636_800.25)

    private func refuses(_ type: (some Decodable).Type, _ bytes: [UInt8]) -> Bool {
        (try? decoder.decode(type, from: bytes)) == nil
    }

    @Test(
        "a key that a dictionary cannot hold is an error, but a struct skips it",
        arguments: [MessagePackValue.binary([97]), .double(1.5), .nil, .array([]), .unsigned(.max)])
    func foreignKeys(key: MessagePackValue) throws {
        #expect(refuses([String: String].self, map(key)))
        #expect(refuses([Int: String].self, map(key)))
        #expect(refuses(Wrapper<[String: String]>.self, map(key)))
        #expect(try decoder.decode(Get.self, from: map(key, .string("key"))).key == "a")
    }

    @Test("keys that differ in the input but are equal in Swift are an error")
    func collidingKeys() {
        for bytes in [map(.integer(7), .string("7")), map(.string("\u{e9}"), .string("e\u{301}"))] {
            #expect(refuses([String: String].self, bytes))
            #expect(refuses(Wrapper<[String: String]>.self, bytes))
        }
        #expect(refuses([Int: String].self, map(.string("07"), .string("7"))))
        #expect(refuses([UInt32: String].self, map(.integer(1), .double(1))))
        #expect(refuses([UInt32: Int].self, [0x94, 1, 2, 1, 3]))
    }

    @Test("a dictionary with other keys reads a map, and by default still writes an array")
    func otherKeys() throws {
        #expect(try decoder.decode([UInt32: Int].self, from: [0x81, 1, 2]) == [1: 2])
        #expect(try decoder.decode([UInt32: Int].self, from: [0x92, 1, 2]) == [1: 2])
        #expect(try encoder.encode([UInt32(1): 2]) == [0x92, 1, 2])
        #expect(refuses(Set<Int>.self, [0x81, 1, 2]))
    }

    @Test("numbered fields keep their declared order, and extra elements are then an error")
    func declaredOrder() throws {
        var encoder = encoder
        encoder.writesStructsAsArrays = true
        #expect(try encoder.encode(Order()) == [0x92, 7, 0xcc, 250])
        #expect(try decoder.decode(Order.self, from: [0x92, 7, 0xcc, 250]) == Order())
        #expect(refuses(Order.self, [0x93, 7, 99, 0xcc, 250]))
        struct Dense: Decodable {
            let id: Int
            enum CodingKeys: Int, CodingKey { case id }
        }
        #expect(try decoder.decode(Dense.self, from: [0x92, 7, 99]).id == 7)
    }

    @Test("with usesFieldNumbers, a field's number is its key or position")
    func fieldNumbers() throws {
        var encoder = encoder
        var decoder = decoder
        encoder.usesFieldNumbers = true
        decoder.usesFieldNumbers = true
        #expect(try encoder.encode(Order()) == [0x82, 0, 7, 2, 0xcc, 250])
        encoder.writesStructsAsArrays = true
        #expect(try encoder.encode(Order()) == [0x93, 7, 0xc0, 0xcc, 250])
        #expect(try decoder.decode(Order.self, from: [0x94, 7, 99, 0xcc, 250, 1]) == Order())
    }

    @Test("the strict options refuse a tagged array and a numeric date")
    func strictOptions() throws {
        var strict = decoder
        strict.skipsExtraElements = false
        strict.readsDatesFromNumbers = false
        #expect(throws: DecodingError.self) {
            try strict.decode(Get.self, from: encoder.encode(["Get", "k"]))
        }
        #expect(try strict.decode(Get.self, from: encoder.encode(["k"])).key == "k")
        #expect(throws: DecodingError.self) { try strict.decode(Date.self, from: [5]) }
        #expect(throws: DecodingError.self) { try strict.decode(Wrapper<Date>.self, from: [5]) }
        #expect(throws: DecodingError.self) { try strict.decode(Lender<Date>.self, from: [0x91, 5]) }
        #expect(try strict.decode(Wrapper<Double>.self, from: [5]).value == 5)
        #expect(try strict.decode(Lender<Double>.self, from: [0x91, 5]).values == [5])
    }

    @Test("a wrapped date is written as a date, and a wrapped number as a number", arguments: [0, 1, 2])
    func wrappedDates(index: Int) throws {
        let mode = [MessagePackMode.standard, .interoperable, .serde][index]
        let encoder = MessagePackEncoder(mode)
        let values: [any Encodable] = [1.5, date, Wrapper(date), Erased(value: date), 2.5]
        let expected = try [0x95] + encoder.encode(1.5) + encoder.encode([date, date, date]).dropFirst()
        #expect(try encoder.encode(values.map(Erased.init)) == expected + encoder.encode(2.5))
        let bytes = try encoder.encode(Wrapper(date))
        #expect(try bytes == encoder.encode(date))
        #expect(try MessagePackDecoder(mode).decode(Wrapper<Date>?.self, from: bytes)?.value == date)
    }

    private var trusting: MessagePackDecoder {
        var decoder = decoder
        decoder.allowsOpaqueWrappers = true
        return decoder
    }

    @Test("only on request does a wrapper read a date from a number, and no timestamp passes for a number")
    func releasedWrappers() throws {
        let released = try encoder.encode(date.timeIntervalSinceReferenceDate)
        #expect(refuses(Wrapper<Date>.self, released))
        #expect(try trusting.decode(Wrapper<Date>.self, from: released).value == date)
        #expect(refuses(Wrapper<Double>.self, try encoder.encode(date)))
    }

    @Test("dates and numbers keep their types through superEncoder", arguments: [0, 1, 2])
    func lentDates(index: Int) throws {
        let mode = [MessagePackMode.standard, .interoperable, .serde][index]
        let encoder = MessagePackEncoder(mode)
        let dates = (0..<100).map { date + Double($0) }
        let numbers = dates.map(\.timeIntervalSinceReferenceDate)
        let bytes = try encoder.encode([Lender(dates), Lender([date])])
        #expect(try bytes == encoder.encode([dates, [date]]))
        #expect(try MessagePackDecoder(mode).decode(from: bytes) == [Lender(dates), Lender([date])])
        #expect(try encoder.encode(Lender(numbers)) == encoder.encode(numbers))
        #expect(try decoder.decode(from: encoder.encode(numbers)) == Lender(numbers))
        #expect(try trusting.decode(from: encoder.encode(numbers)) == Lender(dates))
        #expect(refuses(Lender<Date>.self, try encoder.encode(numbers)))
        #expect(refuses(Lender<Double>.self, try self.encoder.encode(dates)))
    }

    @Test("the serde mode refuses a date that a closure wrote as a number, and reads such a Double")
    func dateBehindClosure() throws {
        var encoder = MessagePackEncoder(.serde)
        encoder.allowsOpaqueWrappers = true
        let bytes = try encoder.encode(Opaque(date))
        #expect(throws: DecodingError.self) { try MessagePackDecoder(.serde).decode(Date.self, from: bytes) }
        let number = try encoder.encode(Opaque(1.5))
        #expect(try MessagePackDecoder(.serde).decode(Wrapper<Double>.self, from: number).value == 1.5)
    }

    @Test("without allowsOpaqueWrappers, a date behind a closure is an error, and stored values are not")
    func opaqueWrappers() throws {
        enum Rate: Double, Codable { case half = 0.5 }
        var encoder = encoder
        encoder.allowsOpaqueWrappers = true
        let seconds = date.timeIntervalSinceReferenceDate
        #expect(try encoder.encode(Opaque(seconds)) == encoder.encode(seconds))
        #expect(try trusting.decode(Opaque<Double>.self, from: [5]).value() == 5)
        encoder = self.encoder
        #expect(throws: EncodingError.self) { try encoder.encode([Opaque(date)]) }
        #expect(throws: DecodingError.self) { try decoder.decode(Opaque<Date>.self, from: [5]) }
        #expect(throws: DecodingError.self) { try decoder.decode(Wrapper<Date>.self, from: [5]) }
        #expect(refuses(Opaque<Date>.self, try encoder.encode(date)))
        #expect(throws: DecodingError.self) {
            try decoder.decode(Opaque<Duration>.self, from: encoder.encode(Pair()))
        }
        #expect(try decoder.decode(from: encoder.encode(Wrapper(date))) == Wrapper(date))
        #expect(try decoder.decode(from: encoder.encode(Lender([1.5, -0.0]))) == Lender([1.5, -0.0]))
        #expect(try decoder.decode(from: encoder.encode([Rate.half])) == [Rate.half])
        #expect(try decoder.decode(from: encoder.encode(CGFloat(2.5))) == CGFloat(2.5))
        #expect(try decoder.decode(from: encoder.encode(Pair())) == Pair())
        #expect(try decoder.decode(Opaque<Int>.self, from: encoder.encode(Opaque(3))).value() == 3)
    }

    @Test("a date that a wrapper's superclass stores is written as a date")
    func inheritedDate() throws {
        class Base { let date = Date(timeIntervalSince1970: 9) }
        final class Derived: Base, Encodable {
            func encode(to encoder: any Encoder) throws { try date.encode(to: encoder) }
        }
        #expect(try encoder.encode(Derived()) == encoder.encode(Base().date))
    }

    @Test("a wrapper that has written a number in place of one date still writes the next as a date")
    func dateAfterNumber() throws {
        struct Expiry: Encodable {
            let date: Date

            func encode(to encoder: any Encoder) throws {
                try date == .distantFuture ? 0.5.encode(to: encoder) : date.encode(to: encoder)
            }
        }
        var encoder = encoder
        encoder.allowsOpaqueWrappers = true
        let bytes = try encoder.encode([Expiry(date: .distantFuture), Expiry(date: date), Expiry(date: date)])
        #expect(try bytes == [0x93] + encoder.encode(0.5) + encoder.encode([date, date]).dropFirst())
    }

    @Test("a wrapper refuses Rust's duration in the interoperable mode, and two integers do not")
    func wrappedRustDuration() throws {
        let rust = try encoder.encode(Pair())
        #expect(refuses(Wrapper<Duration>.self, rust))
        #expect(refuses(Lender<Duration>.self, [0x91] + rust))
        #expect(try decoder.decode(from: rust) == Pair())
    }

    @Test("in the serde mode, wrapped durations have Rust's form", arguments: [false, true])
    func wrappedDurations(asArrays: Bool) throws {
        var encoder = MessagePackEncoder(.serde)
        let decoder = MessagePackDecoder(.serde)
        encoder.writesStructsAsArrays = asArrays
        let durations = [Duration.zero, .milliseconds(250)] + (1...60).map { .seconds(90.5) * $0 }
        let bytes = try encoder.encode(durations)
        #expect(try encoder.encode(durations.map(Wrapper.init)) == bytes)
        #expect(try encoder.encode(durations.map(Erased.init)) == bytes)
        #expect(try encoder.encode([Lender(durations), Lender(durations)]) == [0x92] + bytes + bytes)
        #expect(try decoder.decode(from: bytes) == durations.map(Wrapper.init))
        #expect(try decoder.decode(from: bytes) == Lender(durations))
        #expect(try encoder.encode(Pair()) == self.encoder.encode(Pair()))
        #expect(try decoder.decode(from: encoder.encode(Pair())) == Pair())
        #expect(throws: DecodingError.self) {
            try decoder.decode(Pair.self, from: encoder.encode(["secs": 90, "nanos": 5]))
        }
        #expect(throws: DecodingError.self) {
            try decoder.decode(Wrapper<Duration>.self, from: encoder.encode([-1, 5]))
        }
        encoder.allowsOpaqueWrappers = false
        #expect(throws: EncodingError.self) { try encoder.encode(Opaque(durations[1])) }
    }

    @Test("a duration keeps Swift's form", arguments: [Duration.zero, .seconds(90.5), .seconds(-1e9) / 7])
    func swiftDurations(duration: Duration) throws {
        let bytes = try encoder.encode(Wrapper(duration))
        #expect(try encoder.encode(duration) == bytes)
        #expect(try decoder.decode(Duration.self, from: bytes) == duration)
        #expect(try decoder.decode(from: bytes) == Wrapper(duration))
    }

    @Test("the serde mode has Rust's durations, dates, bytes and maps")
    func serde() throws {
        let rust = try encoder.encode([90, 500_000_000])
        #expect(refuses(Duration.self, rust))
        #expect(try MessagePackDecoder(.serde).decode(Duration.self, from: rust) == .seconds(90.5))
        var serde = MessagePackEncoder(.serde)
        serde.writesStructsAsArrays = true
        #expect(try serde.encode(Duration.seconds(90.5)) == rust)
        #expect(throws: EncodingError.self) { try serde.encode(Duration.seconds(-1)) }
        #expect(try tree(serde.encode(date)) == .string("2026-05-01T12:00:00.250000000Z"))
        #expect(try serde.encode([UInt32(1): Data([2])]) == [0x81, 1, 0x91, 2])
        #expect(try serde.encode([UInt32(1): [UInt8(2)]]) == [0x81, 1, 0x91, 2])
    }

    @Test("a Codable type can hold any MessagePack value")
    func rawValues() throws {
        var random = SeededRandom(seed: 4)
        for _ in 0..<50 {
            let value = [1: Wrapper(randomValue(&random, depth: 0))]
            #expect(try decoder.decode(from: encoder.encode(value)) == value)
        }
        #expect(throws: EncodingError.self) { try JSONEncoder().encode(MessagePackValue.nil) }
    }

    @Test("a nested container that is requested twice is written once")
    func repeatedContainers() throws {
        struct Twice: Encodable {
            enum Key: CodingKey { case outer, inner }

            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: Key.self)
                for number in 1...2 {
                    var outer = fields.nestedContainer(keyedBy: Key.self, forKey: .outer)
                    var inner = outer.nestedUnkeyedContainer(forKey: .inner)
                    try inner.encode(number)
                }
            }
        }
        let one = ["outer": ["inner": [1, 2]]]
        #expect(try encoder.encode([Twice(), Twice()]) == encoder.encode([one, one]))
    }
}
