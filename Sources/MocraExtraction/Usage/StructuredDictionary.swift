/// Parses a structured field dictionary, and keeps the members whose value is a token.
///
/// Source: RFC 9651 §4.2.2. Values of other types are only validated, because an error anywhere voids the
/// whole field.
struct StructuredDictionary {
    private struct SyntaxError: Error {}

    private let bytes: [UInt8]
    private var position = 0

    /// Nil if the text is not a dictionary. Of repeated keys, the last counts.
    static func tokens(in text: String) -> [String: String]? {
        var parser = StructuredDictionary(bytes: Array(text.utf8))
        // The syntax has one error, which nil reports.
        return try? parser.members()
    }

    private mutating func members() throws(SyntaxError) -> [String: String] {
        var tokens: [String: String] = [:]
        skip { $0 == 0x20 }
        while position < bytes.count {
            let name = try key()
            var token: String?
            if take("=") {
                if take("(") { try innerList() } else { token = try item() }
            }
            try parameters()
            tokens[name] = token
            skip { $0 == 0x20 || $0 == 0x09 }
            if position == bytes.count { break }
            try require(take(","))
            skip { $0 == 0x20 || $0 == 0x09 }
            try require(position < bytes.count)
        }
        return tokens
    }

    private mutating func key() throws(SyntaxError) -> String {
        try require(Self.isLowercase(next) || next == UInt8(ascii: "*"))
        return text(skip { Self.isLowercase($0) || Self.isDigit($0) || "_-.*".utf8.contains($0) })
    }

    private mutating func innerList() throws(SyntaxError) {
        while true {
            skip { $0 == 0x20 }
            if take(")") { return }
            _ = try item()
            try parameters()
            try require(next == 0x20 || next == UInt8(ascii: ")"))
        }
    }

    private mutating func parameters() throws(SyntaxError) {
        while take(";") {
            skip { $0 == 0x20 }
            _ = try key()
            if take("=") { _ = try item() }
        }
    }

    /// Returns the item if it is a token.
    private mutating func item() throws(SyntaxError) -> String? {
        if Self.isLetter(next) || next == UInt8(ascii: "*") {
            return text(
                skip { Self.isLetter($0) || Self.isDigit($0) || "!#$%&'*+-.^_`|~:/".utf8.contains($0) })
        }
        if take("\"") {
            try string()
        } else if take(":") {
            skip { Self.isLetter($0) || Self.isDigit($0) || "+/=".utf8.contains($0) }
            try require(take(":"))
        } else if take("?") {
            try require(take("0") || take("1"))
        } else if take("%") {
            try require(take("\""))
            try displayString()
        } else {
            let isDate = take("@")
            try number(mayHaveFraction: !isDate)
        }
        return nil
    }

    private mutating func number(mayHaveFraction: Bool) throws(SyntaxError) {
        _ = take("-")
        let digits = skip(while: Self.isDigit).count
        guard mayHaveFraction, take(".") else { return try require((1...15).contains(digits)) }
        let fraction = skip(while: Self.isDigit).count
        try require((1...12).contains(digits) && (1...3).contains(fraction))
    }

    private mutating func string() throws(SyntaxError) {
        while !take("\"") {
            if take("\\") { try require(next == UInt8(ascii: "\"") || next == UInt8(ascii: "\\")) }
            try require((0x20...0x7E).contains(next))
            position += 1
        }
    }

    private mutating func displayString() throws(SyntaxError) {
        var decoded: [UInt8] = []
        while !take("\"") {
            try require((0x20...0x7E).contains(next))
            if take("%") {
                let digits = bytes[position...].prefix(2)
                guard digits.count == 2, digits.allSatisfy("0123456789abcdef".utf8.contains),
                    let byte = UInt8(String(decoding: digits, as: UTF8.self), radix: 16)
                else { throw SyntaxError() }
                decoded.append(byte)
                position += 2
            } else {
                decoded.append(next)
                position += 1
            }
        }
        try require(String(validating: decoded, as: UTF8.self) != nil)
    }

    // MARK: Bytes

    /// The current byte, or 0 at the end, which no rule accepts.
    private var next: UInt8 { position < bytes.count ? bytes[position] : 0 }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard next == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    @discardableResult
    private mutating func skip(while isSkipped: (UInt8) -> Bool) -> Range<Int> {
        let start = position
        while position < bytes.count, isSkipped(bytes[position]) { position += 1 }
        return start..<position
    }

    private func text(_ range: Range<Int>) -> String { String(decoding: bytes[range], as: UTF8.self) }

    private func require(_ condition: Bool) throws(SyntaxError) { if !condition { throw SyntaxError() } }

    private static func isLowercase(_ byte: UInt8) -> Bool { byte &- 0x61 < 26 }
    private static func isLetter(_ byte: UInt8) -> Bool { isLowercase(byte | 0x20) }
    private static func isDigit(_ byte: UInt8) -> Bool { byte &- 0x30 < 10 }
}
