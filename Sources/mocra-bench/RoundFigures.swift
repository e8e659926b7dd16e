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

    func median(_ digits: Int) -> String { round(median, digits) }

    /// `52 (50 to 61)`.
    func text(_ digits: Int) -> String {
        "\(median(digits)) (\(round(low, digits)) to \(round(high, digits)))"
    }

    /// Three fields of a JSON object: `name`, `name_low`, `name_high`.
    func json(_ name: String, _ digits: Int) -> String {
        "\"\(name)\":\(median(digits)),\"\(name)_low\":\(round(low, digits))"
            + ",\"\(name)_high\":\(round(high, digits))"
    }
}

/// `value` with at most `digits` digits after the point.
func round(_ value: Double, _ digits: Int) -> String {
    let scale: Double = (0..<digits).reduce(1.0) { product, _ in product * 10 }
    let scaled: Double = (value * scale).rounded() / scale
    return digits == 0 ? "\(Int(scaled))" : "\(scaled)"
}

enum AllocationCount {
    static var isAvailable: Bool { mocra_allocation_count_available() }
}
