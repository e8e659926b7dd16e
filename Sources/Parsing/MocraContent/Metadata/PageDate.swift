/// A calendar date in a page's text.
struct PageDate {
    /// Earlier years are placeholders, such as 0001 or the Unix epoch, more often than dates.
    private static let years = 1971...2099

    private let year: Int
    private let month: Int
    private let day: Int
    /// The time and offset in ISO 8601, if the text has them in that form.
    private var time = ""

    /// ISO 8601.
    var text: [UInt8] { Array("\(year)-\(Self.padded(month))-\(Self.padded(day))\(time)".utf8) }

    /// The first valid date in a text. `isMonthFirst` decides how to read an ambiguous one such as
    /// 03/04/2020.
    init?(in text: Bytes, isMonthFirst: Bool = true) {
        for at in text.indices {
            let before = text[orZero: at - 1]
            guard text[at].isDigit ? !before.isDigit : text[at].isInName && !before.isInName else { continue }
            var rest = text.dropFirst(at)
            var date: PageDate?
            if text.count == 8, let packed = rest.takeNumber(digits: 8...8) {
                date = PageDate(year: packed / 10000, month: packed / 100 % 100, day: packed % 100)
            } else if let yearFirst = Self.takeYearFirst(from: &rest) {
                date = yearFirst
            } else {
                rest = Bytes()
                date =
                    Self.yearLast(text.dropFirst(at), isMonthFirst: isMonthFirst)
                    ?? Self.inWords(text.dropFirst(at))
            }
            guard let date, date.isValid else { continue }
            self = date
            time = Self.time(rest)
            return
        }
        return nil
    }

    private init(year: Int, month: Int, day: Int) {
        self.year = year
        self.month = month
        self.day = day
    }

    private var isValid: Bool {
        let days: [_ of Int] = [31, year % 4 == 0 ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
        return Self.years.contains(year) && (1...12).contains(month) && (1...days[month - 1]).contains(day)
    }

    private static func padded(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }

    private static func takeYearFirst(from text: inout Bytes) -> PageDate? {
        guard let year = text.takeNumber(digits: 4...4), text.takeSeparator(or: "年", "년"),
            let month = text.takeNumber(digits: 1...2) ?? text.takeMonth(), text.takeSeparator(or: "月", "월"),
            let day = text.takeNumber(digits: 1...2)
        else { return nil }
        return PageDate(year: year, month: month, day: day)
    }

    private static func yearLast(_ text: Bytes, isMonthFirst: Bool) -> PageDate? {
        var text = text
        guard let first = text.takeNumber(digits: 1...2) else { return nil }
        let separator: StaticString = text.first == "." ? "." : text.first == "-" ? "-" : "/"
        let isMonthFirst = isMonthFirst && first <= 12 && text.first != "."
        guard text.take(separator), let second = text.takeNumber(digits: 1...2), text.take(separator),
            let year = text.takeNumber(digits: 4...4)
        else { return nil }
        return isMonthFirst || second > 12
            ? PageDate(year: year, month: first, day: second)
            : PageDate(year: year, month: second, day: first)
    }

    private static func inWords(_ text: Bytes) -> PageDate? {
        var text = text
        var day = text.takeNumber(digits: 1...2)
        if day != nil { text.skipFiller() }
        guard let month = text.takeMonth() else { return nil }
        text.skipFiller()
        if day == nil { day = text.takeNumber(digits: 1...2) }
        text.skipFiller()
        guard let day, let year = text.takeNumber(digits: 4...4) else { return nil }
        return PageDate(year: year, month: month, day: day)
    }

    /// Empty unless the text after a date is a time on the 24-hour clock.
    private static func time(_ text: Bytes) -> String {
        var text = text.dropFirst(text.hasPrefix(anyOf: ["t", " "]) ? 1 : text.count)
        guard let (hour, minute) = text.takeHourAndMinute(),
            let second = text.take(":") ? text.takeNumber(digits: 2...2) : 0
        else { return "" }
        if text.take(".") { _ = text.takeNumber(digits: 1...9) }
        _ = text.take(" ")
        guard hour < 24, minute < 60, second < 60, !text.hasPrefix(anyOf: ["am", "pm"]) else { return "" }
        return "T\(padded(hour)):\(padded(minute)):\(padded(second))" + offset(text)
    }

    private static func offset(_ text: Bytes) -> String {
        if text.equals(anyOf: ["z", "utc"]) { return "Z" }
        guard text.first == "+" || text.first == "-" else { return "" }
        var rest = text.dropFirst()
        let packed = rest.takeNumber(digits: 4...4).map { ($0 / 100, $0 % 100) }
        guard let (hour, minute) = packed ?? rest.takeHourAndMinute(), hour <= 14, minute < 60 else {
            return ""
        }
        return "\(text.first == "+" ? "+" : "-")\(padded(hour)):\(padded(minute))"
    }
}

extension UInt8 {
    fileprivate var isInName: Bool { isLetter || self >= 0x80 }
}

extension Span<UInt8> {
    /// Takes a whole run of digits.
    fileprivate mutating func takeNumber(digits: ClosedRange<Int>) -> Int? {
        let length = prefix(digits.upperBound + 1).length { $0.isDigit }
        guard digits.contains(length), let number = leadingNumber else { return nil }
        self = dropFirst(length)
        return number
    }

