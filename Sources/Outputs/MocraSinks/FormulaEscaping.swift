/// Which text in a table gets a leading apostrophe, so that a spreadsheet shows it instead of evaluating it.
/// The raw values are stored with a run.
package enum FormulaEscaping: UInt8, Sendable {
    case none = 0
    /// Also all signed text but plain numbers. Only files that were begun this way use it.
    case signedText = 1
    case formulas = 2

    func applies(to text: Span<UInt8>) -> Bool {
        // Most text starts with a letter or a digit, and is not worth a copy.
        guard !text.isEmpty, !ASCII.isLetter(text[0]), !ASCII.isDigit(text[0]) else { return false }
        return applies(to: unsafe text.withUnsafeBufferPointer { unsafe Array($0) })
    }

    func applies(to text: [UInt8]) -> Bool {
        guard self != .none else { return false }
        if text.first == 0x09 || text.first == 0x0D { return true }
        // Some spreadsheets trim leading white space first.
        let rest = text.drop { $0 <= 0x20 }
        switch rest.first ?? 0 {
        case UInt8(ascii: "="), UInt8(ascii: "@"): return true
        case UInt8(ascii: "+"), UInt8(ascii: "-"):
            guard !Self.isNumber(rest) else { return false }
            return self == .signedText || Self.mayCompute(afterSign: rest.dropFirst())
        default: return false
        }
    }

    private static func isNumber(_ signed: ArraySlice<UInt8>) -> Bool {
        signed.dropFirst().allSatisfy { ASCII.isDigit($0) || ".,".utf8.contains($0) }
            || signed.last.map(ASCII.isDigit) == true
                && Double(String(decoding: signed, as: UTF8.self)) != nil
    }

    /// Signed text is harmless if it starts with a number, has no call or reference, and is no arithmetic.
    /// Two operands without an operator between them, as in `+1 555 010-0100`, rule arithmetic out.
    private static func mayCompute(afterSign text: ArraySlice<UInt8>) -> Bool {
        var rest = Array(String(decoding: text, as: UTF8.self).unicodeScalars)[...]
        var previous = Token.operator
        var hasNumber = false
        var hasOperator = false
        var hasAdjacentOperands = false
        while let token = Token(taking: &rest) {
            switch token {
            case .filler: continue
            case .other: return true
            case .operator: hasOperator = true
            case .open: if previous == .word || previous == .cell { return true }
            case .close: break
            case .number: hasNumber = true
            case .word, .cell: if !hasNumber || token == .cell && !previous.endsOperand { return true }
            }
            if previous.endsOperand, token != .operator, token != .close { hasAdjacentOperands = true }
            previous = token
        }
        return hasNumber && hasOperator && !hasAdjacentOperands
    }

    private enum Token {
        case number, word, open, close, `operator`
        /// A word with a digit, which may name a cell.
        case cell
        /// A space, or the symbol of a unit or currency.
        case filler
        /// Anything that may have a meaning in a formula, such as `|`, `!`, `:` or a quote.
        case other

        var endsOperand: Bool { self != .operator && self != .open }

        init?(taking text: inout ArraySlice<Unicode.Scalar>) {
            guard let first = text.popFirst() else { return nil }
            switch first {
            case "0"..."9":
                text = text.drop { Self.isDigit($0) || $0 == "." || $0 == "," }
                if text.first == "e" || text.first == "E" {
                    let exponent = text.dropFirst().drop { $0 == "+" || $0 == "-" }
                    if exponent.first.map(Self.isDigit) == true { text = exponent.drop(while: Self.isDigit) }
                }
                self = .number
            case "(": self = .open
            case ")": self = .close
            case "+", "-", "*", "/", ",", "\u{2010}"..."\u{2014}": self = .operator
            case " ", "\u{A0}", "\u{202F}", ".", "%", "‰", "°", "²", "³": self = .filler
            case _ where first.properties.generalCategory == .currencySymbol: self = .filler
            case _ where first.properties.isAlphabetic:
                let word = text.prefix { $0.properties.isAlphabetic || Self.isDigit($0) || $0 == "$" }
                text = text[word.endIndex...]
                self = word.contains(where: Self.isDigit) ? .cell : .word
            default: self = .other
            }
        }

        private static func isDigit(_ scalar: Unicode.Scalar) -> Bool { "0"..."9" ~= scalar }
    }
}
