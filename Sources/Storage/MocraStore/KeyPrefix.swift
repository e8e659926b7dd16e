/// The start of every key of one run in a shared store: the run's number in six bytes, high byte first.
///
/// Numbers stay below 2^40, so the first byte is 0 and no prefixed key equals one of the store's own, which
/// are text.
package struct KeyPrefix: Sendable, Equatable {
    static let byteCount = 6

    package let number: UInt64

    /// Nil for a number out of range.
    package init?(number: UInt64) {
        guard (1..<1 << 40).contains(number) else { return nil }
        self.number = number
    }

    package init?(bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        self.init(number: bytes.reduce(0) { $0 << 8 | UInt64($1) })
    }

    package var bytes: [UInt8] { Self.bytes(of: number) }

    /// The first key after all that have this prefix.
    var upperBound: [UInt8] { Self.bytes(of: number + 1) }

    /// Appends the prefix and then the key.
    func append(_ key: borrowing RawSpan, to bytes: inout [UInt8]) {
        let word: [1 of UInt64] = [number.bigEndian]
        unsafe bytes.append(bytes: word.span.bytes.extracting(last: Self.byteCount))
        bytes.append(bytes: key)
    }

    private static func bytes(of number: UInt64) -> [UInt8] {
        (0..<byteCount).map { UInt8(truncatingIfNeeded: number >> (8 * (byteCount - 1 - $0))) }
    }
}
