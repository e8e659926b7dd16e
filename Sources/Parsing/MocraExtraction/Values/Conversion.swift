/// Why a value from a page needs the user's attention.
@usableFromInline
package enum ConversionProblem: Sendable {
    case invalid
    /// The text has two readings, like `1.234` and `01/02/2024`.
    case ambiguous
    /// A pattern matched only part of what may be one number.
    case partialMatch
    /// The number has digits from adjacent elements, which may not belong together.
    case splitDigits
}

/// The result of converting text. It has both a value and a problem if the value is doubtful.
@usableFromInline
package struct Conversion<Value> {
    @usableFromInline package var value: Value?
    @usableFromInline package var problem: ConversionProblem?

    /// A nil value is invalid.
    @inlinable
    package init(_ value: Value?, _ problem: ConversionProblem? = nil) {
        self.value = value
        self.problem = problem ?? (value == nil ? .invalid : nil)
    }

    @inlinable
    package func flatMap<Other>(_ transform: (Value) -> Other?) -> Conversion<Other> {
        Conversion<Other>(value.flatMap(transform), problem)
    }
}

extension Character {
    var isASCIIDigit: Bool { asciiValue.map { ASCII.isDigit($0) } ?? false }

    /// Digits, spaces and punctuation of any script as ASCII; nil for invisible marks.
    var simplified: Character? {
        if let byte = asciiValue { return byte == 0x20 || (0x09...0x0D).contains(byte) ? " " : self }
        if isWhitespace { return " " }
        guard let category = unicodeScalars.first?.properties.generalCategory else { return self }
        if category == .format { return nil }
        if category == .decimalNumber, let digit = wholeNumberValue { return Character(String(digit)) }
        return switch self {
        case "−", "–", "—", "‐", "‑", "－": "-"
        case "’", "ʼ", "\u{66C}": "'"
        case "．", "\u{66B}": "."
        case "，": ","
        case "：": ":"
        case "／": "/"
        default: self
        }
    }
}
