// I-Regexp (RFC 9485), the regular expressions of JSONPath.

/// Validates an I-Regexp and translates it to PCRE2 syntax.
///
/// `^` and `$` act as anchors, as they do after the mappings of RFC 9485 section 5.
struct InteroperablePattern {
    private let text: [UInt8]
    private var at = 0
    private var depth = 0
    private var result: [UInt8] = []

    private static let bytesMax = 4_096
    private static let depthMax = 32

    /// Nil if the text is not an I-Regexp, or is too large.
    static func compile(_ text: [UInt8], isWhole: Bool) -> TextPattern? {
        guard text.count <= bytesMax else { return nil }
        var pattern = InteroperablePattern(text: text)
        guard pattern.takeBranches(), pattern.at == text.count else { return nil }
        let inner = String(decoding: pattern.result, as: UTF8.self)
        return try? TextPattern(isWhole ? "\\A(?:\(inner))\\z" : inner)  // Too large for PCRE2.
    }

    private init(text: [UInt8]) { self.text = text }

    private var peek: UInt8? { at < text.count ? text[at] : nil }

    private mutating func copy() {
        result.append(text[at])
        at += 1
    }

    private mutating func takeBranches() -> Bool {
        depth += 1
        defer { depth -= 1 }
        guard depth <= Self.depthMax else { return false }
        while let byte = peek, byte != UInt8(ascii: ")") {
            if byte == UInt8(ascii: "|") {
                copy()
                continue
            }
            guard takeAtom(byte), takeQuantifier() else { return false }
        }
        return true
    }

    private mutating func takeAtom(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "("):
            at += 1
            result += Array("(?:".utf8)
            guard takeBranches(), peek == UInt8(ascii: ")") else { return false }
            copy()
            return true
        case UInt8(ascii: "."):
            at += 1
            result += Array("[^\\n\\r]".utf8)
            return true
        case UInt8(ascii: "["): return takeClass()
        case UInt8(ascii: "\\"): return takeEscape()
        case UInt8(ascii: "*"), UInt8(ascii: "+"), UInt8(ascii: "?"), UInt8(ascii: "]"), UInt8(ascii: "{"),
            UInt8(ascii: "}"):
            return false
        default:
            copy()
            // Copy the UTF-8 continuation bytes.
            while let next = peek, next & 0xC0 == 0x80 { copy() }
            return true
        }
    }

    private mutating func takeQuantifier() -> Bool {
        switch peek {
        case UInt8(ascii: "*"), UInt8(ascii: "+"), UInt8(ascii: "?"): copy()
        case UInt8(ascii: "{"):
            copy()
            guard takeDigits() else { return false }
            if peek == UInt8(ascii: ",") {
                copy()
                _ = takeDigits()
            }
            guard peek == UInt8(ascii: "}") else { return false }
            copy()
        default: break
        }
        return true
    }

    private mutating func takeDigits() -> Bool {
        let start = at
        while let byte = peek, ASCII.isDigit(byte) { copy() }
        return at > start
    }

    /// An escaped metacharacter such as `\.`, or `\n`, `\r`, `\t`, `\p{Lu}` or `\P{Lu}`.
    private mutating func takeEscape() -> Bool {
        copy()
        switch peek {
        case UInt8(ascii: "p"), UInt8(ascii: "P"):
            copy()
            let rest = text[at...].prefix { $0 != UInt8(ascii: "}") }
            guard rest.first == UInt8(ascii: "{"),
                Self.categories.contains(String(decoding: rest.dropFirst(), as: UTF8.self)),
                rest.endIndex < text.count
            else { return false }
            while at <= rest.endIndex { copy() }
            return true
        case .some(let byte) where Self.escaped.contains(byte):
            copy()
            return true
        default: return false
        }
    }

    private static let escaped = Array("()*+-.?[\\]^nrt{|}".utf8)

    private static let categories: Set = [
        "L", "Ll", "Lm", "Lo", "Lt", "Lu", "M", "Mc", "Me", "Mn", "N", "Nd", "Nl", "No", "P", "Pc", "Pd",
        "Pe", "Pf", "Pi", "Po", "Ps", "Z", "Zl", "Zp", "Zs", "S", "Sc", "Sk", "Sm", "So", "C", "Cc", "Cf",
        "Cn", "Co",
    ]

    /// Parses a character class. A hyphen is literal at either end, and otherwise forms a range.
    private mutating func takeClass() -> Bool {
        copy()
        if peek == UInt8(ascii: "^") { copy() }
        if peek == UInt8(ascii: "]") { return false }
        if peek == UInt8(ascii: "-") { takeHyphen() }
        while let byte = peek, byte != UInt8(ascii: "]") {
            if byte == UInt8(ascii: "-") {
                takeHyphen()
                guard peek == UInt8(ascii: "]") else { return false }
                break
            }
            guard let isCharacter = takeClassPart(byte) else { return false }
            guard peek == UInt8(ascii: "-"), at + 1 < text.count, text[at + 1] != UInt8(ascii: "]") else {
                continue
            }
            copy()
            guard isCharacter, let end = peek, end != UInt8(ascii: "-"), takeClassPart(end) == true else {
                return false
            }
        }
        guard peek == UInt8(ascii: "]") else { return false }
        copy()
        return true
    }

    private mutating func takeHyphen() {
        result.append(UInt8(ascii: "\\"))
        copy()
    }

    /// Consumes one item of a class. True for a character, false for a category, and nil if it is invalid.
    private mutating func takeClassPart(_ byte: UInt8) -> Bool? {
        if byte == UInt8(ascii: "[") { return nil }
        guard byte == UInt8(ascii: "\\") else {
            copy()
            while let next = peek, next & 0xC0 == 0x80 { copy() }
            return true
        }
        let isCategory = at + 1 < text.count && text[at + 1] | 0x20 == UInt8(ascii: "p")
        return takeEscape() ? !isCategory : nil
    }
}
