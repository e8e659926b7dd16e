import MocraEngine

/// What a run's engines are doing now, on one node or on all of them.
struct RunActivity: Codable, Sendable, Equatable {
    static let schema: APISchema = .object([
        .init("pages_per_second", .number), .init("in_flight", .integer(nil)),
        .init("next_ms", .integer(nil), isRequired: false), .init("trouble", .string, isRequired: false),
        .init("bottleneck", .string, isRequired: false), .init("hold", .string, isRequired: false),
        .init("output_errors", .map(.string)),
    ])

    var pagesPerSecond: Double
    var inFlight: Int
    /// As `RunProgress.nextMs`.
    var nextMs: Int?
    /// As `RunProgress.trouble`.
    var trouble: String?
    /// The name of a `Bottleneck`.
    var bottleneck: String?
    /// The full disk or the outage for which fetching is paused.
    var hold: String?
    /// By output, why it takes no data.
    var outputErrors: [String: String]

    init(_ run: NodePulse.Run) {
        pagesPerSecond = run.pagesPerSecond
        inFlight = run.progress.inFlight
        nextMs = run.progress.nextMs
        trouble = run.progress.trouble
        bottleneck = run.progress.bottleneck.map { "\($0)" }
        hold = run.pause?.description ?? run.progress.outage?.description
        outputErrors = run.outputErrors
    }

    /// The fault that keeps the run from fetching or finishing, if any.
    var fault: String? { hold ?? outputErrors.values.min() }

    /// Adds another shard, which has fetched no more pages than those before it.
    mutating func add(_ other: RunActivity) {
        pagesPerSecond += other.pagesPerSecond
        inFlight += other.inFlight
        if other.nextMs ?? .max < nextMs ?? .max {
            nextMs = other.nextMs
            trouble = other.trouble
        }
        bottleneck = bottleneck ?? other.bottleneck
        hold = hold ?? other.hold
        outputErrors.merge(other.outputErrors) { first, _ in first }
    }
}

extension RunFigures {
    /// The figures of a node's latest sample.
    init(_ run: NodePulse.Run) {
        self.init(run.progress)
        activity = RunActivity(run)
    }
}
