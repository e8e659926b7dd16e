/// All rounds of one workload at one number of loops.
struct CapacityRow {
    let workload: CapacityTurn.Workload
    let loops: Int
    var outcomes: [CapacityTurn.Outcome] = []

    var name: String { "\(workload.title), \(Display.count(loops, "loop"))" }

    var series: Series {
        var measures = CrawlSample.measures(of: outcomes.map(\.sample))
        // A faster crawl queues more URLs in the same time.
        for index in measures.indices where measures[index].name == CrawlMetric.peakMiB.rawValue {
            measures[index].growsWith = CrawlMetric.pagesPerSecond.rawValue
        }
        return Series(name, measures)
    }

    /// The bottleneck that most rounds found.
    var limit: Bottleneck {
        let limits = outcomes.map(\.limit)
        return limits.max { one, other in limits.count { $0 == one } < limits.count { $0 == other } }
            ?? .unknown
    }

    /// Whether other programs slowed so many rounds that they affect the median.
    var isDisturbed: Bool { 2 * outcomes.count { $0.limit == .otherPrograms } >= outcomes.count }

    func figures(_ metric: CrawlMetric) -> RoundFigures {
        RoundFigures(outcomes.compactMap { $0.sample.figures[metric] })
    }
}

/// The table of the capacity benchmark, with its limits and the estimate for a job.
struct CapacityReport {
    private static let columns: [(title: String, metric: CrawlMetric)] = [
        ("CPU µs/page", .cpuUsPerPage), ("Cores used", .cpuCores), ("Peak MiB", .peakMiB),
        ("Mbit/s", .networkMbit), ("Disk MiB/s", .diskMiBPerSecond),
    ]

    let rows: [CapacityRow]
    let origin: OriginStatus
    let isOriginLocal: Bool
    /// The size of the job to estimate.
    let jobPages: Int
    let growth: StateGrowth?

    var table: [String] {
        let header = ["Workload", "Loops", "Pages/s"] + Self.columns.map(\.title) + ["Limit"]
        let lines = rows.map { row -> [String] in
            let cells: [String] = Self.columns.map { column in
                let isMeasured: Bool = row.outcomes.contains { $0.sample.figures[column.metric] != nil }
                return isMeasured ? Display.number(row.figures(column.metric).median) : "-"
            }
            let rate = Display.spread(row.figures(.pagesPerSecond))
            return [row.workload.title, "\(row.loops)", rate] + cells + [row.limit.name]
        }
        return Display.table([header] + lines)
    }

    var limits: [String] {
        rows.map(\.limit).distinct.map { limit in
            let names = rows.filter { $0.limit == limit }.map(\.name)
            let scope = names.count == rows.count ? "" : " (\(names.joined(separator: "; ")))"
            return "Limit: \(limit.name)\(scope). \(limit.explanation(isOriginLocal: isOriginLocal))"
        }
    }

    /// One line for each workload, at its fastest number of loops that was not disturbed.
    var estimates: [String] {
        let pages = Double(jobPages)
        let addedSeconds = (growth?.addedCPUUsPerPage(jobPages: jobPages) ?? 0) / 1e6
        return rows.map(\.workload).distinct.map { workload in
            let best = rows.filter { $0.workload == workload && !$0.isDisturbed }
                .max { $0.figures(.pagesPerSecond).median < $1.figures(.pagesPerSecond).median }
            guard let best else {
                return "\(workload.title): no estimate, since other programs used the cores."
            }
            let rate = 1 / (1 / best.figures(.pagesPerSecond).median + addedSeconds / Double(best.loops))
            return "\(best.name): \(Display.count(jobPages, "page")) take \(Self.duration(pages / rate)),"
                + " download \(Self.size(kibibytes: pages * best.figures(.wireKiBPerPage).median)) and write"
                + " \(Self.size(kibibytes: pages * best.figures(.outputKiBPerPage).median))."
                + " At the default delay, that needs \(Display.number(rate.rounded(.up))) hosts at once."
        }
    }

    var assumptions: String {
        let archived = origin.archivedPages.map { " on average (\($0) from a WARC file)" }
        let codings = origin.pagesVersion == nil ? "gzip" : "gzip or Brotli"
        return "Pages have \(origin.pageKib) KiB\(archived ?? ""), and come in \(codings) over plain"
            + " HTTP. TLS, new hosts and links between hosts make a real crawl slower."
    }

    var stateAssumptions: [String] {
        guard let growth else {
            return [
                "The estimates assume an empty store. For a large job, run mocra-bench aged --save FILE,"
                    + " and add --aged FILE here."
            ]
        }
        let urls = growth.urls(jobPages: jobPages)
        let state = Self.size(kibibytes: urls * growth.diskBytesPerURL / 1_024)
        let added = Display.number(growth.addedCPUUsPerPage(jobPages: jobPages))
        return [
            "The job finds \(Display.number(urls)) URLs, which take \(state) of state. The estimates include"
                + " \(added) µs of CPU per page for its growth."
        ] + growth.caveats(jobPages: jobPages)
    }

    private static func duration(_ seconds: Double) -> String {
        let units: [(name: String, size: Double)] = [("days", 86_400), ("hours", 3_600), ("minutes", 60)]
        let unit = units.first { seconds >= 2 * $0.size } ?? ("seconds", 1)
        return "\(Display.number(seconds / unit.size)) \(unit.name)"
    }

    private static func size(kibibytes: Double) -> String {
        let units: [(name: String, size: Double)] = [("TiB", 0x1p30), ("GiB", 0x1p20), ("MiB", 0x1p10)]
        let unit = units.first { kibibytes >= $0.size } ?? ("KiB", 1)
        return "\(Display.number(kibibytes / unit.size)) \(unit.name)"
    }
}
