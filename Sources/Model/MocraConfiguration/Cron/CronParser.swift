/// Parses a cron expression, including Quartz's day extensions. Errors give their column.
struct CronParser {
    /// What a field may hold.
    private struct Kind {
        let name: String
        let range: ClosedRange<Int>
        /// Three-letter names for the values, in order.
        var names: [String] = []

        static let second = Kind(name: "second", range: 0...59)
        static let minute = Kind(name: "minute", range: 0...59)
        static let hour = Kind(name: "hour", range: 0...23)
        static let day = Kind(name: "day of the month", range: 1...31)
        static let month = Kind(
            name: "month", range: 1...12,
            names: ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"])
        /// 7 is Sunday too.
        static let weekday = Kind(
            name: "weekday", range: 0...7, names: ["sun", "mon", "tue", "wed", "thu", "fri", "sat"])

        /// How many different values there are.
        var count: Int { self.name == "weekday" ? 7 : range.count }
        var last: Int { range.lowerBound + count - 1 }
        var isDay: Bool { name == "day of the month" || name == "weekday" }
    }

    /// One word of the text, and where it begins.
    struct Word {
        let text: Substring
        /// One-based.
        let column: Int
    }

    private static let shorthands = [
        "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
        "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
    ]
    /// The maximum length of an expression.
    private static let lengthMax = 1_000
    private static let form = "write MINUTE HOUR DAY MONTH WEEKDAY, as in \"0 3 * * *\""

    let text: String
    let words: [Word]
    /// The value of a `CRON_TZ=` or `TZ=` prefix.
    let zone: Word?

    init(_ text: String) throws(CronError) {
        self.text = text
        guard text.utf8.count <= Self.lengthMax else {
            throw CronError(
                text: text.prefix(40) + "…", column: nil,
                reason: "the cron expression is too long (\(text.utf8.count) bytes)", wayOut: Self.form)
        }
        var words: [Word] = []
        var start: String.Index?
        for index in text.indices + [text.endIndex] {
            let isSpace = index == text.endIndex || text[index].isWhitespace
            if !isSpace, start == nil { start = index }
            if isSpace, let begin = start {
                let column = text.distance(from: text.startIndex, to: begin) + 1
                words.append(Word(text: text[begin..<index], column: column))
                start = nil
            }
        }
        var zone: Word?
        if let first = words.first, let prefix = ["CRON_TZ=", "TZ="].first(where: first.text.hasPrefix) {
            zone = Word(text: first.text.dropFirst(prefix.count), column: first.column + prefix.count)
            words.removeFirst()
        }
        self.words = words
        self.zone = zone
    }

    // MARK: Expressions

    /// Milliseconds of an `@every`; nil for other expressions.
    func interval() throws(CronError) -> Int64? {
        guard let first = words.first, first.text.lowercased() == "@every" else { return nil }
        let accepted = "specify an interval, as in \"@every 90s\" or \"@every 1h30m\""
        guard words.count == 2 else { throw error(first, "@every takes one duration", accepted) }
        let word = words[1]
        var seconds: Int64 = 0
        var rest = word.text
        repeat {
            let digits = rest.prefix { $0.isASCII && $0.isNumber }
            rest = rest.dropFirst(digits.count)
            let units: [Character: Int64] = ["s": 1, "m": 60, "h": 3_600, "d": 86_400]
            guard let number = Int64(digits), number <= 1_000_000_000, let unit = rest.first,
                let factor = units[unit]
            else { throw error(word, "\(word.text) is not a valid duration", accepted) }
            seconds += number * factor
            rest = rest.dropFirst()
        } while !rest.isEmpty
        guard (1...366 * 86_400).contains(seconds) else {
            throw error(word, "\(word.text) is out of range", "1s to 366d are accepted")
        }
        return seconds * 1_000
    }

    /// The fields of any other expression.
    func fields() throws(CronError) -> CronFields {
        var words = words
        if let first = words.first, first.text.hasPrefix("@") {
            guard let long = Self.shorthands[first.text.lowercased()], words.count == 1 else {
                throw error(
                    first, "\(first.text) is unknown or followed by extra fields",
                    "use @yearly, @monthly, @weekly, @daily, @hourly or @every 90s")
            }
            words = long.split(separator: " ").map { Word(text: $0, column: first.column) }
        }
        guard words.count == 5 || words.count == 6 else {
            let reason =
                words.count == 7
                ? "found 7 fields, but a year field is not supported"
                : "found \(words.count) fields, expected 5"
            throw CronError(
                text: text, column: nil, reason: reason,
                wayOut: Self.form + ", optionally with SECOND first")
        }
        var fields = CronFields()
        if words.count == 6 { fields.seconds = try set(words.removeFirst(), .second) }
        fields.minutes = try set(words[0], .minute)
        fields.hours = try set(words[1], .hour)
        for part in parts(words[2]) where try !nearDay(part, &fields.days) {
            fields.days.days |= UInt32(truncatingIfNeeded: try values(part, .day))
        }
        fields.months = try set(words[3], .month)
        for part in parts(words[4]) where try !numberedWeekday(part, &fields.days) {
            let found = try values(part, .weekday)
            fields.days.weekdays |= UInt8(truncatingIfNeeded: found & 0x7F | found >> 7 & 1)
        }
        guard fields.next(from: 0) != nil else {
            throw CronError(
                text: text, column: nil, reason: "never matches: the day does not exist in those months",
                wayOut: "use a valid date, or L for the last day of the month")
        }
        return fields
    }

    // MARK: Fields

    private func set(_ word: Word, _ kind: Kind) throws(CronError) -> UInt64 {
        var found: UInt64 = 0
        for part in parts(word) { found |= try values(part, kind) }
        return found
    }

