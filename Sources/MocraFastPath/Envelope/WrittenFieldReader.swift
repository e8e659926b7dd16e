// The fast path of envelope decoding. It reports no errors; `MessagePackReader` handles whatever it declines.

/// Reads fields in exactly the order and the encodings in which `Envelope` writes them.
///
/// Each function consumes a key and its value, or returns nil if the field is absent or encoded differently.
/// The position is a local value that stays in a register. `MessagePackReader` keeps its position in memory,
/// so each field waits for the previous one's store.
///
/// Ownership: borrows the input; so does every span that it gives out.
struct WrittenFieldReader: ~Escapable {
    private let input: Span<UInt8>
    /// Bytes before the next field.
    private(set) var position: Int
    /// Fields of the map that were not taken yet.
    private(set) var left: Int
    /// A bit for each field that was taken.
    private(set) var seen: UInt32 = 0

    @inline(__always)
    @_lifetime(copy input)
    init(_ input: Span<UInt8>, from position: Int, count: Int) {
        self.input = input
        self.position = position
        left = count
    }

    /// Whether the next key is `field`, and at least one byte of its value follows.
    @inline(__always)
    private func isNext(_ field: Int) -> Bool {
        guard left > 0, input.count - position >= 2 else { return false }
        return unsafe input[unchecked: position] == UInt8(truncatingIfNeeded: field)
    }

    @inline(__always)
    @_lifetime(self: copy self)
    private mutating func passed(_ field: Int, to end: Int) {
        seen |= 1 << UInt32(truncatingIfNeeded: field)
        position = end
        left -= 1
    }

    /// Reads a one-byte integer in `range`, whose upper bound must be at most 127.
    @inline(__always)
    @_lifetime(self: copy self)
    mutating func small(_ field: Int, in range: ClosedRange<UInt8> = 0...0x7f) -> UInt8? {
        guard isNext(field) else { return nil }
        let value = unsafe input[unchecked: position + 1]
        guard range.contains(value) else { return nil }
        passed(field, to: position + 2)
        return value
    }

    /// Reads an integer encoded in one byte, or at `Value`'s full width after the marker `wide`.
    @inline(__always)
    @_lifetime(self: copy self)
    mutating func unsigned<Value: FixedWidthInteger & UnsignedInteger & BitwiseCopyable>(
        _ field: Int, _ wide: UInt8, as type: Value.Type = Value.self
    ) -> Value? {
        guard isNext(field) else { return nil }
        let marker = unsafe input[unchecked: position + 1]
        if marker <= MessagePackMarker.positiveMax {
            passed(field, to: position + 2)
            return Value(truncatingIfNeeded: marker)
        }
        let end = position + 2 + MemoryLayout<Value>.size
        guard marker == wide, end <= input.count else { return nil }
        let value = unsafe input.bigEndian(at: position + 2, as: type)
        passed(field, to: end)
        return value
    }

    /// A string of less than 256 bytes, checked to be UTF-8.
    @inline(__always)
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    mutating func string(_ field: Int) -> Span<UInt8>? {
        let start = (position, left, seen)
        guard let bytes = uncheckedString(field) else { return nil }
        guard isShortASCII(bytes) || isUTF8(bytes) else {
            (position, left, seen) = start
            return nil
        }
        return bytes
    }

    /// A string of less than 256 bytes that is not known to be UTF-8.
    @inline(__always)
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    mutating func uncheckedString(_ field: Int) -> Span<UInt8>? {
        guard isNext(field) else { return nil }
        let marker = unsafe input[unchecked: position + 1]
        var first = position + 2
        var count = Int(marker & 0x1f)
        if marker & 0xe0 != MessagePackMarker.stringMin {
            guard marker == MessagePackMarker.string8, first < input.count else { return nil }
            count = Int(unsafe input[unchecked: first])
            first += 1
        }
        guard count <= input.count - first else { return nil }
        passed(field, to: first + count)
        return unsafe input.extracting(unchecked: first..<(first + count))
    }

    /// Reads a binary value shorter than 65,536 bytes.
    @inline(__always)
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    mutating func binary(_ field: Int) -> Span<UInt8>? {
        guard isNext(field), input.count - position >= 4 else { return nil }
        let marker = unsafe input[unchecked: position + 1]
        var first = position + 3
        var count = Int(unsafe input[unchecked: position + 2])
        if marker != MessagePackMarker.binary8 {
            guard marker == MessagePackMarker.binary16 else { return nil }
            count = count << 8 | Int(unsafe input[unchecked: first])
            first += 1
        }
        guard count <= input.count - first else { return nil }
        passed(field, to: first + count)
        return unsafe input.extracting(unchecked: first..<(first + count))
    }

    /// Reads a UUID that is encoded as 16 binary bytes.
    @inline(__always)
    @_lifetime(self: copy self)
    mutating func identifier(_ field: Int) -> UUIDv7? {
        guard isNext(field), input.count - position >= 19,
            unsafe input.bigEndian(at: position + 1, as: UInt16.self)
                == UInt16(MessagePackMarker.binary8) << 8 | 16
        else { return nil }
        let high = unsafe input.bigEndian(at: position + 3, as: UInt64.self)
        let low = unsafe input.bigEndian(at: position + 11, as: UInt64.self)
        passed(field, to: position + 19)
        return UUIDv7(high: high, low: low)
    }

}

/// Whether the span is 8 to 32 ASCII bytes, tested with overlapping word loads.
@inline(__always)
private func isShortASCII(_ bytes: Span<UInt8>) -> Bool {
    let count = bytes.count
    guard count >= 8, count <= 32 else { return false }
    var words = unsafe bytes.word(at: 0) | bytes.word(at: count - 8)
    if count > 16 { words |= unsafe bytes.word(at: 8) | bytes.word(at: count - 16) }
    return words & 0x8080_8080_8080_8080 == 0
}

extension Span<UInt8> {
    /// - Precondition: the word lies within the span.
    @unsafe
    @inline(__always)
    fileprivate func word(at offset: Int) -> UInt64 {
        unsafe bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: UInt64.self)
    }
}
