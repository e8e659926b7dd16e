/// Reads a date as sites write it: `March 5th, 2024 at 2:30 pm EST`, `5. März 2024`, `25/12/2024`,
/// `2024年3月5日`, ISO 8601, RFC 822 or a Unix timestamp.
package struct DateReader {
    private static let bytesMax = 256
    /// Matches a time of day and its UTC offset. A negative offset must follow seconds, GMT or UTC, or look
    /// like `-0500` or ` -05`, because in `10:00-12:00` the second time is not an offset.
    private static let time = TextPattern(
        literal: #"""
            (?x) ^(?<before>.*?) (?:(?<leadinghalf>\bpm|上午|下午|中午|傍晚|晚上|午前|午後|오전|오후)\s?)?
            (?<![0-9+]) (?<!-[0-9]{2}-) (?<hour>[0-9]{1,2})
            (?: (?: : | \s?h\s? | [時时시]\s? | \.(?=[0-9]{2}\s?(?:[ap]m|uhr)) )
                (?<minute>[0-9]{2} | [0-9](?=[:分분])) [分분]?
                (?: :(?<second>[0-9]{1,2}) (?:[.,](?<fraction>[0-9]+))? )? (?![0-9])
              | (?=\s?(?:[ap]\.?m|uhr)\b) )
            (?: \s?(?<half>[ap])\.?\s?m\b\.? )?
            (?: \s? (?: \(?(?:gmt|utc)\s? | (?(second)|(?=\+|-[01][0-9]{3}|(?<=\s)-0)) )
                (?<offset>[+-][0-9]{1,2}(?::?[0-9]{2})?) (?![0-9]) )?
            (?<after>.*)$
            """#)
    private static let basicISO = TextPattern(literal: #"^(\d{4})(\d\d)(\d\d)t(\d\d)(\d\d)(\d\d.*)"#)
    /// Text that makes a date invalid because it would be misread: times in words, zones named after a place,
    /// and years of eras.
    private static let unsupported = TextPattern(
        literal: #"\b(?:noon|midnight|(?:ist|[ecmp]t)(?=\)? \d+:))\b|(?:晚上|凌晨)\s?12|中午\s?1[01]|[夜晝]"#
            + #"|(?:北京|当地|美东|香港|台北|日本|現地)[时時]|昭和|平成|令和|民[國国]|(?<![a-z0-9])[hrs]\d\d?[./]\d\d?[./]"#)
    private static let numericDate = TextPattern(
        literal: #"[0-9]+(?:\s?([-/.])\s?[0-9]+\s?\1|\s?[年년]\s?[0-9]+\s?[月월])\s?[0-9]"#)
    /// Words that may follow the time. Any other may be a time zone, which must not be ignored.
    private static let fillers = Set(
        ("on of the st nd rd th h hs hrs uhr uur de del г mon tue wed thu fri sat sun monday tuesday"
            + " wednesday thursday friday saturday sunday").split(separator: " ").map { String($0) })

    package var locale: ValueLocale?
    /// Whether the locale is only the page's language, so that a date may also have another order.
    package var isOfPage: Bool

    package init(locale: ValueLocale? = nil, isOfPage: Bool = false) {
        self.locale = locale
        self.isOfPage = isOfPage
    }

    /// Lower case with ASCII digits and single spaces; nil if it is too long for a date.
    static func normalized(_ text: String) -> String? {
        guard text.utf8.count <= bytesMax else { return nil }
        return String(text.lowercased().compactMap(\.simplified)).split(separator: " ").joined(separator: " ")
    }

    package func read(_ original: String) -> Conversion<WallClockInstant> {
        let written = original.utf8.prefix(Self.bytesMax + 1).map(ASCII.lowercased)
        if written.count <= Self.bytesMax, let instant = CalendarDate.w3c(written.span) {
            return Conversion(hasGregorianYear(iso: original, isASCII: true) ? instant : nil)
        }
        guard var text = Self.normalized(original) else { return Conversion(nil) }
        if let match = Self.basicISO.firstMatch(in: text) {
            text = zip(1...6, ["-", "-", "t", ":", ":", ""]).map { (match[$0] ?? "") + $1 }.joined()
        }
        let bytes = Array(text.utf8)
        if let instant = CalendarDate.w3c(bytes.span) {
            let isASCII = original.allSatisfy(\.isASCII)
            return Conversion(hasGregorianYear(iso: text, isASCII: isASCII) ? instant : nil)
        }
        if text.allSatisfy(\.isASCIIDigit) { return Conversion(Self.instant(digits: text)) }
        var parts = DateParts()
        if Self.unsupported.firstMatch(in: text) != nil { return Conversion(nil) }
        if let match = Self.time.firstMatch(in: text) {
            let after = match["after"] ?? ""
            guard parts.setTime(match), setZone(Self.words(after), &parts) else { return Conversion(nil) }
            guard !leavesDayPeriod(match, hour: parts.hour) else { return Conversion(nil) }
            // A zone may also stand between the date and the time.
            let between = Self.words(String((match["before"] ?? "").drop { !$0.isASCIIDigit }))
            parts.offsetMinutes = parts.offsetMinutes ?? between.compactMap { DateParts.zones[$0] }.first
            text = (match["before"] ?? "") + " " + after
        }
        let numbers = text.split { !$0.isASCIIDigit }
        if numbers.count == 3, Self.numericDate.firstMatch(in: text) != nil { return numeric(numbers, parts) }
        guard (1...2).contains(numbers.count), let month = month(in: text) else { return Conversion(nil) }
        let isYearFirst = numbers[0].count == 4
        guard isYearFirst || numbers.count == 2,
            let year = DateParts.year(numbers[isYearFirst ? 0 : 1], locale, isHistoric: true),
            let day = numbers.count == 1 ? 1 : Int(numbers[isYearFirst ? 1 : 0])
        else { return Conversion(nil) }
        // In "March 5-12" and "5 to 12 March" the second number is not a year.
        if !isYearFirst, numbers[1].count == 2 {
            let between = String(text[numbers[0].endIndex..<numbers[1].startIndex])
            let isYear = [", ", ", '", " '"].contains(between) || self.month(in: between) != nil
            guard isYear, Self.words(text).count(where: { DateParts.month($0, locale) != nil }) <= 1,
                !between.contains(",") || !between.contains(where: \.isLetter)
            else { return Conversion(nil) }
        }
        parts.year = year
        parts.month = month
        parts.day = day
        return Conversion(parts.instant)
    }

    /// Persian and Arabic pages write their own years in the form of ISO 8601 too.
    private func hasGregorianYear(iso text: String, isASCII: Bool) -> Bool {
        let digits = text.drop { !$0.isASCIIDigit }.prefix(4)
        return DateParts.year(digits, locale, isHistoric: isASCII && locale?.isRightToLeft != true) != nil
    }

    /// Whether the locale's AM or PM stands before the time, where the pattern did not read it.
    private func leavesDayPeriod(_ time: TextMatch, hour: Int) -> Bool {
        guard let locale, hour <= 12, time["half"] == nil, time["leadinghalf"] == nil else { return false }
        let before = " " + (time["before"] ?? "")[...].trimmed
        let isEnding = { (period: String) in
            before.hasSuffix(period) && before.dropLast(period.count).last?.isCased != true
        }
        return (hour == 12 ? locale.dayPeriods.first : locale.dayPeriods.last).map(isEnding) ?? false
    }

    private static func words(_ text: String) -> [String] { text.split { !$0.isLetter }.map { String($0) } }

    /// `20240305`, or Unix time in seconds or milliseconds.
    private static func instant(digits: String) -> WallClockInstant? {
        guard let number = Int(digits) else { return nil }
        switch digits.count {
        case 8 where (19...20).contains(number / 1_000_000):
            return CalendarDate.moment(number / 10_000, number / 100 % 100, number % 100)
        case 10 where digits.first == "1": return WallClockInstant(milliseconds: Int64(number) * 1_000)
        case 13 where digits.first == "1": return WallClockInstant(milliseconds: Int64(number))
        default: return nil
        }
    }

    private func setZone(_ words: [String], _ parts: inout DateParts) -> Bool {
        for word in words where parts.offsetMinutes == nil {
            if word == "by" { break }
            parts.offsetMinutes = DateParts.zones[word]
            guard
                parts.offsetMinutes != nil || Self.fillers.contains(word)
                    || locale?.weekdays.contains(word) == true
                    || month(in: word) != nil
            else { return false }
        }
        return true
    }

    /// Nil unless the text names exactly one month.
    private func month(in text: String) -> Int? {
        let words = Self.words(text)
        // One word of such a name may be another month's.
        if let locale, !locale.monthPhrases.isEmpty {
            let spaced = " \(words.joined(separator: " ")) "
            let found = locale.monthPhrases.filter { spaced.contains($0.words) }
            if let phrase = found.first {
                return found.allSatisfy { phrase.words.contains($0.words) } ? phrase.month : nil
            }
        }
        var months = words.map { DateParts.month($0, locale) }
        // "mar." is also Tuesday in French, Italian and Spanish.
        let mayStartWithWeekday = words.first == "mar" && text.hasPrefix("mar")
        if months.dropFirst(mayStartWithWeekday ? 1 : 0).allSatisfy({ $0 == nil }) {
            months = zip(months, words).map { $0 ?? ValueLocale.commonMonths[$1] }
        }
        var found = months.compactMap { $0 }
        if found.count == 2, mayStartWithWeekday { found.removeFirst() }
        // "ago" is also August in Italian, Portuguese and Spanish.
        return found.count == 1 && !text.hasSuffix(" ago") ? found[0] : nil
    }

    private func numeric(_ numbers: [Substring], _ time: DateParts) -> Conversion<WallClockInstant> {
        func instant(_ order: ValueLocale.DateOrder) -> WallClockInstant? {
            let (yearAt, monthAt, dayAt) =
                switch order {
                case .dayFirst: (2, 1, 0)
                case .monthFirst: (2, 0, 1)
                case .yearFirst: (0, 1, 2)
                }
            guard let year = DateParts.year(numbers[yearAt], locale, isHistoric: false),
                let month = Int(numbers[monthAt]),
                let day = Int(numbers[dayAt])
            else { return nil }
            var parts = time
            parts.year = year
            parts.month = month
            parts.day = day
            return parts.instant
        }
        let order = locale?.dateOrder
        if let instant = order.flatMap(instant) { return Conversion(instant) }
        var orders = ValueLocale.DateOrder.allCases
        // 31.02.24 is an error, not a day in 2031.
        if order != nil, numbers.allSatisfy({ $0.count <= 2 }) {
            orders = isOfPage ? [.dayFirst, .monthFirst] : []
        }
        let readings = Set(orders.compactMap(instant))
        return readings.count > 1 ? Conversion(nil, .ambiguous) : Conversion(readings.first)
    }
}
