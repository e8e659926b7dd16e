// Wall-clock time, for timestamps. Use `LoopInstant` to measure durations.

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// A moment in milliseconds since 1970-01-01T00:00:00Z.
public struct WallClockInstant: Sendable, Hashable, Comparable {
    public var milliseconds: Int64

    public init(milliseconds: Int64) {
        self.milliseconds = milliseconds
    }

    /// The current time. State machines must take it as an argument instead.
    public static func now() -> WallClockInstant {
        var time = timespec()
        unsafe clock_gettime(CLOCK_REALTIME, &time)
        return WallClockInstant(milliseconds: Int64(time.tv_sec) * 1_000 + Int64(time.tv_nsec) / 1_000_000)
    }

    public static func < (left: WallClockInstant, right: WallClockInstant) -> Bool {
        left.milliseconds < right.milliseconds
    }
}

extension WallClockInstant: CustomStringConvertible {
    /// RFC 3339 in UTC with milliseconds, for example `2026-01-31T07:05:09.123Z`.
    public var description: String {
        let (seconds, milli) = Self.flooredDivision(milliseconds, 1_000)
        let (days, rest) = Self.flooredDivision(seconds, 86_400)
        let date = CivilDate(daysSince1970: days)
        let digits = max(4, String(date.year).utf8.count)
        // Every item has a timestamp, so it is written directly into one string.
        return unsafe String(unsafeUninitializedCapacity: digits + 20) { buffer in
            var text = unsafe OutputSpan(buffer: buffer, initializedCount: 0)
            Self.append(date.year, digits, then: "-", to: &text)
            Self.append(Int64(date.month), 2, then: "-", to: &text)
            Self.append(Int64(date.day), 2, then: "T", to: &text)
            Self.append(rest / 3_600, 2, then: ":", to: &text)
            Self.append(rest / 60 % 60, 2, then: ":", to: &text)
            Self.append(rest % 60, 2, then: ".", to: &text)
            Self.append(milli, 3, then: "Z", to: &text)
            return unsafe text.finalize(for: buffer)
        }
    }

    /// Parses the format of `description`, with any number of fractional digits. Nil for other text.
    package init?(archived text: String) {
        let bytes = Array(text.utf8)
        func number(_ range: Range<Int>) -> Int? {
            guard range.upperBound <= bytes.count, bytes[range].allSatisfy({ 48...57 ~= $0 }) else {
                return nil
            }
            return bytes[range].reduce(0) { $0 * 10 + Int($1) - 48 }
        }
        guard let year = number(0..<4), let month = number(5..<7), let day = number(8..<10),
            let hour = number(11..<13), let minute = number(14..<16), let second = number(17..<19),
            1...12 ~= month, 1...31 ~= day, hour < 24, minute < 60, second < 61,
            bytes.last == UInt8(ascii: "Z")
        else { return nil }
        let fraction = bytes[19...].dropFirst().prefix { 48...57 ~= $0 }.prefix(3)
        let milli = (Array(fraction) + [48, 48, 48]).prefix(3).reduce(0) { $0 * 10 + Int64($1) - 48 }
        let days = CivilDate(year: Int64(year), month: month, day: day).daysSince1970
        let seconds = days * 86_400 + Int64(hour * 3_600 + minute * 60 + second)
        self.init(milliseconds: seconds * 1_000 + milli)
    }

    private static func flooredDivision(_ value: Int64, _ divisor: Int64) -> (Int64, Int64) {
        let remainder = value % divisor
        return remainder < 0 ? (value / divisor - 1, remainder + divisor) : (value / divisor, remainder)
    }

    /// Appends a number zero-padded to `width`, including any minus sign, followed by `end`.
    private static func append(
        _ value: Int64, _ width: Int, then end: Unicode.Scalar, to text: inout OutputSpan<UInt8>
    ) {
        if value < 0 { text.append(UInt8(ascii: "-")) }
        var unit: UInt64 = 1
        for _ in 1..<(value < 0 ? width - 1 : width) { unit *= 10 }
        while unit > 0 {
            text.append(UInt8(ascii: "0") + UInt8(truncatingIfNeeded: value.magnitude / unit % 10))
            unit /= 10
        }
        text.append(UInt8(ascii: end))
    }
}

/// A day of the proleptic Gregorian calendar.
///
/// Leap days come last when a year begins in March, which makes both directions closed formulas over eras of
/// 400 years (146,097 days).
package struct CivilDate: Equatable {
    package var year: Int64
    package var month: Int
    package var day: Int

    package init(year: Int64, month: Int, day: Int) {
        self.year = year
        self.month = month
        self.day = day
    }

    package init(daysSince1970 days: Int64) {
        // 719,468 days lie between 0000-03-01 and 1970-01-01.
        let shifted = days + 719_468
        let era = (shifted >= 0 ? shifted : shifted - 146_096) / 146_097
        let dayOfEra = shifted - era * 146_097
        let yearOfEra = (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let marchMonth = (5 * dayOfYear + 2) / 153
        day = Int(dayOfYear - (153 * marchMonth + 2) / 5 + 1)
        month = Int(marchMonth < 10 ? marchMonth + 3 : marchMonth - 9)
        year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0)
    }

    package var daysSince1970: Int64 {
        let marchYear = month <= 2 ? year - 1 : year
        let era = (marchYear >= 0 ? marchYear : marchYear - 399) / 400
        let yearOfEra = marchYear - era * 400
        let marchMonth = Int64(month > 2 ? month - 3 : month + 9)
        let dayOfYear = (153 * marchMonth + 2) / 5 + Int64(day) - 1
        return era * 146_097 + yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear - 719_468
    }
}
