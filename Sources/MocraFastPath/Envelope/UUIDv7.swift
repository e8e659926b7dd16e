// Time-ordered identifiers. The caller supplies the time and the randomness.

/// 128 bits in the layout of RFC 9562; those that mocra makes are of version 7.
///
/// Shape: parsing accepts any UUID version. Values sort by their bytes, which for version 7 is creation
/// order, to the millisecond.
public struct UUIDv7: Sendable, Hashable {
    /// The first eight bytes, the milliseconds since 1970 in the upper 48 bits.
    public let high: UInt64
    /// The last eight bytes.
    public let low: UInt64

    /// An identifier read back from where it was stored.
    @inlinable
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Milliseconds since 1970 when it was made; means nothing in other versions than 7.
    @inlinable public var milliseconds: UInt64 { high >> 16 }

    /// 1 to 15; 7 for those made here.
    @inlinable public var version: Int { Int(high >> 12 & 0x0f) }

    /// Parses the form `0198c2f1-7e4a-7b3c-9d21-4f6e8a0b1c2d`, ignoring case. Returns nil for other text.
    public init?(_ text: some StringProtocol) {
        var words: (high: UInt64, low: UInt64) = (0, 0)
        var digits = 0
        var offset = 0
        for byte in text.utf8 {
            defer { offset += 1 }
            if offset == 8 || offset == 13 || offset == 18 || offset == 23 {
                guard byte == UInt8(ascii: "-") else { return nil }
                continue
            }
            guard let digit = byte.hexDigitValue, digits < 32 else { return nil }
            if digits < 16 {
                words.high = words.high << 4 | UInt64(digit)
            } else {
                words.low = words.low << 4 | UInt64(digit)
            }
            digits += 1
        }
        guard digits == 32, offset == 36 else { return nil }
        self.init(high: words.high, low: words.low)
    }
}

extension UUIDv7: Comparable {
    @inlinable
    public static func < (left: UUIDv7, right: UUIDv7) -> Bool {
        (left.high, left.low) < (right.high, right.low)
    }
}

extension UUIDv7: CustomStringConvertible {
    /// 36 characters in lower case.
    public var description: String {
        unsafe String(unsafeUninitializedCapacity: 36) { text in
            var count: Int = 0
            for index in 0..<32 {
                if index == 8 || index == 12 || index == 16 || index == 20 {
                    unsafe text[count] = UInt8(ascii: "-")
                    count += 1
                }
                let bits: UInt64 = (index < 16 ? high : low) &>> UInt64(60 - 4 * (index & 15))
                unsafe text[count] = .upperHexDigit(UInt8(bits & 15)) | 0x20
                count += 1
            }
            return count
        }
    }
}

/// Makes identifiers, each greater than the one before, whatever the clock does.
///
/// Shape: 48 bits of milliseconds, a 12-bit counter that starts at a random value below 2,048, and 62 random
/// bits. If the clock goes back, the last timestamp is reused. If the counter overflows, the timestamp
/// advances by one millisecond.
///
/// Source: RFC 9562, sections 5.7 and 6.2 (method 1, counter rollover).
public struct UUIDv7Machine: Sendable, Equatable {
    private var milliseconds: UInt64 = 0
    private var counter: UInt64 = 0

    /// Creates a machine that has issued no identifier.
    public init() {}

    /// Returns the next identifier.
    ///
    /// - Parameter now: Milliseconds since 1970. Only the low 48 bits are used.
    /// - Parameter random: 128 unpredictable bits, in two words.
    public mutating func next(milliseconds now: UInt64, random: (UInt64, UInt64)) -> UUIDv7 {
        let now = now & (1 << 48 - 1)
        if now > milliseconds {
            milliseconds = now
            counter = random.0 & 0x7ff
        } else {
            counter += 1
            if counter > 0xfff {
                milliseconds = (milliseconds + 1) & (1 << 48 - 1)
                counter = random.0 & 0x7ff
            }
        }
        return UUIDv7(
            high: milliseconds << 16 | 0x7000 | counter,
            low: 1 << 63 | random.1 & (1 << 62 - 1))
    }
}