    private func parts(_ word: Word) -> [Word] {
        var column = word.column
        return word.text.split(separator: ",", omittingEmptySubsequences: false).map { part in
            defer { column += part.count + 1 }
            return Word(text: part, column: column)
        }
    }

    /// Parses `*`, `7`, `mon`, `1-5` or `22-2`, each with an optional `/step`.
    private func values(_ part: Word, _ kind: Kind) throws(CronError) -> UInt64 {
        let pieces = part.text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        let range = Word(text: pieces[0], column: part.column)
        var step = 1
        if pieces.count == 2 {
            step = try self.step(Word(text: pieces[1], column: part.column + pieces[0].count + 1), kind)
        }
        let isAll = range.text == "*" || (range.text == "?" && kind.isDay)
        var (first, last) = (kind.range.lowerBound, kind.last)
        if !isAll {
            let ends = range.text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
            first = try value(Word(text: ends[0], column: range.column), kind)
            last = first
            if ends.count == 2 {
                last = try value(Word(text: ends[1], column: range.column + ends[0].count + 1), kind)
            } else if pieces.count == 2 {
                // `5/15`: from 5 on.
                last = max(first, kind.last)
            }
        }
        // A range may wrap around, as in 22-2 or fri-mon.
        if first > kind.last, last < first { first -= kind.count }
        let length = last >= first ? last - first : last - first + kind.count
        var found: UInt64 = 0
        for distance in stride(from: 0, through: length, by: step) {
            let value = first + distance
            found |= 1 << UInt64(value > kind.range.upperBound ? value - kind.count : value)
        }
        return found
    }

    private func value(_ word: Word, _ kind: Kind) throws(CronError) -> Int {
        let accepted =
            "\(kind.range.lowerBound) to \(kind.range.upperBound)"
            + (kind.names.isEmpty
                ? ""
                : ", or \(kind.names[0].uppercased()) to \(kind.names[kind.names.count - 1].uppercased())")
            + " are accepted"
        if let place = kind.names.firstIndex(of: word.text.lowercased()) {
            return kind.range.lowerBound + place
        }
        guard !word.text.isEmpty else { throw error(word, "the \(kind.name) is missing", accepted) }
        guard word.text.utf8.allSatisfy(ASCII.isDigit), let number = Int(word.text) else {
            throw error(word, "\(word.text) is not a valid \(kind.name)", accepted)
        }
        guard kind.range.contains(number) else {
            throw error(word, "\(kind.name) \(number) is out of range", accepted)
        }
        return number
    }

    private func step(_ word: Word, _ kind: Kind) throws(CronError) -> Int {
        guard word.text.utf8.allSatisfy(ASCII.isDigit), let step = Int(word.text), step > 0 else {
            throw error(word, "\(word.text.debugDescription) is not a valid step", "use a positive integer")
        }
        // A step restarts with each cycle of its field, so a larger one would not give the intended interval.
        guard step <= kind.count else {
            let unit = [Kind.second.name: "s", Kind.minute.name: "m", Kind.hour.name: "h"][kind.name]
            throw error(
                word, "a step of \(step) exceeds the \(kind.count) values of the \(kind.name) field",
                unit.map { "for a fixed interval, use \"@every \(step)\($0)\"" }
                    ?? "up to \(kind.count) is accepted")
        }
        return step
    }

    // MARK: Quartz day extensions

    /// Parses `L`, `L-3`, `LW` or `15W` into `days`. Returns false for any other form.
    private func nearDay(_ part: Word, _ days: inout CronDays) throws(CronError) -> Bool {
        let text = part.text.uppercased()
        if text == "L" {
            days.daysBeforeLast |= 1
        } else if text == "LW" || text == "WL" {
            days.isLastWorkingDay = true
        } else if text.hasPrefix("L-") {
            let accepted = "L-1 to L-30 count back from the month's last day"
            guard let before = Int(text.dropFirst(2)), (0...30).contains(before) else {
                throw error(part, "\(part.text) is not a valid day of the month", accepted)
            }
            days.daysBeforeLast |= 1 << UInt32(before)
        } else if text.hasSuffix("W") {
            let day = try value(Word(text: part.text.dropLast(), column: part.column), .day)
            days.nearest |= 1 << UInt32(day)
        } else {
            return false
        }
        return true
    }

    /// Parses `5#3`, `FRI#3`, `5L`, `FRIL` or `L5` into `days`. Returns false for any other form.
    private func numberedWeekday(_ part: Word, _ days: inout CronDays) throws(CronError) -> Bool {
        let pieces = part.text.split(separator: "#", maxSplits: 1, omittingEmptySubsequences: false)
        if pieces.count == 2 {
            let weekday = try value(Word(text: pieces[0], column: part.column), .weekday) % 7
            guard let number = Int(pieces[1]), (1...5).contains(number) else {
                throw error(part, "invalid weekday occurrence", "write #1 to #5, as in FRI#2")
            }
            days.numbered |= 1 << UInt64(7 * (number - 1) + weekday)
            return true
        }
        let text = part.text.uppercased()
        guard text.hasPrefix("L") || text.hasSuffix("L") else { return false }
        let isFirst = text.hasPrefix("L")
        let rest = isFirst ? part.text.dropFirst() : part.text.dropLast()
        guard !rest.isEmpty else {
            throw error(part, "L requires a weekday", "FRIL is the month's last Friday")
        }
        let weekday = try value(Word(text: rest, column: part.column + (isFirst ? 1 : 0)), .weekday) % 7
        days.last |= 1 << UInt8(weekday)
        return true
    }

    func error(_ word: Word, _ reason: String, _ wayOut: String) -> CronError {
        CronError(text: text, column: word.column, reason: reason, wayOut: wayOut)
    }
}
