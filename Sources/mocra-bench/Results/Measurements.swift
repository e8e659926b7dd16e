/// What a benchmark measured, in the shape that all benchmarks share.
struct Measurements {
    var series: [Series]
    var notes: [String] = []
    /// Failed checks. Any of them makes the exit code 1.
    var failures: [String] = []
    /// Whether other programs were the limit of a workload.
    var wasCrowded: Bool = false
    /// As in `OriginStatus`.
    var pagesVersion: Int?
}

/// The measures of one workload under one set of conditions, such as "Markdown, 2 loops".
struct Series: Codable {
    var name: String
    var measures: [Measure]

    /// Omits the measures that have no value.
    init(_ name: String, _ measures: [Measure]) {
        self.name = name
        self.measures = measures.filter { !$0.rounds.isEmpty }
    }

    subscript(name: String) -> Measure? { measures.first { $0.name == name } }

    func median(_ metric: CrawlMetric) -> Double? { self[metric.rawValue]?.figures.median }
}

/// One quantity, with its value in each round.
struct Measure: Codable {
    enum Direction: String, Codable {
        case higher, lower
    }

    var name: String
    var title: String
    var unit: String
    /// Nil for a measure that describes the run, and that `compare` does not judge.
    var better: Direction?
    /// The name of a measure of the same series that raises this one, such as the rate of a timed crawl.
    var growsWith: String?
    var rounds: [Double]
    /// For each round, one value per second.
    var samples: [[Double]]?

    init(
        _ name: String, _ title: String, _ unit: String, _ better: Direction?, _ rounds: [Double],
        samples: [[Double]] = []
    ) {
        self.name = name
        self.title = title
        self.unit = unit
        self.better = better
        // JSON has neither infinity nor NaN.
        self.rounds = rounds.filter(\.isFinite)
        self.samples =
            samples.allSatisfy(\.isEmpty) ? nil : samples.map { $0.map { $0.isFinite ? $0 : 0 } }
    }

    var figures: RoundFigures { RoundFigures(rounds) }
    var mean: Double { rounds.reduce(0, +) / Double(rounds.count) }
    var heading: String { unit.isEmpty ? title : "\(title) (\(unit))" }

    /// A copy that `compare` does not judge, for a peer, whose speed says nothing about a change to mocra.
    var unjudged: Measure { Measure(name, title, unit, nil, rounds, samples: samples ?? []) }
}
