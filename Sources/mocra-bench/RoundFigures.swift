// The median, minimum and maximum of a measurement over several rounds.
internal import CAllocationCount

struct RoundFigures {
    private let sorted: [Double]

    init(_ values: [Double]) {
        sorted = values.sorted()
    }

    /// For an even count, the mean of the middle two values. 0 if there are none.
    var median: Double {
        if sorted.isEmpty { return 0 }
        let middle = sorted.count / 2
        return sorted.count % 2 == 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2
    }

    var low: Double { sorted.first ?? 0 }
    var high: Double { sorted.last ?? 0 }

    func median(_ digits: Int) -> String { FetchResult.round(median, digits) }

    /// `52 (50 to 61)`.
    func text(_ digits: Int) -> String {
        "\(median(digits)) (\(FetchResult.round(low, digits)) to \(FetchResult.round(high, digits)))"
    }

    /// Three fields of a JSON object: `name`, `name_low`, `name_high`.
    func json(_ name: String, _ digits: Int) -> String {
        "\"\(name)\":\(median(digits)),\"\(name)_low\":\(FetchResult.round(low, digits))"
            + ",\"\(name)_high\":\(FetchResult.round(high, digits))"
    }
}

enum AllocationCount {
    static var isAvailable: Bool { mocra_allocation_count_available() }
}
