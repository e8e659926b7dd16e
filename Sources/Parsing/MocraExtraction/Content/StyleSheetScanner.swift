/// Finds the references in CSS. Source: CSS Syntax Level 3, section 4.3.
struct StyleSheetScanner {
    private var rest: ArraySlice<UInt8>
    /// What a reference stands for in the current rule. Nil in `@namespace`, whose URL is only a name.
    private var kind: PageAsset.Kind? = .image
    /// For each open function, whether a string directly in it is a URL, unlike that in `type()`.
    private var functions: [Bool] = []

    init(_ bytes: [UInt8]) { rest = bytes[...] }

    mutating func next() -> (reference: String, kind: PageAsset.Kind)? {
        while let byte = rest.first {
            var reference: String?
            if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'") {
                rest.removeFirst()
                let string = text(upTo: byte)
                if functions.last ?? (kind == .stylesheet) { reference = string }
            } else if take("url(") {
                reference = urlArgument()
            } else if take("image-set(") || take("image(") || take("src(") {
                functions.append(true)
            } else if take("(") {
                functions.append(false)
            } else if take(")") {
                _ = functions.popLast()
            } else if take("/*") {
                while !rest.isEmpty, !take("*/") { rest.removeFirst() }
            } else if take("@import") {
                kind = .stylesheet
            } else if take("@font-face") {
                kind = .font
            } else if take("@namespace") {
                kind = nil
            } else {
                if byte == UInt8(ascii: "}") || byte == UInt8(ascii: ";") && kind != .font { kind = .image }
                if byte == UInt8(ascii: "}") || byte == UInt8(ascii: ";") { functions.removeAll() }
                rest = rest.dropFirst(byte == UInt8(ascii: "\\") ? 2 : 1)
            }
            if let reference, let kind { return (reference, kind) }
        }
        return nil
    }

    private mutating func urlArgument() -> String {
        rest = rest.drop(while: ASCII.isWhitespace)
        guard let quote = rest.first, quote == UInt8(ascii: "\"") || quote == UInt8(ascii: "'") else {
            return String(text(upTo: UInt8(ascii: ")"))[...].trimmed)
        }
        rest.removeFirst()
        functions.append(false)
        return text(upTo: quote)
    }

    /// Consumes the text and its terminator, and decodes escapes.
    private mutating func text(upTo end: UInt8) -> String {
        var bytes: [UInt8] = []
        while let byte = rest.popFirst(), byte != end {
            guard byte == UInt8(ascii: "\\") else {
                bytes.append(byte)
                continue
            }
            let digits = rest.prefix(6).prefix { ASCII.isDigit($0) || ($0 | 0x20) &- 0x61 < 6 }
            if let number = UInt32(String(decoding: digits, as: UTF8.self), radix: 16) {
                bytes += String(Unicode.Scalar(number) ?? "\u{FFFD}").utf8
                rest = rest[digits.endIndex...]
                if let space = rest.first, ASCII.isWhitespace(space) { rest.removeFirst() }
            } else if let escaped = rest.popFirst(), escaped != UInt8(ascii: "\n") {
                bytes.append(escaped)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private mutating func take(_ word: StaticString) -> Bool {
        guard rest.span.hasPrefix(ignoringCase: word) else { return false }
        rest = rest.dropFirst(word.utf8CodeUnitCount)
        return true
    }
}
