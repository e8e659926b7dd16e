/// A decaying latency histogram with eight buckets per power of two.
///
/// Quantiles are accurate to 12.5% from 1 µs to about 18 minutes. All counts are halved after every `fadeAt`
/// samples, so quantiles reflect roughly the last 2 × `fadeAt`.
///
/// Source: the logarithmic buckets with linear parts are those of G. Tene's HdrHistogram.
struct LatencyHistogram: Sendable {
    private static let parts = 8
    /// 2¹⁰ ns is the first bound, 2⁴⁰ ns the last.
    private static let shift = 10
    private static let octaves = 30
    static let fadeAt = 1_000

    private var counts = [240 of UInt32](repeating: 0)
    /// The sum of all bucket counts.
    private(set) var count = 0
    private var untilFade = Self.fadeAt

    mutating func add(_ durationNs: UInt64) {
        counts[Self.bucket(durationNs)] += 1
        count += 1
        untilFade -= 1
        guard untilFade == 0 else { return }
        untilFade = Self.fadeAt
        count = 0
        for index in counts.indices {
            counts[index] /= 2
            count += Int(counts[index])
        }
    }

    /// The upper bound of the bucket where `quantile` lies; 0 when nothing was added.
    func value(at quantile: Double) -> UInt64 {
        guard count > 0 else { return 0 }
        let rank = min(max(Int((quantile * Double(count)).rounded(.up)), 1), count)
        var sum = 0
        for index in counts.indices {
            sum += Int(counts[index])
            if sum >= rank { return Self.bound(index) }
        }
        return Self.bound(counts.count - 1)
    }

    static func bucket(_ durationNs: UInt64) -> Int {
        let least: UInt64 = 1 << UInt64(shift)
        guard durationNs > least else { return 0 }
        // Upper bounds are inclusive.
        let value = durationNs - 1
        let octave = 63 - value.leadingZeroBitCount
        guard octave < shift + octaves else { return octaves * parts - 1 }
        let part = Int((value >> UInt64(octave - 3)) & 7)
        return (octave - shift) * parts + part
    }

    /// The largest duration of a bucket; the last one holds all that is longer.
    static func bound(_ index: Int) -> UInt64 {
        let octave = UInt64(shift + index / parts)
        let part = UInt64(index % parts)
        return (1 << octave) + (part + 1) << (octave - 3)
    }
}
