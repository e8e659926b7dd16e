import ArgumentParser
internal import FoundationEssentials

struct CompareCommand: ParsableCommand {
    private struct Document: Encodable {
        struct Row: Encodable {
            var series: String
            var measure: String
            var baseline: Double
            var candidate: Double
            var ratio: Double?
            var ratioLow: Double?
            var ratioHigh: Double?
            var verdict: String
        }

        var outcome: String
        var conclusion: String
        var rows: [Row]
        var notes: [String]
    }

    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "compare",
        abstract: "Compare two saved results, and fail if the second is worse.",
        discussion: """
            Prints each measure's ratio with its 95% confidence interval. A difference counts only if it \
            exceeds both the threshold and the noise. A directory stands for the rounds of all results in it.

            Exit codes: 0 nothing is worse, 1 a measure is worse or the candidate has failures, 2 wrong use, \
            3 undecided, as with too few rounds, missing workloads or different machines.

            Examples:
              mocra-bench compare before.json after.json
              mocra-bench compare results/main results/branch --threshold 5 --json
            """)

    @Argument(help: "The result before the change: a file from --save, or a directory of them.")
    var baseline: String
    @Argument(help: "The result after the change.")
    var candidate: String
    @Option(help: ArgumentHelp("The largest difference that counts as equal.", valueName: "percent"))
    var threshold: Double = ResultComparison.defaultThresholdPercent
    @Flag(help: "Print one JSON object.")
    var json: Bool = false

    func validate() throws {
        guard (0...100).contains(threshold) else {
            throw ValidationError("--threshold is \(threshold); expected 0 to 100.")
        }
    }

    func run() throws {
        let old = try SavedResult.read(baseline)
        var new = try SavedResult.read(candidate)
        guard old.benchmark == new.benchmark else {
            throw BenchFailure(
                "\(baseline) is a result of \(old.benchmark), and \(candidate) of \(new.benchmark);"
                    + " compare results of one benchmark", isWrongUse: true)
        }
        if new.label == old.label { new.label += " (candidate)" }
        let comparison = ResultComparison(old, new, thresholdPercent: threshold)
        let conclusion = comparison.conclusion
        if json {
            print(try Self.encode(comparison))
        } else {
            let table =
                comparison.rows.isEmpty ? [] : Display.table(comparison.table) + ["", comparison.legend]
            print((table + comparison.notes + [conclusion.text]).joined(separator: "\n"))
        }
        if conclusion.outcome != .passed { throw ExitCode(conclusion.outcome.rawValue) }
    }

    private static func encode(_ comparison: ResultComparison) throws -> String {
        func finite(_ value: Double?) -> Double? { value?.isFinite == true ? value : nil }
        let rows = comparison.rows.map { row in
            Document.Row(
                series: row.series, measure: row.measure.name, baseline: row.change.before,
                candidate: row.change.after, ratio: finite(row.change.ratio),
                ratioLow: finite(row.change.interval?.lowerBound),
                ratioHigh: finite(row.change.interval?.upperBound), verdict: row.change.verdict.rawValue)
        }
        let conclusion = comparison.conclusion
        return try Document(
            outcome: "\(conclusion.outcome)", conclusion: conclusion.text, rows: rows, notes: comparison.notes
        ).jsonLine()
    }
}
