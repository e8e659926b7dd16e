/// The offsets of a time zone from UTC, and when they change.
public struct TimeZoneRules: Sendable, Equatable {
    /// A period with a constant offset.
    struct Segment: Equatable {
        /// Its start, in seconds since 1970; nil for the first segment.
        var start: Int64?
        /// Its exclusive end; nil for the last segment.
        var end: Int64?
        /// Seconds east of UTC.
        var offset: Int64
        /// The offset just before `start`.
        var offsetBefore: Int64
    }

    /// The name with which the zone was loaded.
    public let name: String
    /// Seconds since 1970 at which the offset changes, in order.
    let changes: [Int64]
    /// The offset before the first change, then the one from each change on.
    let offsets: [Int64]

    /// Coordinated Universal Time.
    public static let utc = TimeZoneRules(name: "UTC", changes: [], offsets: [0])

    /// `changes` must be sorted. Those that keep the same offset are dropped.
    init(name: String, changes: [Int64], offsets: [Int64]) {
        precondition(offsets.count == changes.count + 1)
        var kept: [Int64] = []
        var keptOffsets = [offsets[0]]
        for (change, offset) in zip(changes, offsets.dropFirst()) {
            guard offset != keptOffsets[keptOffsets.count - 1] else { continue }
            kept.append(change)
            keptOffsets.append(offset)
        }
        self.name = name
        self.changes = kept
        self.offsets = keptOffsets
    }

    /// Seconds east of UTC. Complexity: O(log changes).
    public func offsetSeconds(at instant: WallClockInstant) -> Int {
        let (quotient, rest) = instant.milliseconds.quotientAndRemainder(dividingBy: 1_000)
        return Int(segment(at: rest < 0 ? quotient - 1 : quotient).offset)
    }

    /// Formats an instant as local time with its offset: `2026-01-31T08:05:09+01:00`.
    public func text(of instant: WallClockInstant) -> String {
        let offset = offsetSeconds(at: instant)
        let local = WallClockInstant(milliseconds: instant.milliseconds + Int64(offset) * 1_000)
        let minutes = abs(offset) / 60
        let digits = [minutes / 60, minutes % 60].map { $0 < 10 ? "0\($0)" : "\($0)" }
        // Without the milliseconds and the Z.
        let suffix = offset == 0 ? "Z" : (offset < 0 ? "-" : "+") + digits.joined(separator: ":")
        return local.description.dropLast(5) + suffix
    }

    func segment(at second: Int64) -> Segment {
        // Binary search for the first change after `second`.
        var (low, high) = (0, changes.count)
        while low < high {
            let middle = (low + high) / 2
            if changes[middle] <= second { low = middle + 1 } else { high = middle }
        }
        return segment(low)
    }

    private func segment(_ index: Int) -> Segment {
        Segment(
            start: index > 0 ? changes[index - 1] : nil, end: index < changes.count ? changes[index] : nil,
            offset: offsets[index], offsetBefore: offsets[max(0, index - 1)])
    }

    /// Converts a local time to UTC. A repeated time gives its first occurrence, and a skipped one the
    /// transition.
    func instant(ofLocal local: Int64) -> Int64 {
        // Start two days early, which exceeds any offset or transition.
        var segment = segment(at: local - 2 * 86_400)
        while let end = segment.end, local >= end + segment.offset { segment = self.segment(at: end) }
        return max(local - segment.offset, segment.start ?? .min)
    }
}
