/// Reads the tokens of an expression: XPath 1.0, section 3.7. The parser says which it expects.
struct XPathScanner {
    let text: [UInt8]
    var at = 0

    /// The next byte after white space; nil at the end.
    mutating func peek() -> UInt8? {
        while at < text.count, text[at].isSpace { at += 1 }
        return at < text.count ? text[at] : nil
    }

    mutating func take(_ token: String) -> Bool {
        guard peek() == token.utf8.first, text[at...].starts(with: token.utf8) else { return false }
        at += token.utf8.count
        return true
    }

    /// A name with its prefix, if it has one. The local part may be `*`.
    mutating func takeName() -> (whole: Range<Int>, local: Range<Int>)? {
        _ = peek()
        let start = at
        at = endOfName(start)
        guard at > start else { return nil }
        var local = start
        if at + 1 < text.count, text[at] == UInt8(ascii: ":") {
            let end = text[at + 1] == UInt8(ascii: "*") ? at + 2 : endOfName(at + 1)
            if end > at + 1 {
                local = at + 1
                at = end
            }
        }
        return (start..<at, local..<at)
    }

    /// The text between quotes.
    mutating func takeLiteral() throws(XPathError) -> Range<Int>? {
        guard let quote = peek(), quote == UInt8(ascii: "'") || quote == UInt8(ascii: "\"") else {
            return nil
        }
        guard let end = text[(at + 1)...].firstIndex(of: quote) else {
            throw .invalid(offset: text.count, reason: "unterminated string")
        }
        defer { at = end + 1 }
        return at + 1..<end
    }

    mutating func takeNumber() -> Double? {
        _ = peek()
        guard let (number, length) = XPathNumber.unsigned(text.span.extracting(droppingFirst: at)) else {
            return nil
        }
        at += length
        return number
    }

    func string(_ range: Range<Int>) -> String { String(decoding: text[range], as: UTF8.self) }

    private func endOfName(_ start: Int) -> Int {
        var end = start
        while end < text.count {
            let byte = text[end]
            if byte >= 0x80 {
                let length = (~byte).leadingZeroBitCount
                guard let scalar = string(end..<end + length).unicodeScalars.first,
                    end == start ? scalar.properties.isXIDStart : scalar.properties.isXIDContinue
                else { break }
                end += length
            } else if byte.isLetter || byte == UInt8(ascii: "_")
                || (end > start && (byte.isDigit || byte == UInt8(ascii: "-") || byte == UInt8(ascii: ".")))
            {
                end += 1
            } else {
                break
            }
        }
        return end
    }
}

extension UInt8 {
    /// White space as XML defines it.
    var isSpace: Bool { self == 0x20 || self == 0x0A || self == 0x09 || self == 0x0D }
    var isDigit: Bool { self &- 0x30 < 10 }
    var isLetter: Bool { (self | 0x20) &- 0x61 < 26 }
    var lowercased: UInt8 { self &- 0x41 < 26 ? self | 0x20 : self }
    var startsCharacter: Bool { self & 0xC0 != 0x80 }
}
