/// A POSIX `TZ` rule (chapter 8.3), such as `CET-1CEST,M3.5.0,M10.5.0/3`: standard and optional summer time.
struct TimeZoneRule: Equatable {
    /// A yearly transition: its day, and its local time in seconds after midnight.
    struct Change: Equatable {
        enum Day: Equatable {
            /// `J60`: 1 to 365; February 29th is never counted.
            case julian(Int64)
            /// `59`: 0 to 365.
            case ordinal(Int64)
            /// `M3.5.0`: month, week (5: the last) and weekday.
            case weekday(month: Int, week: Int64, day: Int64)
        }
        var day: Day
        var seconds: Int64
    }

    /// The standard offset in seconds east of UTC; nil for an empty rule.
    var standard: Int64?
    var summer: Int64 = 0
    /// The start and end of summer time.
    var changes: (begin: Change, end: Change)?

    /// Returns nil if the rule is invalid.
    init?(_ text: String) {
        guard !text.isEmpty else { return }
        var reader = Reader(rest: text[...])
        guard reader.name(), let west = reader.time(hoursMax: 24) else { return nil }
        standard = -west
        if reader.rest.isEmpty { return }
        guard reader.name() else { return nil }
        summer = -west + 3_600
        if let first = reader.rest.first, first != "," {
            guard let west = reader.time(hoursMax: 24) else { return nil }
            summer = -west
        }
        guard let begin = reader.change(), let end = reader.change(), reader.rest.isEmpty else { return nil }
        changes = (begin, end)
    }

    /// Appends the rule's transitions after those that the file lists, through `lastYear`.
    func append(to moments: inout [Int64], _ offsets: inout [Int64], through lastYear: Int64) {
        guard let standard, let changes else { return }
        let last = moments.last ?? .min
        let firstYear = moments.last.map { CivilDate(daysSince1970: max($0, 0) / 86_400).year } ?? 1_970
        for year in stride(from: firstYear, through: lastYear, by: 1) {
            // A transition's local time uses the offset in effect before it.
            let begin = (Self.second(changes.begin, year) - standard, summer)
            let end = (Self.second(changes.end, year) - summer, standard)
            for (moment, offset) in begin.0 <= end.0 ? [begin, end] : [end, begin]
            where moment > last && moment >= moments.last ?? .min {
                moments.append(moment)
                offsets.append(offset)
            }
        }
    }

    /// A transition's local time in `year`, in seconds since 1970.
    private static func second(_ change: Change, _ year: Int64) -> Int64 {
        let newYear = CivilDate(year: year, month: 1, day: 1).daysSince1970
        let day: Int64
        switch change.day {
        case .ordinal(let number): day = newYear + number
        case .julian(let number):
            let march = CivilDate(year: year, month: 3, day: 1).daysSince1970
            day = newYear + number - 1 + (number >= 60 ? march - newYear - 59 : 0)
        case .weekday(let month, let week, let weekday):
            let first = CivilDate(year: year, month: month, day: 1).daysSince1970
            let next =
                month == 12
                ? CivilDate(year: year + 1, month: 1, day: 1)
                : CivilDate(year: year, month: month + 1, day: 1)
            let firstWeekday = ((first + 4) % 7 + 7) % 7
            let found = first + (weekday - firstWeekday + 7) % 7 + (week - 1) * 7
            day = found >= next.daysSince1970 ? found - 7 : found
        }
        return day * 86_400 + change.seconds
    }

    static func == (left: TimeZoneRule, right: TimeZoneRule) -> Bool {
        left.standard == right.standard && left.summer == right.summer
            && left.changes?.begin == right.changes?.begin && left.changes?.end == right.changes?.end
    }

    private struct Reader {
        var rest: Substring

        /// Skips a zone name such as `CET` or `<+03>`. Returns false if there is none.
        mutating func name() -> Bool {
            if take("<") {
                guard let end = rest.firstIndex(of: ">") else { return false }
                rest = rest[rest.index(after: end)...]
                return true
            }
            let letters = rest.prefix { $0.isASCII && $0.isLetter }
            rest = rest.dropFirst(letters.count)
            return letters.count >= 3
        }

        mutating func take(_ character: Character) -> Bool {
            guard rest.first == character else { return false }
            rest = rest.dropFirst()
            return true
        }

        mutating func number(_ range: ClosedRange<Int64>) -> Int64? {
            let digits = rest.prefix { $0.isASCII && $0.isNumber }
            rest = rest.dropFirst(digits.count)
            guard let number = Int64(digits), range.contains(number) else { return nil }
            return number
        }

        /// Reads a time such as `-1`, `5:30` or `+167:59:59`, and returns it in seconds.
        mutating func time(hoursMax: Int64) -> Int64? {
            let isNegative = take("-")
            if !isNegative { _ = take("+") }
            guard var seconds = number(0...hoursMax).map({ $0 * 3_600 }) else { return nil }
            for unit in [60, 1] as [Int64] where take(":") {
                guard let part = number(0...59) else { return nil }
                seconds += part * unit
            }
            return isNegative ? -seconds : seconds
        }

        /// Reads a transition such as `,M10.5.0/3`.
        mutating func change() -> Change? {
            guard take(",") else { return nil }
            let day: Change.Day
            if take("J") {
                guard let number = number(1...365) else { return nil }
                day = .julian(number)
            } else if take("M") {
                guard let month = number(1...12), take("."), let week = number(1...5), take("."),
                    let weekday = number(0...6)
                else { return nil }
                day = .weekday(month: Int(month), week: week, day: weekday)
            } else {
                guard let number = number(0...365) else { return nil }
                day = .ordinal(number)
            }
            // The default time is 02:00.
            guard take("/") else { return Change(day: day, seconds: 7_200) }
            return time(hoursMax: 167).map { Change(day: day, seconds: $0) }
        }
    }
}
