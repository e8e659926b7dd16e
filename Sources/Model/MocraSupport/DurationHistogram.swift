/// A histogram of durations for metrics. Recording does not allocate.
package struct DurationHistogram: Sendable, Equatable {
    /// The upper bound of each bucket but the last, in microseconds.
    package static let boundsUs: [Int] = [
        1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
        5_000_000, 10_000_000, 30_000_000,
    ]

    private var counts: [15 of Int] = .init(repeating: 0)
    /// Units: microseconds.
    package private(set) var sumUs = 0

    package init() {}

    package mutating func add(us: Int) {
        counts[Self.boundsUs.firstIndex { us <= $0 } ?? Self.boundsUs.count] += 1
        sumUs += us
    }

    /// Cumulative counts: the samples up to each of `boundsUs`, followed by the total.
    package var cumulated: [Int] {
        var sum = 0
        return counts.indices.map { index in
            sum += counts[index]
            return sum
        }
    }

    package static func + (left: Self, right: Self) -> Self { left.combined(with: right, +) }
    /// The samples added since the snapshot `right`.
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

/// A module and one of its steps, as metric labels.
package struct NodePlace: Sendable, Hashable {
    package let module: String
    package let node: String

    package init(module: String, node: String) {
        self.module = module
        self.node = node
    }
}
