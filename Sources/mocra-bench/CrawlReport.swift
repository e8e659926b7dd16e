/// The results of the whole-crawl benchmarks as a Markdown table or as JSON.
struct CrawlReport {
    private struct Spread: Encodable {
        var median: Double
        var low: Double
        var high: Double

        init(_ figures: RoundFigures) {
            (median, low, high) = (figures.median, figures.low, figures.high)
        }
    }

    private struct Client: Encodable {
        var figures: [String: Spread] = [:]
        var ratios: [String: Spread] = [:]
    }

    private struct Workload: Encodable {
        var name: String
        var rounds: Int
        var clients: [String: Client]
        var notes: [String]
        var failures: [String]
    }

    private struct Document: Encodable {
        var rounds: Int
        var loadBefore: Double
        var workloads: [Workload]
    }

    let rounds: Int
    let load: Double
    var results: [CrawlResult] = []

    var text: String {
        let clients = results.flatMap { $0.workload.clients.map(\.name) }.distinct
        var rows = [["Workload", "Measure"] + clients]
        for result in results {
            var name = result.workload.name
            for metric in CrawlMetric.allCases {
                let cells = clients.map { Self.cell(result, metric, client: $0) }
                guard cells.contains(where: { !$0.isEmpty }) else { continue }
                rows.append([name, metric.measure(rounds: []).heading] + cells)
                name = ""
            }
        }
        let legend =
            (rounds > 1 ? "Medians of \(rounds) rounds, with the lowest and highest." : "One round.")
            + (clients.count > 1 ? " A ratio is the first figure of its row divided by the column's." : "")
            + " Load before: \(round(load, 1))."
        var notes = results.flatMap(\.workload.notes).distinct
        let single = results.map(\.workload).filter(\.isSingleRound).map(\.name)
        if rounds > 1, !single.isEmpty {
            notes.insert("One round: \(single.joined(separator: ", ")).", at: 0)
        }
        let failures = results.flatMap(\.failures).map { "FAILED \($0)" }
        return (Display.table(rows) + ["", legend] + notes + failures).joined(separator: "\n")
    }

    func json() throws -> String {
        let workloads = results.map { result in
            var clients: [String: Client] = [:]
            for (index, client) in result.workload.clients.enumerated() {
                var entry = Client()
                for metric in CrawlMetric.allCases {
                    entry.figures[metric.rawValue] = result.figures(metric, client: index).map(Spread.init)
                    entry.ratios[metric.rawValue] = result.ratios(metric, client: index).map(Spread.init)
                }
                clients[client.name] = entry
            }
            return Workload(
                name: result.workload.name, rounds: result.samples[0].count, clients: clients,
                notes: result.workload.notes, failures: result.failures)
        }
        return try Document(rounds: rounds, loadBefore: load, workloads: workloads).jsonLine()
    }

    private static func cell(_ result: CrawlResult, _ metric: CrawlMetric, client name: String) -> String {
        guard let client = result.workload.clients.firstIndex(where: { $0.name == name }),
            let figures = result.figures(metric, client: client)
        else { return "" }
        let ratio = result.ratios(metric, client: client).map { "; ratio \(Display.spread($0))" }
        return Display.spread(figures) + (ratio ?? "")
    }
}
