extension String {
    /// A copy of bytes that were found to be UTF-8.
    @inlinable @inline(__always)
    package init(checked utf8: Span<UInt8>) {
        if let short = String(shortASCII: utf8) {
            self = short
        } else {
            self = unsafe utf8.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
        }
    }

    /// Builds a string of up to 15 ASCII bytes in registers. Returns nil for any other.
    ///
    /// The standard library would validate it and copy it byte by byte, at five times the cost. See
    /// stdlib/public/core/SmallString.swift in Swift's repository for the layout.
    @inlinable @inline(__always)
    init?(shortASCII text: Span<UInt8>) {
        let count = text.count
        guard count < 16, Self.hasKnownShortLayout else { return nil }
        let bytes = unsafe text.bytes
        var low: UInt64 = 0
        var high: UInt64 = 0
        if count > 8 {
            low = unsafe bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: 0, as: UInt64.self)
            high = unsafe bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: count &- 8, as: UInt64.self)
            high &>>= UInt64(truncatingIfNeeded: 8 &* (16 &- count))
        } else if count >= 4 {
            let first = unsafe bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: 0, as: UInt32.self)
            let last = unsafe bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: count &- 4, as: UInt32.self)
            low = UInt64(first) | UInt64(last) &<< UInt64(truncatingIfNeeded: 8 &* (count &- 4))
        } else {
            if count > 0 { low = UInt64(text[0]) }
            if count > 1 { low |= UInt64(text[1]) << 8 }
            if count > 2 { low |= UInt64(text[2]) << 16 }
        }
        guard (low | high) & 0x8080_8080_8080_8080 == 0 else { return nil }
        high |= UInt64(truncatingIfNeeded: 0xe0 | count) &<< 56
        self = unsafe unsafeBitCast((low, high), to: String.self)
    }

    /// The words of a short ASCII string. The last byte holds its length, in the low four bits.
    @inlinable @inline(__always)
    var shortWords: (low: UInt64, high: UInt64)? {
        guard Self.hasKnownShortLayout else { return nil }
        let words = unsafe unsafeBitCast(self, to: (UInt64, UInt64).self)
        return words.1 >> 60 == 0xe ? words : nil
    }

    /// Tests the layout on a literal, which the optimizer does at compile time.
    @inlinable @inline(__always)
    static var hasKnownShortLayout: Bool {
        guard MemoryLayout<String>.size == 16, UInt64(1).littleEndian == 1 else { return false }
        let words = unsafe unsafeBitCast("abcdefghijklmno" as String, to: (UInt64, UInt64).self)
        return words.0 == 0x6867_6665_6463_6261 && words.1 == 0xef6f_6e6d_6c6b_6a69
    }
}
