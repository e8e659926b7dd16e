// How long something took, in the buckets of PhaseTimes. Must not know what it was.

/// Durations as metrics show them. Adding one allocates nothing.
package struct DurationHistogram: Sendable, Equatable {
    private var counts: [15 of Int] = .init(repeating: 0)
    /// Units: microseconds.
    package private(set) var sumUs = 0

    /// Nothing took any time.
    package init() {}

    package mutating func add(us: Int) {
        counts[PhaseTimes.boundsUs.firstIndex { us <= $0 } ?? PhaseTimes.boundsUs.count] += 1
        sumUs += us
    }

    /// How many took no longer than each of `PhaseTimes.boundsUs`, the last being all of them.
    package var cumulated: [Int] {
        var sum = 0
        return counts.indices.map { index in
            sum += counts[index]
            return sum
        }
    }

    package static func + (left: Self, right: Self) -> Self { left.combined(with: right, +) }
    /// What came since `right`.
    package static func - (left: Self, right: Self) -> Self { left.combined(with: right, -) }

    private func combined(with other: Self, _ combine: (Int, Int) -> Int) -> Self {
        var result = self
        for index in counts.indices { result.counts[index] = combine(counts[index], other.counts[index]) }
        result.sumUs = combine(sumUs, other.sumUs)
        return result
    }

    package static func == (left: Self, right: Self) -> Bool {
        left.sumUs == right.sumUs && left.counts.indices.allSatisfy { left.counts[$0] == right.counts[$0] }
    }
}

/// A node of a module, as metrics name it.
package struct NodePlace: Sendable, Hashable {
    package let module: String
    package let node: String
}
