/// Splits JavaScript into tokens, just well enough to tell data from code.
struct ScriptTokens: ~Escapable {
    enum Kind: Equatable, ExpressibleByUnicodeScalarLiteral {
        case punctuation(UInt8)
        /// A name or a number, with its dots.
        case word
        case string
        /// A regular expression, a template with substitutions, an unterminated string, or an operator that
        /// ends in `=` or is `=>`.
        case other
        case end

        init(unicodeScalarLiteral mark: Unicode.Scalar) { self = .punctuation(UInt8(ascii: mark)) }
    }

    struct Token {
        var kind: Kind = .end
        /// A string is without its quotes.
        var range: Range<Int> = 0..<0
    }

    let text: Span<UInt8>
    private(set) var current = Token()
    private(set) var previous = Token()
    /// The offset after `previous`.
    private(set) var previousEnd: Int = 0
    private var position: Int = 0

    @_lifetime(copy text)
    init(_ text: Span<UInt8>) {
        self.text = text
        advance()
    }

    mutating func advance() {
        previous = current
        previousEnd = position
        current = nextToken()
    }

    /// Advances if the current token is of this kind.
    mutating func take(_ kind: Kind) -> Bool {
        guard current.kind == kind else { return false }
        advance()
        return true
    }

    @inline(__always)
    func matches(_ token: Token, _ word: StaticString) -> Bool {
        token.kind == .word && token.range.count == word.utf8CodeUnitCount
            && text.has(word, at: token.range.lowerBound)
    }

    /// Whether the current token is a word that cannot continue an expression, as `.length` would.
    var isAtNewWord: Bool { current.kind == .word && text[current.range.lowerBound] != UInt8(ascii: ".") }

    private mutating func nextToken() -> Token {
        skipBlanks()
        let start = position
        guard start < text.count else { return Token(kind: .end, range: start..<start) }
        let byte = text[start]
        position += 1
        var kind = Kind.punctuation(byte)
        switch Unicode.Scalar(byte) {
        case "\"", "'", "`": return string(closedBy: byte)
        case "/" where !followsOperand:
            kind = .other
            skipPattern()
        case "=", "!", "<", ">", "+", "-", "*":
            while text.has("=", at: position) || kind == "=" && text.has(">", at: position) {
                kind = .other
                position += 1
            }
        case _ where Self.isWordByte(byte):
            kind = .word
            skipWord(isNumber: byte.isDigit || byte == UInt8(ascii: "."))
        default: break
        }
        return Token(kind: kind, range: start..<position)
    }

    /// After an operand a slash divides. Anywhere else it starts a regular expression.
    private var followsOperand: Bool {
        switch previous.kind {
        case .word: !matches(previous, "return")
        case .string, ")", "]": true
        default: false
        }
    }

    private mutating func skipBlanks() {
        while position < text.count {
            switch Unicode.Scalar(text[position]) {
            case ..."\u{20}": position += 1
            case "/" where text.has("//", at: position):
                position = text.offset(of: 0x0A, from: position).map { $0 + 1 } ?? text.count
            case "/" where text.has("/*", at: position):
                position += 2
                while position < text.count, !text.has("*/", at: position) {
                    position = text.offset(of: UInt8(ascii: "*"), from: position + 1) ?? text.count
                }
                position = min(position + 2, text.count)
            case "<" where text.has("<!--", at: position): position += 4
            case "<" where text.has("<![CDATA[", at: position): position += 9
            default: return
            }
        }
    }

    /// Only a template may span lines. This limits the damage of a quote in a misjudged regular expression.
    private mutating func string(closedBy quote: UInt8) -> Token {
        let start = position
        let isTemplate = quote == UInt8(ascii: "`")
        var kind = Kind.string
        var end = start
        while end < text.count, case let byte = text[end], byte != 0x0A || isTemplate {
            if isTemplate, text.has("${", at: end) { kind = .other }
            end += 1
            if byte == quote {
                position = end
                return Token(kind: kind, range: start..<end - 1)
            }
            if byte == UInt8(ascii: "\\"), end < text.count { end += text.has("\r\n", at: end) ? 2 : 1 }
        }
        position = end
        return Token(kind: .other, range: start..<start)
    }

    private mutating func skipPattern() {
        var isInClass = false
        while position < text.count, text[position] != 0x0A {
            position += 1
            switch Unicode.Scalar(text[position - 1]) {
            case "/" where !isInClass: return
            case "[": isInClass = true
            case "]": isInClass = false
            case "\\" where position < text.count: position += 1
            default: break
            }
        }
    }

    private mutating func skipWord(isNumber: Bool) {
        var end = position
        while end < text.count, Self.isWordByte(text[end]) || isNumber && isExponentSign(at: end) { end += 1 }
        position = end
    }

    private func isExponentSign(at offset: Int) -> Bool {
        (text.has("-", at: offset) || text.has("+", at: offset))
            && text[offset - 1] | 0x20 == UInt8(ascii: "e")
    }

    private static func isWordByte(_ byte: UInt8) -> Bool {
        (byte | 0x20) &- UInt8(ascii: "a") < 26 || byte.isDigit || byte >= 0x80 || byte == UInt8(ascii: "_")
            || byte == UInt8(ascii: "$") || byte == UInt8(ascii: ".")
    }
}

extension UInt8 {
    var isDigit: Bool { self &- UInt8(ascii: "0") < 10 }
}
