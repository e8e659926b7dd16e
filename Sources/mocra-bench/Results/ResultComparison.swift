/// Two results of one benchmark, measure by measure.
struct ResultComparison {
    /// The raw value is the exit code of `compare`.
    enum Outcome: Int32 {
        case passed = 0
        case regressed = 1
        case undecided = 3
    }

    struct Row {
        var series: String
        var measure: Measure
        var change: MeasureChange
    }

    private struct Pair {
        var series: String
        var old: Measure
        var new: Measure
    }

    static let defaultThresholdPercent: Double = 10

    let baseline: SavedResult
    let candidate: SavedResult
    let thresholdPercent: Double
    private(set) var rows: [Row] = []
    /// Series and measures that only the baseline has.
    private var missing: [String] = []
    /// Series that only the candidate has.
    private var added: [String] = []
    /// Measures that are not judged, because the change of their `growsWith` measure may explain theirs.
    private var dependent: [String] = []

    init(_ baseline: SavedResult, _ candidate: SavedResult, thresholdPercent: Double) {
        self.baseline = baseline
        self.candidate = candidate
        self.thresholdPercent = thresholdPercent
        var pairs: [Pair] = []
        for series in baseline.series {
            guard let other = candidate.series.first(where: { $0.name == series.name }) else {
                missing.append(series.name)
                continue
            }
            for measure in series.measures where measure.better != nil {
                guard let new = other[measure.name] else {
                    missing.append("\(series.name): \(measure.title)")
                    continue
                }
                if followsItsCause(measure.name, from: series, to: other) {
                    dependent.append("\(series.name): \(measure.title)")
                } else {
                    pairs.append(Pair(series: series.name, old: measure, new: new))
                }
            }
        }
        rows = judge(pairs)
        added = candidate.series.map(\.name).filter { name in
            !baseline.series.contains { $0.name == name }
        }
    }

    var conclusion: (outcome: Outcome, text: String) {
        if let failure = candidate.failures.first {
            return (.regressed, "\(candidate.label) failed: \(failure)")
        }
        if let failure = baseline.failures.first {
            return (.undecided, "Not comparable: \(baseline.label) failed: \(failure)")
        }
        guard baseline.machine.isLike(candidate.machine) else {
            return (
                .undecided, "Not comparable: the machines differ, so the ratios compare the machines too."
            )
        }
        guard baseline.versions["pages"] == candidate.versions["pages"] else {
            return (.undecided, "Not comparable: the pages differ. Measure both with one mocra-bench.")
        }
        if let disturbed = [baseline, candidate].first(where: { $0.disturbed == true }) {
            return (.undecided, "Not comparable: other programs slowed \(disturbed.label) down.")
        }
        guard !rows.isEmpty else { return (.undecided, "Not comparable: the results share no measure.") }
        guard count(.unknown) < rows.count else {
            return (
                .undecided,
                "Not comparable: one round has no spread. Add rounds, or compare directories of runs."
            )
        }
        let verdicts: [MeasureChange.Verdict] = [.worse, .better, .equal, .noise, .unknown]
        let counts = verdicts.filter { count($0) > 0 }.map { "\(count($0)) \($0.rawValue)" }
        let tally = counts.joined(separator: ", ")
        if count(.worse) > 0 { return (.regressed, "Regression: \(tally).") }
        if let doubt { return (.undecided, "Undecided: \(tally). \(doubt)") }
        return (.passed, "\(count(.better) > 0 ? "Improvement" : "No change found"): \(tally).")
    }

    /// Why a regression cannot be ruled out, and the remedy.
    private var doubt: String? {
        guard missing.isEmpty else {
            return "\(candidate.label) lacks \(missing.joined(separator: "; ")). Run the same workloads."
        }
        let open = rows.filter(\.change.isUndecided)
        guard let first = open.first else { return nil }
        let others = open.count > 1 ? " and \(open.count - 1) more" : ""
        let cause = "\(first.series): \(first.measure.title)\(others) may be worse."
        let rounds = open.compactMap(\.change.roundsNeeded)
        guard rounds.count == open.count, let most = rounds.max() else {
            return "\(cause) Add rounds, use a quieter machine, or raise --threshold."
        }
        return "\(cause) About \(most) rounds of each build would decide it."
    }

