#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

extension Date {
    /// Reads a timestamp, a number of seconds since 1970, or an RFC 3339 string.
    @_lifetime(reader: copy reader)
    init(reading reader: inout MessagePackReader, allowsNumbers: Bool) throws {
        guard try reader.peek() == .string else {
            let seconds = try reader.readSecondsSince2001(allowsNumbers: allowsNumbers)
            self.init(timeIntervalSinceReferenceDate: seconds)
            return
        }
        guard let moment = MessagePackTimestamp(rfc3339: try reader.readString()) else {
            throw MessagePackValueError("the string is not an RFC 3339 date with a time zone")
        }
        self.init(timeIntervalSinceReferenceDate: moment.secondsSince2001)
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

    func timestamp() throws(MessagePackValueError) -> MessagePackTimestamp {
        try MessagePackTimestamp(secondsSince2001: timeIntervalSinceReferenceDate)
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
