// JSON numbers as digit sequences, so that no precision is lost at any length.

/// A number as its sign, its digits and where the point is.
///
/// Shape: `0.digits × 10^magnitude`, without zeros at either end.
struct JSONNumber: ~Escapable {
    private let text: Span<UInt8>
    private let isNegative: Bool
    /// From the first digit that is not 0 to the last one; a point may be between them.
    private let digits: Range<Int>
    private let magnitude: Int

    /// Parses a valid JSON number.
    @_lifetime(copy text)
    init(_ text: Span<UInt8>) {
        self.text = text
        isNegative = !text.isEmpty && text[0] == UInt8(ascii: "-")
        var at = isNegative ? 1 : 0
        var first: Int?
        var last = 0
        var magnitude = 0
        var isBehindPoint = false
        while at < text.count, text[at] | 0x20 != UInt8(ascii: "e") {
            let byte = text[at]
            at += 1
            if byte == UInt8(ascii: ".") {
                isBehindPoint = true
                continue
            }
            if byte != UInt8(ascii: "0") {
                first = first ?? (at - 1)
                last = at
            }
            if first != nil, !isBehindPoint { magnitude += 1 }
            if first == nil, isBehindPoint { magnitude -= 1 }
        }
        digits = (first ?? 0)..<last
        self.magnitude = magnitude + Self.exponent(text, from: at + 1)
    }

    private static func exponent(_ text: Span<UInt8>, from start: Int) -> Int {
        guard start < text.count else { return 0 }
        var value = 0
        for at in start..<text.count where ASCII.isDigit(text[at]) {
            // Clamp the exponent to avoid overflow. Larger exponents compare as equal.
            value = min(value * 10 + Int(text[at] & 0x0F), 1 << 50)
        }
        return text[start] == UInt8(ascii: "-") ? -value : value
    }

    /// Negative if this number is smaller, 0 if they are equal, and positive if it is larger.
    func compare(_ other: borrowing JSONNumber) -> Int {
        if digits.isEmpty || other.digits.isEmpty {
            let sign = digits.isEmpty ? 0 : isNegative ? -1 : 1
            let otherSign = other.digits.isEmpty ? 0 : other.isNegative ? -1 : 1
            return sign - otherSign
        }
        guard isNegative == other.isNegative else { return isNegative ? -1 : 1 }
        let order = magnitude == other.magnitude ? compareDigits(other) : magnitude < other.magnitude ? -1 : 1
        return isNegative ? -order : order
    }

    private func compareDigits(_ other: borrowing JSONNumber) -> Int {
        var at = digits.lowerBound
        var otherAt = other.digits.lowerBound
        while at < digits.upperBound, otherAt < other.digits.upperBound {
            if text[at] == UInt8(ascii: ".") {
                at += 1
            } else if other.text[otherAt] == UInt8(ascii: ".") {
                otherAt += 1
            } else if text[at] != other.text[otherAt] {
                return text[at] < other.text[otherAt] ? -1 : 1
            } else {
                at += 1
                otherAt += 1
            }
        }
        // Neither ends with a 0: the longer one is larger.
        return at < digits.upperBound ? 1 : otherAt < other.digits.upperBound ? -1 : 0
    }
}