    fileprivate mutating func takeHourAndMinute() -> (Int, Int)? {
        guard let hour = takeNumber(digits: 2...2), take(":"), let minute = takeNumber(digits: 2...2) else {
            return nil
        }
        return (hour, minute)
    }

    /// What stands between the parts of a date in words, as in "1st of May, 2020" or "1 de mayo de 2020".
    fileprivate mutating func skipFiller() {
        let fillers: [_ of StaticString] = [
            "st", "nd", "rd", "th", "er", ".", ",", "-", "/", " ", "of ", "de ",
        ]
        for index in fillers.indices { _ = take(fillers[index]) }
    }

    fileprivate mutating func takeSeparator(or chinese: StaticString, _ korean: StaticString) -> Bool {
        let isBare = hasPrefix(anyOf: ["-", "/"])
        var rest = dropFirst(isBare || first == " " ? 1 : 0)
        if !isBare {
            guard let length = rest.prefixLength(among: [".", chinese, korean]) else { return false }
            rest = rest.dropFirst(length)
            _ = rest.take(" ")
        }
        self = rest
        return true
    }

    fileprivate mutating func takeMonth() -> Int? {
        let name = prefix { $0.isInName }
        guard let month = name.month else { return nil }
        self = dropFirst(name.count)
        return month
    }

    /// English, German, French, Spanish, Portuguese, Italian, Dutch and Russian.
    private var month: Int? {
        switch self {
        case "jan", "january", "januar", "janvier", "janv", "enero", "ene", "janeiro", "gennaio", "januari",
            "января":
            1
        case "feb", "february", "februar", "février", "févr", "febrero", "fevereiro", "fev", "febbraio",
            "februari", "февраля":
            2
        case "mar", "march", "märz", "mars", "marzo", "março", "maart", "марта": 3
        case "apr", "april", "avril", "avr", "abril", "abr", "aprile", "апреля": 4
        case "may", "mai", "mayo", "maio", "maggio", "mei", "мая": 5
        case "jun", "june", "juni", "juin", "junio", "junho", "giugno", "июня": 6
        case "jul", "july", "juli", "juillet", "juil", "julio", "julho", "luglio", "июля": 7
        case "aug", "august", "août", "agosto", "augustus", "августа": 8
        case "sep", "sept", "september", "septembre", "septiembre", "setembro", "settembre", "сентября": 9
        case "oct", "october", "oktober", "okt", "octobre", "octubre", "outubro", "ottobre", "октября": 10
        case "nov", "november", "novembre", "noviembre", "novembro", "ноября": 11
        case "dec", "december", "dezember", "dez", "décembre", "déc", "diciembre", "dic", "dezembro",
            "dicembre", "декабря":
            12
        default: nil
        }
    }
}
