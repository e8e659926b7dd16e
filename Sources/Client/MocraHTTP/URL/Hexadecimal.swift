// Hexadecimal digits, for every layer.

extension UInt8 {
    /// The value of a hexadecimal digit.
    @inlinable @inline(__always)
    package var hexDigitValue: UInt8? {
        let digit = self &- UInt8(ascii: "0")
        if digit < 10 { return digit }
        let letter = (self | 0x20) &- UInt8(ascii: "a")
        return letter < 6 ? letter + 10 : nil
    }

    /// The digit for a value below 16, in upper case as the URL Standard writes it.
    @inlinable @inline(__always)
    package static func upperHexDigit(_ value: UInt8) -> UInt8 {
        value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "A") + value - 10
    }
}

extension [UInt8] {
    /// Two digits in lower case for each byte.
    package var hexadecimal: String {
        var digits: [UInt8] = []
        digits.reserveCapacity(2 * count)
        for byte in self {
            digits.append(.upperHexDigit(byte >> 4) | 0x20)
            digits.append(.upperHexDigit(byte & 15) | 0x20)
        }
        return String(decoding: digits, as: UTF8.self)
    }
}

extension UInt64 {
    /// 16 digits in lower case.
    package var hexadecimal: String {
        let digits = String(self, radix: 16)
        return String(repeating: "0", count: 16 - digits.utf8.count) + digits
    }
}
