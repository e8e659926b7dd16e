internal import CMocraHTML

/// Sixteen bytes of a text, with zeros after its end. A comparison gives a bit for each.
///
/// The comparisons are C's, because Swift's own `SIMD16` masks run lane by lane.
struct Lanes {
    static var count: Int { Int(BYTE_LANES) }

    private let bytes: SIMD16<UInt8>

    @inline(__always)
    init(_ text: Bytes, at start: Int) {
        bytes = unsafe text.withUnsafeBufferPointer {
            precondition(UInt(bitPattern: start) < UInt(bitPattern: $0.count))
            return unsafe lanes_load($0.baseAddress.unsafelyUnwrapped + start, $0.count &- start)
        }
    }

    private init(_ bytes: SIMD16<UInt8>) { self.bytes = bytes }

    /// With bit 0x20 set in every byte, which makes capitals small.
    @inline(__always) var folded: Lanes { Lanes(lanes_folded(bytes)) }

    @inline(__always)
    func between(_ first: UInt8, _ last: UInt8) -> UInt16 { lanes_between(bytes, first, last) }

    @inline(__always)
    func between(_ first: Unicode.Scalar, _ last: Unicode.Scalar) -> UInt16 {
        between(UInt8(ascii: first), UInt8(ascii: last))
    }

    @inline(__always)
    func equal(_ byte: UInt8) -> UInt16 { between(byte, byte) }

    @inline(__always)
    func equal(_ scalar: Unicode.Scalar) -> UInt16 { between(scalar, scalar) }

    /// As `UInt8.isSpace`.
    @inline(__always) var spaces: UInt16 { between(0, 0x20) }
}

extension Span<UInt8> {
    /// The position of the first byte that a comparison marks, or the text's length.
    @inline(__always)
    func scan(from start: Int = 0, for marks: (Lanes) -> UInt16) -> Int {
        var at = start
        while at < count {
            let bits = marks(Lanes(self, at: at))
            if bits != 0 { return Swift.min(count, at &+ bits.trailingZeroBitCount) }
            at &+= Lanes.count
        }
        return count
    }

    /// Whether the text has a word in lower case at a position, ignoring ASCII case.
    @inline(__always)
    func has(_ word: Bytes, at start: Int) -> Bool {
        guard start >= 0, count &- start >= word.count else { return false }
        return unsafe withUnsafeBufferPointer { text in
            unsafe word.withUnsafeBufferPointer {
                unsafe $0.isEmpty
                    || lanes_match(text.baseAddress.unsafelyUnwrapped + start, $0.baseAddress, $0.count)
            }
        }
    }
}
