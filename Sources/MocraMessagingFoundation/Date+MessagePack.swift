#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

extension Date {
    /// The Unix time of 2001-01-01, from which `Date` counts.
    private static var referenceSeconds: Int64 { 978_307_200 }

    /// Reads a timestamp, a number of seconds since 1970, or an RFC 3339 string.
    @_lifetime(reader: copy reader)
    init(reading reader: inout MessagePackReader, allowsNumbers: Bool) throws {
        switch try reader.peek() {
        case .integer, .float:
            guard allowsNumbers else {
                throw MessagePackValueError("the date is a number, and readsDatesFromNumbers is off")
            }
            let seconds = try reader.readDouble()
            guard seconds.isFinite else { throw MessagePackValueError("the date is not finite") }
            self.init(timeIntervalSince1970: seconds)
        case .string:
            guard let moment = MessagePackTimestamp(rfc3339: try reader.readString()) else {
                throw MessagePackValueError("the string is not an RFC 3339 date with a time zone")
            }
            self.init(moment)
        default:
            self.init(try reader.readTimestamp())
        }
    }

    private init(_ moment: MessagePackTimestamp) {
        // Subtracting before adding the fraction keeps all of the `Double`'s precision.
        let seconds = Double(moment.seconds) - Double(Self.referenceSeconds)
        self.init(timeIntervalSinceReferenceDate: seconds + Double(moment.nanoseconds) / 1e9)
    }

    func rfc3339() throws(MessagePackValueError) -> String {
        let moment = try timestamp()
        // Foundation uses the Julian calendar for earlier years.
        guard -12_212_553_600..<253_402_300_800 ~= moment.seconds else {
            throw MessagePackValueError("a date in text must be in the years 1583 to 9999")
        }
        let whole = Date(timeIntervalSince1970: Double(moment.seconds)).ISO8601Format()
        guard moment.nanoseconds != 0 else { return whole }
        return "\(whole.dropLast()).\(String(moment.nanoseconds + 1_000_000_000).dropFirst())Z"
    }

    /// The roundest timestamp that reads back as this date, or else the nearest one.
    ///
    /// The `Double` for x.123 s may be 122,999,907 ns, which Python's `datetime` would cut to x.122999.
    func timestamp() throws(MessagePackValueError) -> MessagePackTimestamp {
        let interval = timeIntervalSinceReferenceDate
        guard interval.magnitude < 9e18 else {
            throw MessagePackValueError("the date is outside the range of a timestamp")
        }
        let whole = interval.rounded(.down)
        func rounded(toNs step: Double) -> MessagePackTimestamp {
            let nanoseconds = Int64(((interval - whole) * 1e9 / step).rounded() * step)
            return MessagePackTimestamp(
                seconds: Int64(whole) + Self.referenceSeconds + nanoseconds / 1_000_000_000,
                nanoseconds: UInt32(nanoseconds % 1_000_000_000))
        }
        let (milliseconds, microseconds) = (rounded(toNs: 1e6), rounded(toNs: 1e3))
        if Date(milliseconds) == self { return milliseconds }
        return Date(microseconds) == self ? microseconds : rounded(toNs: 1)
    }
}

extension MessagePackTimestamp {
    /// Parses an RFC 3339 date and time. Foundation's parser is not used, because it accepts 31 February and
    /// uses the Julian calendar before 1582.
    fileprivate init?(rfc3339 text: String) {
        var rest = text.utf8[...]
        func number(_ digits: Int, in range: ClosedRange<Int>, then separators: String = "") -> Int? {
            let field = rest.prefix(digits)
            guard field.count == digits, field.allSatisfy({ 48...57 ~= $0 }) else { return nil }
            rest = rest.dropFirst(digits)
            guard separators.isEmpty || rest.popFirst().map(separators.utf8.contains) == true else {
                return nil
            }
            let value = field.reduce(0) { $0 * 10 + Int($1 - 48) }
            return range ~= value ? value : nil
        }
        guard let year = number(4, in: 0...9_999, then: "-"), let month = number(2, in: 1...12, then: "-")
        else { return nil }
        let isLeap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
        let lengths = [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
        guard let day = number(2, in: 1...lengths[month - 1], then: "Tt "),
            let hour = number(2, in: 0...23, then: ":"), let minute = number(2, in: 0...59, then: ":"),
            let second = number(2, in: 0...60)
        else { return nil }
        var nanoseconds: UInt32 = 0
        if rest.first == UInt8(ascii: ".") {
            let digits = rest.dropFirst().prefix { 48...57 ~= $0 }
            guard !digits.isEmpty else { return nil }
            rest = rest[digits.endIndex...]
            let padded = Array(digits.prefix(9)) + repeatElement(48, count: 9)
            for digit in padded.prefix(9) { nanoseconds = nanoseconds * 10 + UInt32(digit - 48) }
        }
        guard let zone = rest.popFirst(), "Zz+-".utf8.contains(zone) else { return nil }
        var offset = 0
        if "+-".utf8.contains(zone) {
            guard let hours = number(2, in: 0...23, then: ":"), let minutes = number(2, in: 0...59) else {
                return nil
            }
            offset = (hours * 60 + minutes) * (zone == UInt8(ascii: "-") ? -60 : 60)
        }
        guard rest.isEmpty else { return nil }
        // The year 0 was a leap year, and began 719,528 days before 1970.
        let leapDays: Int = (year + 3) / 4 - (year + 99) / 100 + (year + 399) / 400
        let days: Int = year * 365 + leapDays + lengths[..<(month - 1)].reduce(day - 1, +) - 719_528
        let time: Int = hour * 3_600 + minute * 60 + second - offset
        self.init(seconds: Int64(days * 86_400 + time), nanoseconds: nanoseconds)
    }
}
