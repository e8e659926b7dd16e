/// Finds the URLs and bodies at which many different inputs end, in bounded memory.
///
/// Source: the frequent-items algorithm of Misra and Gries (1982). It finds every end with more than one
/// thousandth of all inputs, and never counts too high.
struct CommonEndMachine {
    private struct Tally {
        var count: Int = 0
        var reported: Int = 0
        /// The first few, since a list may have one input several times.
        var inputs: [UInt64] = []
    }

    static let inputsMin: Int = 5
    static let endsMax: Int = 2_000
    /// A long list has small groups of copies by chance.
    private static let shareMin: Int = 1_000

    private var tallies: [UInt64: Tally] = [:]
    private var total: Int = 0

    var endCount: Int { tallies.count }

    /// Returns how many more inputs to report for this end.
    ///
    /// Complexity: amortized O(1).
    mutating func add(input: UInt64, endingAt end: UInt64) -> Int {
        total += 1
        if tallies[end] == nil, tallies.count >= Self.endsMax {
            tallies = tallies.compactMapValues { tally in
                guard tally.count > 1 else { return nil }
                return Tally(
                    count: tally.count - 1, reported: max(0, tally.reported - 1), inputs: tally.inputs)
            }
            return 0
        }
        var tally: Tally = tallies[end] ?? Tally()
        defer { tallies[end] = tally }
        if tally.inputs.count < Self.inputsMin {
            guard !tally.inputs.contains(input) else { return 0 }
            tally.inputs.append(input)
        }
        tally.count += 1
        guard tally.count >= max(Self.inputsMin, total / Self.shareMin) else { return 0 }
        return tally.count - exchange(&tally.reported, with: tally.count)
    }
}
