import Glibc

/// Conversions between numbers and text. They follow libxml2, whose results Scrapy's users expect: text may
/// have an exponent, and a number is written with 15 significant digits.
enum XPathNumber {
    /// The number that starts the text, and its length in bytes.
    static func unsigned(_ text: Span<UInt8>) -> (number: Double, length: Int)? {
        var at = 0
        var mantissa = 0.0
        var scale = 1.0
        var digits = 0
        var hasPoint = false
        while at < text.count {
            if text[at].isDigit {
                mantissa = mantissa * 10 + Double(text[at] & 0x0F)
                digits += 1
                if hasPoint { scale *= 10 }
            } else if text[at] == UInt8(ascii: "."), !hasPoint {
                hasPoint = true
            } else {
                break
            }
            at += 1
        }
        guard digits > 0 else { return nil }
        let hasExponent = at < text.count && text[at].lowercased == UInt8(ascii: "e")
        // Up to here both operands are exact, so the quotient is rounded correctly.
        if digits <= 15, !hasExponent { return (mantissa / scale, at) }
        var end = at
        if hasExponent {
            at += 1
            if at < text.count, text[at] == UInt8(ascii: "+") || text[at] == UInt8(ascii: "-") { at += 1 }
            while at < text.count, text[at].isDigit {
                at += 1
                end = at
            }
        }
        return (Double(String(decoding: (0..<end).map { text[$0] }, as: UTF8.self)) ?? .nan, at)
    }

    /// NaN unless the text is one number between white space.
    static func parse(_ text: Span<UInt8>) -> Double {
        var at = 0
        while at < text.count, text[at].isSpace { at += 1 }
        let isNegative = at < text.count && text[at] == UInt8(ascii: "-")
        if isNegative { at += 1 }
        guard let (number, length) = unsigned(text.extracting(droppingFirst: at)) else { return .nan }
        at += length
        while at < text.count, text[at].isSpace { at += 1 }
        return at < text.count ? .nan : isNegative ? -number : number
    }

    static func format(_ number: Double) -> String {
        if number.isNaN { return "NaN" }
        if number.isInfinite { return number < 0 ? "-Infinity" : "Infinity" }
        let size = abs(number)
        if size < Double(Int32.max), let whole = Int(exactly: number) { return String(whole) }
        let isScientific = size > 1e9 || size < 1e-5
        let magnitude = Int32(log10(size))
        let decimals = isScientific ? 14 : magnitude > 0 ? 14 - magnitude : 15 - magnitude
        let text = unsafe String(unsafeUninitializedCapacity: 48) { buffer in
            unsafe buffer.withMemoryRebound(to: CChar.self) { buffer in
                unsafe withVaList([decimals, number]) {
                    unsafe Int(
                        vsnprintf(buffer.baseAddress, buffer.count, isScientific ? "%.*e" : "%.*f", $0))
                }
            }
        }
        var digits = text.prefix { $0 != "e" }
        let exponent = text[digits.endIndex...]
        while digits.last == "0" { digits.removeLast() }
        if digits.last == "." { digits.removeLast() }
        return String(digits + exponent)
    }

    /// Rounds halves up, and keeps the sign of a zero: XPath 1.0, section 4.4.
    static func round(_ number: Double) -> Double {
        let below = number.rounded(.down)
        return Double(signOf: number, magnitudeOf: number - below >= 0.5 ? below + 1 : below)
    }
}
