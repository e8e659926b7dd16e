/// Collects JSON, and rewrites JavaScript's strings and numbers for it.
struct ScalarWriter {
    var json: [UInt8] = []

    mutating func put(_ mark: Unicode.Scalar) { json.append(UInt8(ascii: mark)) }

    mutating func put(word: StaticString) { word.withUTF8Buffer { unsafe json.append(contentsOf: $0) } }

    mutating func put(_ bytes: Span<UInt8>) {
        unsafe bytes.withUnsafeBufferPointer { unsafe json.append(contentsOf: $0) }
    }

    mutating func cut(to count: Int) { json.removeLast(json.count - count) }

    // MARK: Strings

    /// - Parameter content: A string without its quotes.
    mutating func putString(_ content: Span<UInt8>) {
        put("\"")
        var position = 0
        while position < content.count {
            let start = position
            while position < content.count, Self.isPlain(content[position]) { position += 1 }
            put(content.extracting(start..<position))
            guard position < content.count else { break }
            position += 1
            switch Unicode.Scalar(content[position - 1]) {
            case "\\" where position < content.count: putEscape(content, &position)
            case "\"": put(word: "\\\"")
            case let other: putCodePoint(UInt64(other.value))
            }
        }
        put("\"")
    }

    private static func isPlain(_ byte: UInt8) -> Bool {
        byte >= 0x20 && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "\\")
    }

    /// Source: ECMAScript, section 12.9.4.
    ///
    /// - Parameter position: The offset after the backslash.
    private mutating func putEscape(_ text: Span<UInt8>, _ position: inout Int) {
        let byte = text[position]
        position += 1
        switch Unicode.Scalar(byte) {
        case "u" where text.has("{", at: position):
            position += 1
            putCodePoint(text.number(at: &position, radix: 16, digitsMax: 8))
            if text.has("}", at: position) { position += 1 }
        case "u": putCodePoint(text.number(at: &position, radix: 16, digitsMax: 4))
        case "x": putCodePoint(text.number(at: &position, radix: 16, digitsMax: 2))
        case "0"..."7":
            position -= 1
            putCodePoint(text.number(at: &position, radix: 8, digitsMax: byte <= UInt8(ascii: "3") ? 3 : 2))
        case "\r": if text.has("\n", at: position) { position += 1 }
        case "\n": break
        case "v": putCodePoint(0x0B)
        case ..<" ": putCodePoint(UInt64(byte))
        case "\"", "\\", "b", "f", "n", "r", "t":
            put("\\")
            json.append(byte)
        default: json.append(byte)
        }
    }

    /// A surrogate stays one, since the next escape may complete its pair.
    private mutating func putCodePoint(_ code: UInt64) {
        guard code > 0xFFFF else { return putUnit(UInt16(code)) }
        for unit in (Unicode.Scalar(UInt32(clamping: code)) ?? "\u{FFFD}").utf16 { putUnit(unit) }
    }

    private mutating func putUnit(_ unit: UInt16) {
        put(word: "\\u")
        for shift in stride(from: 12, through: 0, by: -4) {
            let digit = UInt8(unit >> shift & 15)
            json.append(digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10))
        }
    }

    // MARK: Numbers

    /// Returns false if the word is no number. A part of it may then have been written.
    mutating func putNumber(_ word: Span<UInt8>) -> Bool {
        if word.count > 1, word.has("0", at: 0) {
            switch Unicode.Scalar(word[1]) {
            case ".", "e", "E", "n": break
            case "x", "X": return putInteger(word, from: 2, radix: 16)
            case "b", "B": return putInteger(word, from: 2, radix: 2)
            case "o", "O": return putInteger(word, from: 2, radix: 8)
            default: return putInteger(word, from: 0, radix: 8)
            }
        }
        var position = 0
        var hasDigits = putDigits(word, &position)
        if word.has(".", at: position) {
            position += 1
            if position < word.count, word[position].isDigit {
                put(word: hasDigits ? "." : "0.")
                hasDigits = putDigits(word, &position)
            }
        }
        guard hasDigits else { return false }
        if word.has("e", at: position) || word.has("E", at: position) {
            put("e")
            position += 1
            if word.has("-", at: position) || word.has("+", at: position) {
                json.append(word[position])
                position += 1
            }
            guard putDigits(word, &position) else { return false }
        }
        return position == word.count || position + 1 == word.count && word.has("n", at: position)
    }

    private mutating func putInteger(_ word: Span<UInt8>, from start: Int, radix: UInt8) -> Bool {
        var position = start
        json += String(word.number(at: &position, radix: radix, digitsMax: 16)).utf8
        return position == word.count
    }

    /// Copies digits without their separators. Returns whether there were any.
    private mutating func putDigits(_ word: Span<UInt8>, _ position: inout Int) -> Bool {
        let start = position
        while position < word.count, word[position].isDigit || position > start && word.has("_", at: position)
        {
            if word[position].isDigit { json.append(word[position]) }
            position += 1
        }
        return position > start
    }
}

extension Span<UInt8> {
    /// Reads as many digits as there are, up to 16. None give 0.
    func number(at position: inout Int, radix: UInt8, digitsMax: Int) -> UInt64 {
        var value: UInt64 = 0
        let end = Swift.min(count, position + digitsMax)
        while position < end {
            let letter = (self[position] | 0x20) &- UInt8(ascii: "a")
            let digit = self[position].isDigit ? self[position] & 15 : letter < 6 ? letter + 10 : radix
            guard digit < radix else { break }
            value = value * UInt64(radix) + UInt64(digit)
            position += 1
        }
        return value
    }
}
