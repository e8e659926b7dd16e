internal import FoundationEssentials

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
        let clients = Self.distinct(results.flatMap { $0.workload.clients.map(\.name) })
        var rows = [["Workload", "Measure"] + clients]
        for result in results {
            var name = result.workload.name
            for metric in CrawlMetric.allCases {
                let cells = clients.map { Self.cell(result, metric, client: $0) }
                guard cells.contains(where: { !$0.isEmpty }) else { continue }
                rows.append([name, metric.rawValue] + cells)
                name = ""
            }
        }
        let legend =
            "Rounds: \(rounds). Figures are medians. Parentheses give the first figure divided by the"
            + " column's: median, lowest and highest round. Load before: \(FetchResult.round(load, 1))."
        var notes = Self.distinct(results.flatMap(\.workload.notes))
        let single = results.map(\.workload).filter(\.isSingleRound).map(\.name)
        if rounds > 1, !single.isEmpty {
            notes.insert("One round: \(single.joined(separator: ", ")).", at: 0)
        }
        let failures = results.flatMap(\.failures).map { "FAILED \($0)" }
        return (Self.table(rows) + ["", legend] + notes + failures).joined(separator: "\n")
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
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let document = Document(rounds: rounds, loadBefore: load, workloads: workloads)
        return String(decoding: try encoder.encode(document), as: UTF8.self)
    }

    private static func cell(_ result: CrawlResult, _ metric: CrawlMetric, client name: String) -> String {
        guard let client = result.workload.clients.firstIndex(where: { $0.name == name }),
            let figures = result.figures(metric, client: client)
        else { return "" }
        guard let ratios = result.ratios(metric, client: client) else { return number(figures.median) }
        return "\(number(figures.median)) (\(number(ratios.median)) ×, "
            + "\(number(ratios.low))–\(number(ratios.high)))"
    }

    private static func number(_ value: Double) -> String {
        let digits = value >= 100 || value == value.rounded() ? 0 : value >= 10 ? 1 : value >= 0.1 ? 2 : 3
        return FetchResult.round(value, digits)
    }

    private static func table(_ rows: [[String]]) -> [String] {
        let widths = rows[0].indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
        let rule = widths.map { String(repeating: "-", count: $0) }
        return ([rows[0], rule] + rows.dropFirst()).map { row in
            let cells = zip(row, widths).map { $0 + String(repeating: " ", count: $1 - $0.count) }
            return "| " + cells.joined(separator: " | ") + " |"
        }
    }

    private static func distinct(_ texts: [String]) -> [String] {
        var seen: Set<String> = []
        return texts.filter { seen.insert($0).inserted }
    }
}
