/// A histogram of durations for each phase of a fetch.
///
/// Complexity: a fetch costs a search among 14 bounds for each phase that it had.
package struct PhaseTimes: Sendable, Equatable {
    /// A part of a fetch.
    package enum Phase: Int, Sendable, CaseIterable {
        case dns, connect, tls, firstByte, total

        /// Its name in metrics.
        package var name: String {
            switch self {
            case .dns: "dns"
            case .connect: "connect"
            case .tls: "tls"
            case .firstByte: "first_byte"
            case .total: "total"
            }
        }
    }

    /// The upper bound of each bucket but the last, which has none. Units: microseconds.
    package static let boundsUs: [Int] = DurationHistogram.boundsUs
    private static let buckets = boundsUs.count + 1

    /// The buckets of all phases, phase by phase.
    private var counts = [Int](repeating: 0, count: Phase.allCases.count * buckets)
    private var sumsUs = [Int](repeating: 0, count: Phase.allCases.count)

    /// Creates an empty histogram.
    package init() {}

    /// The cumulative counts of a phase, one for each bound. The last is the total.
    package func cumulated(_ phase: Phase) -> [Int] {
        var sum = 0
        return (0..<Self.buckets).map { bucket in
            sum += counts[phase.rawValue * Self.buckets + bucket]
            return sum
        }
    }

    /// The total time of a phase in all fetches. Units: microseconds.
    package func sumUs(_ phase: Phase) -> Int { sumsUs[phase.rawValue] }

    mutating func addConnection(_ timing: DownloadTiming) {
        add(.dns, timing.dnsUs)
        add(.connect, timing.connectUs)
        add(.tls, timing.tlsUs)
    }

    mutating func addResponse(_ timing: DownloadTiming) {
        add(.firstByte, timing.firstByteUs)
        add(.total, timing.totalUs)
    }

    /// A duration of 0 means that the fetch did not have this phase.
    private mutating func add(_ phase: Phase, _ us: Int) {
        guard us > 0 else { return }
        let bucket = Self.boundsUs.firstIndex { us <= $0 } ?? Self.boundsUs.count
        counts[phase.rawValue * Self.buckets + bucket] += 1
        sumsUs[phase.rawValue] += us
    }

    /// The sum of both.
    package static func + (left: PhaseTimes, right: PhaseTimes) -> PhaseTimes {
        left.combined(with: right, +)
    }

    /// The counts that were added since `right`.
    package static func - (left: PhaseTimes, right: PhaseTimes) -> PhaseTimes {
        left.combined(with: right, -)
    }

    private func combined(with other: PhaseTimes, _ combine: (Int, Int) -> Int) -> PhaseTimes {
        var result = self
        for index in counts.indices { result.counts[index] = combine(counts[index], other.counts[index]) }
        for index in sumsUs.indices { result.sumsUs[index] = combine(sumsUs[index], other.sumsUs[index]) }
        return result
    }
}
