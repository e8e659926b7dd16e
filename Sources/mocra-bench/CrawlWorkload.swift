internal import Glibc

/// The outcome of one client's turn.
struct CrawlSample {
    var figures: [CrawlMetric: Double] = [:]
    /// The checks that it failed.
    var failures: [String] = []
    /// One value per second.
    var samples: [CrawlMetric: [Double]] = [:]

    static func measures(of rounds: [CrawlSample]) -> [Measure] {
        CrawlMetric.allCases.map { metric in
            metric.measure(
                rounds: rounds.compactMap { $0.figures[metric] },
                samples: rounds.compactMap { $0.samples[metric] })
        }
    }
}

/// One workload and the clients that take turns on it. Ratios compare the first client with each other one.
struct CrawlWorkload {
    struct Client {
        var name: String
        /// Another crawler or build. `compare` does not judge its figures.
        var isPeer: Bool = false
        var measure: () async throws -> CrawlSample
    }

    var name: String
    var clients: [Client]
    var notes: [String] = []
    /// For a workload that takes too long to repeat.
    var isSingleRound = false

    /// Runs each client once per round. An error is recorded as a failure, so that a long session still
    /// prints its other figures.
    func measure(rounds: Int) async -> CrawlResult {
        var result = CrawlResult(workload: self, samples: clients.map { _ in [] })
        for round in 1...(isSingleRound ? 1 : rounds) {
            // The order alternates, so that drift in the machine's speed favours no client.
            let order = round % 2 == 1 ? Array(clients.indices) : clients.indices.reversed()
            for index in order {
                let label = "\(name), \(clients[index].name), round \(round)"
                if isatty(STDERR_FILENO) == 1 { Display.status(label) }
                var sample = CrawlSample()
                do {
                    sample = try await clients[index].measure()
                } catch {
                    sample.failures = ["\(error)"]
                }
                result.samples[index].append(sample)
                result.failures += sample.failures.map { "\(label): \($0)" }
            }
        }
        return result
    }
}

/// All turns on one workload.
struct CrawlResult {
    let workload: CrawlWorkload
    /// By client, then by round.
    var samples: [[CrawlSample]]
    var failures: [String] = []

    var series: [Series] {
        zip(workload.clients, samples).map { client, rounds in
            var measures = CrawlSample.measures(of: rounds)
            if client.isPeer { measures = measures.map(\.unjudged) }
            return Series("\(workload.name), \(client.name)", measures)
        }
    }

    func figures(_ metric: CrawlMetric, client: Int) -> RoundFigures? {
        let values = samples[client].compactMap { $0.figures[metric] }
        return values.isEmpty ? nil : RoundFigures(values)
    }

    /// The first client's figure divided by this client's in the same round.
    func ratios(_ metric: CrawlMetric, client: Int) -> RoundFigures? {
        guard client > 0, metric.isCompared else { return nil }
        let values = zip(samples[0], samples[client]).compactMap { own, other -> Double? in
            guard let own = own.figures[metric], let other = other.figures[metric], other > 0 else {
                return nil
            }
            return own / other
        }
        return values.isEmpty ? nil : RoundFigures(values)
    }
}
