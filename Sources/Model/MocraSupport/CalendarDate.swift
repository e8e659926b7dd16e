/// Parses the W3C and email date formats that pages, sitemaps and feeds use. A missing zone means UTC, and a
/// partial date means the start of its period.
///
/// Source: W3C Note "Date and Time Formats" (a profile of ISO 8601), RFC 3339, RFC 822 §5 with RFC 2822's
/// years, RFC 9110 §5.6.7.
package enum CalendarDate {
    /// Parses a date, ignoring case. Returns nil if it is invalid.
    package static func parse(_ text: some StringProtocol) -> WallClockInstant? {
        let trimmed = Substring(text).trimmed
        guard (4...64).contains(trimmed.utf8.count), trimmed.utf8.allSatisfy({ $0 < 0x80 }) else {
            return nil
        }
        let lower = trimmed.utf8.map { ASCII.lowercased($0) }
        return w3c(lower.span) ?? mail(trimmed.lowercased())
    }

    // MARK: W3C

    /// `1997`, `1997-07`, `1997-07-16`, with `T19:20`, `:30`, `.45` and `Z` or `+01:00`. A space for the T
    /// and a missing colon in the offset are taken as well.
    package static func w3c(_ text: Span<UInt8>) -> WallClockInstant? {
        var reader = DigitReader(text)
        guard let year = reader.number(digits: 4) else { return nil }
        var month = 1
        var day = 1
        if reader.take("-") {
            guard let number = reader.number(digits: 2), (1...12).contains(number) else { return nil }
            month = number
            if reader.take("-") {
                guard let number = reader.number(digits: 2) else { return nil }
                day = number
            } else if !reader.isAtEnd {
                return nil
            }
        } else if !reader.isAtEnd {
            return nil
        }
        guard let date = moment(year, month, day) else { return nil }
        if reader.isAtEnd { return date }
        guard reader.take("t") || reader.take(" ") else { return nil }
        return time(&reader).map { WallClockInstant(milliseconds: date.milliseconds + $0) }
    }

    /// The time of the day and its zone as milliseconds from midnight UTC.
    private static func time(_ reader: inout DigitReader) -> Int64? {
        guard let hour = reader.number(digits: 2), reader.take(":"), let minute = reader.number(digits: 2),
            hour < 24, minute < 60
        else { return nil }
        var milliseconds = Int64(hour * 3_600 + minute * 60) * 1_000
        if reader.take(":") {
            guard let second = reader.number(digits: 2), second <= 60 else { return nil }
            milliseconds += Int64(second) * 1_000
            if reader.take(".") || reader.take(",") {
                guard let fraction = reader.thousandths() else { return nil }
                milliseconds += Int64(fraction)
            }
        }
        _ = reader.take(" ")
        if reader.isAtEnd || (reader.take("z") && reader.isAtEnd) { return milliseconds }
        let isWest = reader.take("-")
        guard isWest || reader.take("+"), let hours = reader.number(digits: 2) else { return nil }
        var minutes = 0
        if !reader.isAtEnd {
            _ = reader.take(":")
            guard let number = reader.number(digits: 2), reader.isAtEnd else { return nil }
            minutes = number
        }
        guard hours < 24, minutes < 60 else { return nil }
        let offset = Int64(hours * 60 + minutes) * 60_000
        return isWest ? milliseconds + offset : milliseconds - offset
    }

    // MARK: Mail and HTTP

    private static let months: [Substring] = [
        "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
    ]

    /// RFC 822 §5.2. Other zone names mean UTC, as RFC 2822 §4.3 specifies for the military zones.
    private static let zoneHours: [Substring: Int64] = [
        "est": -5, "edt": -4, "cst": -6, "cdt": -5, "mst": -7, "mdt": -6, "pst": -8, "pdt": -7,
    ]

    /// `Sat, 07 Sep 2002 00:00:01 GMT`, `7 Sep 02 00:00 EST`, `Sunday, 06-Nov-94 08:49:37 GMT`, in lower
    /// case.
    private static func mail(_ text: String) -> WallClockInstant? {
        var words = text.split(whereSeparator: { $0 == " " || $0 == "\t" })
        if let first = words.first, first.hasSuffix(",") { words.removeFirst() }
        if let first = words.first, first.utf8.filter({ $0 == UInt8(ascii: "-") }).count == 2 {
            words.replaceSubrange(0..<1, with: first.split(separator: "-"))
        }
        guard (3...5).contains(words.count), let day = Int(words[0]), words[0].utf8.count <= 2,
            let month = months.firstIndex(of: words[1].prefix(3)), let year = Int(words[2]), year >= 0,
            let date = moment(fullYear(year, digits: words[2].utf8.count), month + 1, day)
        else { return nil }
        guard words.count > 3 else { return date }
        let clock = words[3].split(separator: ":", omittingEmptySubsequences: false).map { Int($0) ?? -1 }
        guard (2...3).contains(clock.count), (0..<24).contains(clock[0]), (0..<60).contains(clock[1]),
            clock.count == 2 || (0...60).contains(clock[2])
        else { return nil }
        let seconds = Int64(clock[0] * 3_600 + clock[1] * 60 + (clock.count == 3 ? clock[2] : 0))
        guard let offset = words.count > 4 ? offsetSeconds(words[4]) : 0 else { return nil }
        return WallClockInstant(milliseconds: date.milliseconds + (seconds - offset) * 1_000)
    }

    /// RFC 2822 §4.3: two-digit years below 50 are 20xx. Other two- and three-digit years count from 1900.
    private static func fullYear(_ year: Int, digits: Int) -> Int {
        switch digits {
        case ...2: year < 50 ? 2_000 + year : 1_900 + year
        case 3: 1_900 + year
        default: year
        }
    }

    private static func offsetSeconds(_ zone: Substring) -> Int64? {
        if let hours = zoneHours[zone] { return hours * 3_600 }
        guard let sign = zone.first, sign == "+" || sign == "-" else {
            return zone.utf8.allSatisfy({ ASCII.isLetter($0) }) ? 0 : nil
        }
        guard zone.utf8.count == 5, let number = Int64(zone.dropFirst()), number % 100 < 60 else {
            return nil
        }
        let seconds = number / 100 * 3_600 + number % 100 * 60
        return sign == "-" ? -seconds : seconds
    }

    /// Midnight UTC on this date, or nil if the date does not exist.
    package static func moment(_ year: Int, _ month: Int, _ day: Int) -> WallClockInstant? {
        guard (0...9_999).contains(year), (1...12).contains(month), (1...31).contains(day) else { return nil }
        let days = CivilDate(year: Int64(year), month: month, day: day).daysSince1970
        guard CivilDate(daysSince1970: days) == CivilDate(year: Int64(year), month: month, day: day) else {
            return nil
        }
        return WallClockInstant(milliseconds: days * 86_400_000)
    }
}

/// A cursor over digits and separators.
private struct DigitReader: ~Escapable {
    private let text: Span<UInt8>
    private var position = 0

    @_lifetime(copy text)
    init(_ text: Span<UInt8>) { self.text = text }

    var isAtEnd: Bool { position == text.count }

    mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard position < text.count, text[position] == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    /// Reads exactly `digits` digits. Returns nil without advancing if there are fewer.
    mutating func number(digits: Int) -> Int? {
        guard text.count - position >= digits else { return nil }
        var value = 0
        for index in position..<(position + digits) {
            guard ASCII.isDigit(text[index]) else { return nil }
            value = value * 10 + Int(text[index] - UInt8(ascii: "0"))
        }
        position += digits
        return value
    }

    /// Reads the digits after a decimal point, truncated to thousandths.
    mutating func thousandths() -> Int? {
        var value = 0
        var weight = 100
        let start = position
        while position < text.count, ASCII.isDigit(text[position]) {
            value += Int(text[position] - UInt8(ascii: "0")) * weight
            weight /= 10
            position += 1
        }
        return position > start ? value : nil
    }
}
