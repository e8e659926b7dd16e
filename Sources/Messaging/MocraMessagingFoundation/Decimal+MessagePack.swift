#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

extension Decimal {
    /// Reads a string such as "-1.25" or "1E+3", an integer, or a float by its shortest decimal form.
    @_lifetime(reader: copy reader)
    init(reading reader: inout MessagePackReader) throws {
        guard try [.integer, .float].contains(reader.peek()) else {
            self = try Self.parse(reader.readStringBytes())
            return
        }
        switch try reader.readValue() {
        case .integer(let number): self.init(number)
        case .unsigned(let number): self.init(number)
        case .float(let number): self = try Self.parse(Array(number.description.utf8).span)
        case .double(let number): self = try Self.parse(Array(number.description.utf8).span)
        default: preconditionFailure("the value is a number")
        }
    }

    /// Parses a decimal number exactly, or throws. `Decimal(string:)` would ignore trailing text, and round
    /// digits that do not fit.
    private static func parse(_ text: Span<UInt8>) throws(MessagePackValueError) -> Decimal {
        if text.count == 3, text[0] | 0x20 == 0x6e, text[1] | 0x20 == 0x61, text[2] | 0x20 == 0x6e {
            return .nan
        }
        let invalid = MessagePackValueError("the value is not a decimal number")
        let inexact = MessagePackValueError(
            "the number has too many digits or too large an exponent for Decimal")
        let isNegative = !text.isEmpty && text[0] == UInt8(ascii: "-")
        var index = isNegative || (!text.isEmpty && text[0] == UInt8(ascii: "+")) ? 1 : 0
        var significand: UInt128 = 0
        // Zeros are appended only when another digit follows, so that trailing ones cannot overflow.
        var exponent = 0
        var zeros = 0
        var digits = 0
        var hasPoint = false
        while index < text.count, text[index] | 0x20 != UInt8(ascii: "e") {
            defer { index += 1 }
            if text[index] == UInt8(ascii: "."), !hasPoint {
                hasPoint = true
                continue
            }
            let digit = text[index] &- UInt8(ascii: "0")
            guard digit < 10 else { throw invalid }
            digits += 1
            zeros += 1
            if hasPoint { exponent -= 1 }
            guard digit != 0 else { continue }
            guard let shifted = shift(significand, by: zeros), shifted <= .max - UInt128(digit) else {
                throw inexact
            }
            (significand, zeros) = (shifted + UInt128(digit), 0)
        }
        guard digits > 0 else { throw invalid }
        if index < text.count {
            let rest = Array(copying: text.extracting(droppingFirst: index + 1))
            guard let written = Int32(String(decoding: rest, as: UTF8.self)) else { throw invalid }
            exponent += Int(written)
        }
        guard significand != 0 else { return .zero }
        guard let value = Decimal(significand, exponent: exponent + zeros) else { throw inexact }
        return isNegative ? -value : value
    }

    private init?(_ significand: UInt128, exponent: Int) {
        let excess = max(exponent - Int(Int8.max), 0)
        guard exponent >= Int8.min, let digits = Self.shift(significand, by: excess) else { return nil }
        if excess == 0, let small = UInt64(exactly: digits) {
            self.init(sign: .plus, exponent: exponent, significand: Decimal(small))
        } else {
            self.init(string: "\(digits)e\(exponent - excess)")
        }
        if isNaN { return nil }
    }

    /// `number` × 10 ^ `places`, or nil on overflow.
    private static func shift(_ number: UInt128, by places: Int) -> UInt128? {
        var number = number
        for _ in 0..<(number == 0 ? 0 : places) {
            guard number <= .max / 10 else { return nil }
            number *= 10
        }
        return number
    }
}
