/// The fields of a date as they were read, before validation.
struct DateParts {
    var year = 0
    var month = 1
    var day = 1
    private(set) var hour = 0
    private var minute = 0
    private var second = 0
    private var millisecond = 0
    var offsetMinutes: Int?

    private static let englishMonths = [
        "january", "february", "march", "april", "may", "june", "july", "august", "september", "october",
        "november", "december",
    ]

    /// Minutes east of UTC. The North American names are those of RFC 822. IST is ambiguous.
    static let zones = [
        "z": 0, "ut": 0, "utc": 0, "gmt": 0, "wet": 0, "west": 60, "bst": 60, "cet": 60, "mez": 60,
        "cest": 120,
        "mesz": 120, "eet": 120, "sast": 120, "eest": 180, "msk": 180, "wib": 420, "hkt": 480, "sgt": 480,
        "awst": 480, "jst": 540, "kst": 540, "acst": 570, "aest": 600, "acdt": 630, "aedt": 660, "nzst": 720,
        "nzdt": 780, "brt": -180, "edt": -240, "est": -300, "cdt": -300, "cst": -360, "mdt": -360,
        "mst": -420,
        "pdt": -420, "pst": -480, "akdt": -480, "akst": -540, "hst": -600,
    ]

    /// The month that a lower-case word names in the locale or in English.
    static func month(_ word: String, _ locale: ValueLocale?) -> Int? {
        if let month = locale?.months[word] { return month }
        return englishMonths.firstIndex { word.count >= 3 && $0.hasPrefix(word) }.map { $0 + 1 }
    }

    /// Two digits mean 1950 to 2049, as in RFC 2822. Nil for what may be a year of another calendar.
    ///
    /// - Parameter isHistoric: Whether the date's form shows that a year such as 1402 is Gregorian.
    static func year(_ digits: some StringProtocol, _ locale: ValueLocale?, isHistoric: Bool) -> Int? {
        guard let year = Int(digits), digits.count == 2 || digits.count == 4 else { return nil }
        if digits.count == 2 {
            return locale?.hasOtherCalendar == true ? nil : year + (year < 50 ? 2_000 : 1_900)
        }
        switch year {
        // Persian and Islamic years.
        case 1_300..<1_500: return isHistoric ? year : nil
        // Buddhist and Hebrew years.
        case 2_400..<2_700, 5_600..<5_900: return nil
        // Nepal's calendar is 57 years ahead.
        case 2_050..<2_200: return locale?.language?.code == "ne" ? nil : year
        default: return year
        }
    }

    /// Reads the groups hour, minute, second, fraction, half and offset. False if they are out of range.
    mutating func setTime(_ match: TextMatch) -> Bool {
        let number = { (name: String) in match[name].flatMap { Int($0) } ?? 0 }
        (hour, minute, second) = (number("hour"), number("minute"), number("second"))
        millisecond = Int(((match["fraction"] ?? "") + "000").prefix(3)) ?? 0
        if let half = match["half"] ?? match["leadinghalf"] {
            let isAfternoon = ["p", "pm", "下午", "中午", "傍晚", "晚上", "午後", "오후"].contains(half)
            guard hour <= 12 || isAfternoon else { return false }
            if hour <= 12 { hour = hour % 12 + (isAfternoon ? 12 : 0) }
        }
        if let offset = match["offset"] {
            let digits = offset.filter(\.isASCIIDigit)
            let value = (Int(digits) ?? 0) * (digits.count <= 2 ? 100 : 1)
            guard value < 2_400, value % 100 < 60 else { return false }
            offsetMinutes = (value / 100 * 60 + value % 100) * (offset.hasPrefix("-") ? -1 : 1)
        }
        return hour < 24 && minute < 60 && second <= 60
    }

    /// Nil for a day that does not exist. A time without a zone is UTC.
    var instant: WallClockInstant? {
        let minutes = hour * 60 + minute - (offsetMinutes ?? 0)
        let time = Int64((minutes * 60 + second) * 1_000 + millisecond)
        return CalendarDate.moment(year, month, day).map {
            WallClockInstant(milliseconds: $0.milliseconds + time)
        }
    }
}
