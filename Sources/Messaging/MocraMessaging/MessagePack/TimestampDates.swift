/// Foundation's `Date` as the format's timestamp, which is all that the default mode changes.
///
/// This module cannot import Foundation, so it looks the type up by name.
final class TimestampDates: MessagePackForeignTypes {
    static let shared = TimestampDates()

    /// Nil in a program without Foundation. A `Date` is one `Double`: its seconds since 2001.
    static let dateType: Any.Type? =
        _typeByName("20FoundationEssentials4DateV") ?? _typeByName("10Foundation4DateV")

    func handles(_ type: Any.Type) -> Bool { type == Self.dateType }

    func scalar<Value>(for value: Value) throws(MessagePackValueError) -> MessagePackScalar? {
        guard handles(Value.self) else { return nil }
        return .timestamp(try MessagePackTimestamp(secondsSince2001: seconds(of: value)))
    }

    @_lifetime(reader: copy reader)
    func read<Value>(_ type: Value.Type, from reader: inout MessagePackReader, _ settings: MessagePackDecoder)
        throws -> Value?
    {
        let seconds = try reader.readSecondsSince2001(allowsNumbers: settings.readsDatesFromNumbers)
        return unsafe unsafeBitCast(seconds, to: type)
    }

    func dateSeconds(of value: Any) -> Double? {
        guard handles(type(of: value)), let date = value as? any Encodable else { return nil }
        return seconds(of: date)
    }

    func dateSeconds(_ reader: inout MessagePackReader) -> Double? {
        try? reader.readTimestamp().secondsSince2001
    }

    private func seconds<Value>(of date: Value) -> Double { unsafe unsafeBitCast(date, to: Double.self) }
}

extension MessagePackReader {
    /// Reads a date from a timestamp or, if allowed, from a number of seconds since 1970.
    package mutating func readSecondsSince2001(allowsNumbers: Bool) throws -> Double {
        guard case let kind = try peek(), kind == .integer || kind == .float else {
            return try readTimestamp().secondsSince2001
        }
        guard allowsNumbers else { throw MessagePackValueError(MessagePackMode.numberAdvice) }
        let seconds = try readDouble()
        guard seconds.isFinite else { throw MessagePackValueError("the date is not finite") }
        return seconds - Double(MessagePackTimestamp.secondsAt2001)
    }
}

extension MessagePackTimestamp {
    /// The Unix time of 2001-01-01, from which `Date` counts.
    fileprivate static var secondsAt2001: Int64 { 978_307_200 }

    /// The roundest timestamp that reads back as this date, or else the nearest one.
    ///
    /// The `Double` for x.123 s may be 122,999,907 ns, which Python's `datetime` would cut to x.122999.
    package init(secondsSince2001 interval: Double) throws(MessagePackValueError) {
        guard interval.magnitude < 9e18 else {
            throw MessagePackValueError("the date is outside the range of a timestamp")
        }
        let whole = interval.rounded(.down)
        func rounded(toNs step: Double) -> MessagePackTimestamp {
            let nanoseconds = Int64(((interval - whole) * 1e9 / step).rounded() * step)
            return MessagePackTimestamp(
                seconds: Int64(whole) + Self.secondsAt2001 + nanoseconds / 1_000_000_000,
                nanoseconds: UInt32(nanoseconds % 1_000_000_000))
        }
        let (milliseconds, microseconds) = (rounded(toNs: 1e6), rounded(toNs: 1e3))
        if milliseconds.secondsSince2001 == interval {
            self = milliseconds
        } else {
            self = microseconds.secondsSince2001 == interval ? microseconds : rounded(toNs: 1)
        }
    }

    /// Subtracting before adding the fraction keeps all of the `Double`'s precision.
    package var secondsSince2001: Double {
        Double(seconds) - Double(Self.secondsAt2001) + Double(nanoseconds) / 1e9
    }
}
