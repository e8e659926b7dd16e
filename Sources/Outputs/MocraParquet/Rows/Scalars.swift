internal import Glibc

/// Converts JSON text to Parquet values. A conversion gives nil if it would change the value.
enum Scalars {
    /// The integers that a double holds without a gap.
    static let exactIntegers: ClosedRange<Int64> = -(1 << 53)...(1 << 53)

    private static let daysBeforeMonth: [Int] = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365]
    private static let daysBefore1970: Int = 719_162
    private static let daysBefore10000: Int = 3_652_059

    // MARK: Numbers

    /// - Parameter number: A valid JSON number.
    static func integer(_ number: Bytes) -> Int64? {
        let start = number[0] == UInt8(ascii: "-") ? 1 : 0
        guard number.count - start <= 19 else { return nil }
        var magnitude: UInt64 = 0
        for index in start..<number.count {
            guard let digit = digit(number[index]) else { return nil }
            magnitude = magnitude &* 10 &+ UInt64(digit)
        }
        guard magnitude <= UInt64(Int64.max) + UInt64(start) else { return nil }
        return Int64(bitPattern: start == 1 ? 0 &- magnitude : magnitude)
    }

    /// A fraction is rounded to the nearest double, but an integer is not.
    ///
    /// - Parameter number: A valid JSON number.
    static func double(_ number: Bytes) -> Double? {
        if let value = shortDecimal(number) { return value }
        guard number.count < 400, case let text = number.text, let value = Double(text), value.isFinite else {
            return nil
        }
        if value == 0 {
            let digits = text.utf8.prefix { $0 | 0x20 != UInt8(ascii: "e") }
            return digits.contains { digit($0) ?? 0 > 0 } ? nil : value
        }
        if !isWhole(number) { return value }
        if let whole = integer(number) { return Int64(exactly: value) == whole ? value : nil }
        var exact = [CChar](repeating: 0, count: 400)
        let count = unsafe withVaList([value]) { unsafe vsnprintf(&exact, exact.count, "%.0f", $0) }
        return exact.prefix(Int(count)).elementsEqual(text.utf8.map(CChar.init)) ? value : nil
    }

    /// Whether a JSON number is written without a fraction and an exponent.
    static func isWhole(_ number: Bytes) -> Bool {
        (1..<number.count).allSatisfy { digit(number[$0]) != nil }
    }

    /// Up to 15 digits and their power of ten are exact doubles, so one division rounds correctly.
    private static func shortDecimal(_ number: Bytes) -> Double? {
        let start = number[0] == UInt8(ascii: "-") ? 1 : 0
        guard number.count - start <= 15 else { return nil }
        var digits = 0
        // It stays 0 until the decimal point.
        var scale = 0
        for index in start..<number.count {
            if let digit = digit(number[index]) {
                digits = digits &* 10 &+ digit
                scale &*= 10
            } else if number[index] == UInt8(ascii: ".") {
                scale = 1
            } else {
                return nil
            }
        }
        return (start == 1 ? -Double(digits) : Double(digits)) / Double(max(scale, 1))
    }

    private static func digit(_ byte: UInt8) -> Int? {
        byte &- UInt8(ascii: "0") < 10 ? Int(byte & 15) : nil
    }

    // MARK: Times

    /// An RFC 3339 time in the years 1 to 9999, as microseconds since 1970 in UTC.
    static func time(_ text: Bytes) -> Int64? {
        guard text.count >= 20, text[10] == UInt8(ascii: "T"), text[16] == UInt8(ascii: ":"),
            let days = days(text), var minutes = minutes(text, at: 11), let seconds = pair(text, at: 17),
            seconds < 60
        else { return nil }
        var position = 19
        var microseconds = 0
        if text[position] == UInt8(ascii: ".") {
            var unit = 100_000
            position += 1
            while position < text.count, let digit = digit(text[position]) {
                guard unit > 0 || digit == 0 else { return nil }
                microseconds += digit * unit
                unit /= 10
                position += 1
            }
            guard position > 20 else { return nil }
        }
        minutes += days * 1_440
        guard position < text.count else { return nil }
        switch (Unicode.Scalar(text[position]), text.count - position) {
        case ("Z", 1): break
        case ("+", 6), ("-", 6):
            guard let offset = self.minutes(text, at: position + 1) else { return nil }
            minutes += text[position] == UInt8(ascii: "+") ? -offset : offset
            guard 0..<daysBefore10000 * 1_440 ~= minutes else { return nil }
        default: return nil
        }
        return Int64(((minutes - daysBefore1970 * 1_440) * 60 + seconds) * 1_000_000 + microseconds)
    }

    /// The reverse of `time`.
    static func text(ofTime microseconds: Int64) -> String {
        let (quotient, remainder) = Int(microseconds).quotientAndRemainder(dividingBy: 1_000_000)
        var seconds = remainder < 0 ? quotient - 1 : quotient
        var parts = unsafe tm()
        unsafe gmtime_r(&seconds, &parts)
        let fields = unsafe [
            (parts.tm_year + 1_900, 4, "-"), (parts.tm_mon + 1, 2, "-"), (parts.tm_mday, 2, "T"),
            (parts.tm_hour, 2, ":"), (parts.tm_min, 2, ":"), (parts.tm_sec, 2, "."),
            (Int32(remainder < 0 ? remainder + 1_000_000 : remainder), 6, "Z"),
        ]
        return fields.map { number, width, mark in
            String(repeating: "0", count: max(0, width - String(number).count)) + String(number) + mark
        }.joined()
    }

    @inline(__always)
    private static func pair(_ text: Bytes, at start: Int) -> Int? {
        guard let tens = digit(text[start]), let ones = digit(text[start + 1]) else { return nil }
        return tens * 10 + ones
    }

    /// YYYY-MM-DD, as days since 0001-01-01.
    private static func days(_ text: Bytes) -> Int? {
        guard text[4] == UInt8(ascii: "-"), text[7] == UInt8(ascii: "-"), let century = pair(text, at: 0),
            let rest = pair(text, at: 2), let month = pair(text, at: 5), let day = pair(text, at: 8),
            case let year = century * 100 + rest, year > 0, 1...12 ~= month, day > 0
        else { return nil }
        let leapDays = year % 4 == 0 && (rest != 0 || year % 400 == 0) ? 1 : 0
        let inYear = daysBeforeMonth[month - 1] + (month > 2 ? leapDays : 0) + day
        guard inYear <= daysBeforeMonth[month] + (month > 1 ? leapDays : 0) else { return nil }
        let past = year - 1
        return past * 365 + past / 4 - past / 100 + past / 400 + inYear - 1
    }

    /// HH:MM.
    private static func minutes(_ text: Bytes, at start: Int) -> Int? {
        guard let hours = pair(text, at: start), let minutes = pair(text, at: start + 3), hours < 24,
            minutes < 60, text[start + 2] == UInt8(ascii: ":")
        else { return nil }
        return hours * 60 + minutes
    }
}
