/// A parsed Set-Cookie header. The jar decides whether its sender may set it. Source: RFC 6265bis §5.6.
struct SetCookie: Sendable, Equatable {
    typealias SameSite = Cookie.SameSite

    var name: String
    var value: String
    /// In lower case, without a leading dot. Empty or nil means the sending host only.
    var domain: String?
    /// Nil means the default path, the directory of the request's URL.
    var path: String?
    /// Nil for a session cookie.
    var expiresAt: WallClockInstant?
    var isSecure = false
    var isHTTPOnly = false
    var sameSite: SameSite?

    /// An attribute with a longer value is ignored.
    private static let attributeBytesMax = 1_024
    /// No cookie lives longer, whatever its server says. Source: RFC 6265bis §5.5.
    static let lifetimeMsMax: Int64 = 400 * 86_400_000

    /// Reads a field's value.
    ///
    /// Complexity: linear in its length.
    init(_ field: String, at now: WallClockInstant) throws(CookieFault) {
        guard field.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F || $0 == 0x09 }) else {
            throw .controlCharacter
        }
        var parts = field.utf8.split(separator: UInt8(ascii: ";"), omittingEmptySubsequences: false)[...]
        let pair = parts.removeFirst()
        if let sign = pair.firstIndex(of: UInt8(ascii: "=")) {
            name = Self.text(pair[..<sign])
            value = Self.text(pair[pair.index(after: sign)...])
        } else {
            name = ""
            value = Self.text(pair)
        }
        var maxAge: Int64?
        var expires: WallClockInstant?
        for part in parts {
            let sign = part.firstIndex(of: UInt8(ascii: "="))
            let text = sign.map { Self.text(part[part.index(after: $0)...]) } ?? ""
            guard text.utf8.count <= Self.attributeBytesMax else { continue }
            switch Self.text(part[..<(sign ?? part.endIndex)]).lowercased() {
            case "expires": expires = CookieDate.parse(text) ?? expires
            case "max-age": maxAge = Self.seconds(text) ?? maxAge
            case "domain": domain = (text.hasPrefix(".") ? String(text.dropFirst()) : text).lowercased()
            case "path": path = text.hasPrefix("/") ? text : nil
            case "secure": isSecure = true
            case "httponly": isHTTPOnly = true
            case "samesite": sameSite = Self.sameSite(text)
            default: break
            }
        }
        let latest = now.milliseconds + Self.lifetimeMsMax
        if let maxAge {
            // A zero or negative Max-Age expires the cookie now.
            let seconds = min(max(0, maxAge), Self.lifetimeMsMax / 1_000)
            expiresAt = WallClockInstant(milliseconds: now.milliseconds + seconds * 1_000)
        } else if let expires {
            expiresAt = WallClockInstant(milliseconds: min(latest, expires.milliseconds))
        }
    }

    /// Without spaces and tabs at its ends.
    private static func text(_ bytes: Substring.UTF8View) -> String {
        var rest = bytes
        while let first = rest.first, first == 0x20 || first == 0x09 { rest.removeFirst() }
        while let last = rest.last, last == 0x20 || last == 0x09 { rest.removeLast() }
        return String(Substring(rest))
    }

    /// Parses a Max-Age value. A negative number gives 0, and non-numeric text gives nil.
    private static func seconds(_ text: String) -> Int64? {
        let isNegative = text.hasPrefix("-")
        let digits = isNegative ? text.dropFirst() : text[...]
        guard digits.utf8.allSatisfy({ 48...57 ~= $0 }), !text.isEmpty else { return nil }
        // A number that overflows counts as the maximum.
        return isNegative ? 0 : Int64(digits) ?? .max
    }

    private static func sameSite(_ text: String) -> SameSite? {
        switch text.lowercased() {
        case "none": SameSite.none
        case "lax": .lax
        case "strict": .strict
        default: nil
        }
    }
}

/// The lenient date parser for cookies.
enum CookieDate {
    private static let months: [Substring] = [
        "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
    ]

    /// Parses a time, day, month and year in any order. Returns nil if one is missing.
    ///
    /// Source: RFC 6265bis §5.1.1.
    static func parse(_ text: String) -> WallClockInstant? {
        var time: (hour: Int, minute: Int, second: Int)?
        var (day, month, year): (Int?, Int?, Int?)
        for token in text.lowercased().utf8.split(whereSeparator: isDelimiter) {
            if time == nil, let found = self.time(token) {
                time = found
            } else if day == nil, let found = number(token, digits: 1...2) {
                day = found
            } else if month == nil, let found = months.firstIndex(of: Substring(token.prefix(3))) {
                month = found + 1
            } else if year == nil, let found = number(token, digits: 2...4) {
                year = found < 70 ? 2_000 + found : found < 100 ? 1_900 + found : found
            }
        }
        guard let time, let day, let month, let year, year >= 1_601, time.hour < 24, time.minute < 60,
            time.second < 60
        else { return nil }
        let date = CivilDate(year: Int64(year), month: month, day: day)
        let days = date.daysSince1970
        guard (1...31).contains(day), CivilDate(daysSince1970: days) == date else { return nil }
        let seconds = Int64(time.hour * 3_600 + time.minute * 60 + time.second)
        return WallClockInstant(milliseconds: (days * 86_400 + seconds) * 1_000)
    }

    private static func isDelimiter(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x09, 0x20...0x2F, 0x3B...0x40, 0x5B...0x60, 0x7B...0x7E: true
        default: false
        }
    }

    /// Parses `h:m:s`, with one or two digits each. Text after the seconds is ignored.
    private static func time(_ token: Substring.UTF8View) -> (Int, Int, Int)? {
        let parts = token.split(separator: UInt8(ascii: ":"), maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3, let hour = whole(parts[0]), let minute = whole(parts[1]),
            let second = number(parts[2], digits: 1...2)
        else { return nil }
        return (hour, minute, second)
    }

    private static func whole(_ part: Substring.UTF8View) -> Int? {
        part.allSatisfy { 48...57 ~= $0 } ? number(part, digits: 1...2) : nil
    }

    /// The leading number, if its digit count is within `digits`.
    private static func number(_ token: Substring.UTF8View, digits: ClosedRange<Int>) -> Int? {
        let found = token.prefix { 48...57 ~= $0 }
        return digits.contains(found.count) ? Int(Substring(found)) : nil
    }
}
