/// Finds the literals in JavaScript, and rewrites them as JSON. Nothing is executed.
///
/// Complexity: linear for a whole scan.
package struct ScriptScanner: ~Escapable {
    package struct Literal {
        /// Valid JSON, although `decodeURIComponent` may have made it ill-formed UTF-8.
        package let json: [UInt8]
        /// The offset just after the literal in the script.
        package let end: Int
    }

    private var converter: LiteralConverter
    private let name: [UInt8]?

    /// - Parameter name: Nil finds all outermost objects and arrays. Otherwise the scan finds the values of
    ///   any type that are assigned or passed to this name, also as the end of a dotted name.
    @_lifetime(copy script)
    package init(_ script: Span<UInt8>, name: String?) {
        converter = LiteralConverter(script)
        self.name = name.map { Array($0.utf8) }
    }

    /// Skips literals that are empty, unterminated or over 128 levels deep.
    package mutating func next() -> Literal? {
        while name == nil ? seekBracket() : seekName() {
            // In "X = X || {…}" the value follows the second name.
            if converter.tokens.current.kind == .word, isName(converter.tokens.current) { continue }
            converter.output.cut(to: 0)
            guard (try? converter.convert()) == true else { continue }
            let json = converter.output.json
            let isContainer = json.first == UInt8(ascii: "{") || json.first == UInt8(ascii: "[")
            guard isContainer ? json.count > 2 : name != nil && isAtEndOfValue else { continue }
            return Literal(json: json, end: converter.tokens.previousEnd)
        }
        return nil
    }

    /// If it is not, a string or number was just an expression's first operand.
    private var isAtEndOfValue: Bool {
        switch converter.tokens.current.kind {
        case .end, ";", ",", "}", ")": true
        default: converter.tokens.isAtNewWord
        }
    }

    private func isName(_ token: ScriptTokens.Token) -> Bool {
        guard let name, token.kind == .word || token.kind == .string, token.range.count >= name.count else {
            return false
        }
        let start = token.range.upperBound - name.count
        let text = converter.tokens.text
        guard start == token.range.lowerBound || token.kind == .word && text.has(".", at: start - 1) else {
            return false
        }
        return text.extracting(start..<token.range.upperBound).compared(with: name.span) == 0
    }

    /// Advances past `NAME =`, `["NAME"] =`, `NAME:`, `NAME(` or `NAME ||`.
    private mutating func seekName() -> Bool {
        while converter.tokens.current.kind != .end {
            converter.tokens.advance()
            guard isName(converter.tokens.previous) else { continue }
            if converter.tokens.previous.kind == .string { _ = converter.tokens.take("]") }
            if converter.tokens.take("=") || converter.tokens.take(":") || converter.tokens.take("(") {
                return true
            }
            if converter.tokens.take("|"), converter.tokens.take("|") { return true }
        }
        return false
    }

    /// Moves to a bracket that starts a value, and not a block or a subscript.
    private mutating func seekBracket() -> Bool {
        while case let token = converter.tokens.current, token.kind != .end {
            if converter.tokens.matches(token, "JSON.parse") { return true }
            if token.kind == "{" || token.kind == "[" {
                switch converter.tokens.previous.kind {
                case .end, "=", "(", ",", ":", "?", "|": return true
                default: if converter.tokens.matches(converter.tokens.previous, "return") { return true }
                }
            }
            converter.tokens.advance()
        }
        return false
    }
}