    /// The first row is the header, and the last column is the verdict.
    var table: [[String]] {
        var previous: String?
        let header = [
            "Series", "Measure", baseline.label, candidate.label, "Ratio (95% interval)", "Verdict",
        ]
        return [header]
            + rows.map { row in
                defer { previous = row.series }
                let change = row.change
                let interval = change.interval.map { range -> String in
                    guard range.upperBound < 10_000 * range.lowerBound else { return " (very wide)" }
                    let ends = [range.lowerBound, range.upperBound].map { Display.fixed($0, digits: 2) }
                    return " (\(ends[0])–\(ends[1]))"
                }
                return [
                    row.series == previous ? "" : row.series, row.measure.heading,
                    Display.number(change.before), Display.number(change.after),
                    (change.ratio.map { Display.fixed($0, digits: 2) } ?? "") + (interval ?? ""),
                    change.verdict.rawValue,
                ]
            }
    }

    /// The differences, and the reasons to distrust either result.
    var notes: [String] {
        differences
            + [baseline, candidate].flatMap { result in result.caveats.map { "\(result.label): \($0)" } }
    }

    /// What else differs between the two runs.
    var differences: [String] {
        var notes: [String] = []
        if !baseline.machine.isLike(candidate.machine) {
            notes.append("Machine: \(baseline.machine.summary) → \(candidate.machine.summary)")
        }
        let conditions = [baseline, candidate].map { result in
            result.parameters.merging(result.versions) { $1 }
                .merging(["kernel": result.machine.kernel, "system": result.machine.system]) { $1 }
        }
        for key in Set(conditions[0].keys).union(conditions[1].keys).sorted()
        where conditions[0][key] != conditions[1][key] {
            notes.append("Changed \(key): \(conditions[0][key] ?? "none") → \(conditions[1][key] ?? "none")")
        }
        let unmatched = missing + added
        if !unmatched.isEmpty { notes.append("Only in one result: \(unmatched.joined(separator: "; "))") }
        if !dependent.isEmpty {
            notes.append(
                "Not judged, because it follows the throughput: \(dependent.joined(separator: "; "))")
        }
        if count(.noise) > 0 {
            notes.append("A difference marked as noise is within the spread. More rounds can decide it.")
        }
        return notes
    }

    var legend: String {
        "Figures are means. A difference of up to \(Display.number(thresholdPercent))% counts as equal."
    }

    private func judge(_ pairs: [Pair]) -> [Row] {
        let errors = pairs.map { Uncertainty($0.old, $0.new) }
        let intervals = errors.count { $0 != nil }
        return zip(pairs, errors).map { pair, error in
            let peers = pairs.indices.filter { pairs[$0].old.name == pair.old.name }.compactMap { errors[$0] }
            let change = MeasureChange(
                from: pair.old, to: pair.new, error: error?.pooled(with: peers), intervals: intervals,
                threshold: thresholdPercent / 100)
            return Row(series: pair.series, measure: pair.old, change: change)
        }
    }

    /// Whether a measure differs, but only as far as the one that it grows with can explain.
    private func followsItsCause(_ name: String, from old: Series, to new: Series) -> Bool {
        func ratio(_ name: String) -> Double? {
            guard let before = old[name]?.mean, let after = new[name]?.mean, before > 0 else { return nil }
            return after / before
        }
        guard let own = ratio(name), let cause = old[name]?.growsWith.flatMap(ratio) else { return false }
        let threshold = thresholdPercent / 100
        return abs(own - 1) > threshold && own >= min(1, cause) * (1 - threshold)
            && own <= max(1, cause) * (1 + threshold)
    }

    private func count(_ verdict: MeasureChange.Verdict) -> Int {
        rows.count { $0.change.verdict == verdict }
    }
}
