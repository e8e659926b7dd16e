import MocraFastPath

/// A summary of a text in 64 bits, which tells an edit of that text from its replacement.
///
/// Shape: a MinHash of its pairs of words, as eight values of six bits, above 16 bits of its hash.
struct TextSketch: Sendable, Hashable {
    let bits: UInt64

    init(bits: UInt64) { self.bits = bits }

    init(_ text: [UInt8]) {
        var minima = [UInt64](repeating: .max, count: 8)
        var (previous, start): (UInt64, Int) = (0, 0)
        let bytes = text.span
        for end in 0...bytes.count {
            if end < bytes.count, bytes[end] >= 0x80 || ASCII.isLetter(bytes[end]) { continue }
            if end > start {
                let word = URLFingerprint(bytes.extracting(start..<end))
                let pair = word.low &+ previous
                minima[Int(pair >> 61)] = min(minima[Int(pair >> 61)], pair)
                previous = word.high
            }
            start = end + 1
        }
        // An empty bucket is 0, and no other is.
        let sketch: UInt64 = minima.reduce(0) { $0 << 6 | ($1 == .max ? 0 : 1 + $1 % 63) }
        bits = sketch << 16 | URLFingerprint(bytes).low & 0xFFFF
    }

    /// Whether the two texts seem to share most of their words.
    func resembles(_ other: TextSketch) -> Bool {
        var (same, different) = (0, 0)
        for shift in stride(from: UInt64(16), to: 64, by: 6) {
            let (mine, theirs) = (bits >> shift & 63, other.bits >> shift & 63)
            if mine != theirs { different += 1 } else if mine != 0 { same += 1 }
        }
        return same >= 2 * different
    }
}
