extension Span<UInt8> {
    /// The first position from `start` that has one of two bytes; `count` if there is none.
    @inlinable package func position(of first: UInt8, or second: UInt8, from start: Int = 0) -> Int {
        let ones: UInt64 = 0x0101_0101_0101_0101
        let (firsts, seconds): (UInt64, UInt64) = (ones &* UInt64(first), ones &* UInt64(second))
        precondition(start >= 0, "a position before the span")
        var position: Int = start
        while count &- position >= 8 {
            let word = UInt64(
                littleEndian: unsafe bytes.unsafeLoadUnaligned(
                    fromUncheckedByteOffset: position, as: UInt64.self))
            let (left, right): (UInt64, UInt64) = (word ^ firsts, word ^ seconds)
            // Subtracting sets the high bit of a zero byte. Its borrow can only mark later bytes.
            let hits: UInt64 = ((left &- ones) & ~left | (right &- ones) & ~right) & (ones << 7)
            if hits != 0 { return position &+ hits.trailingZeroBitCount >> 3 }
            position &+= 8
        }
        while position < count, self[position] != first, self[position] != second { position += 1 }
        return Swift.min(position, count)
    }

    /// The first position from `start` that has this byte; `count` if there is none.
    @inlinable package func position(of byte: UInt8, from start: Int = 0) -> Int {
        position(of: byte, or: byte, from: start)
    }

    /// Whether all bytes are in the range.
    @inlinable package func isWithin(_ range: ClosedRange<UInt8>) -> Bool {
        // Without an early exit, the compiler can vectorize the loop.
        var greatest: UInt8 = 0
        for index in indices { greatest = Swift.max(greatest, self[index] &- range.lowerBound) }
        return greatest <= range.upperBound &- range.lowerBound
    }
}

extension [UInt8] {
    /// Appends the text's UTF-8 in one copy.
    @inlinable package mutating func append(text: String) {
        var text: String = text
        text.withUTF8 { unsafe append(contentsOf: $0) }
    }
}
