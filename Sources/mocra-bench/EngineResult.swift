// The results of the engine benchmark, as text and JSON.

struct EngineResult {
    var backend: EngineCommand.Backend
    var size: EngineWeb.PageSize
    var sync: EngineCommand.Sync
    var pages: Int
    var hosts: Int
    var discovered: Int
    var duplicates: Int
    var used: (seconds: Double, userUs: Double, systemUs: Double, allocations: UInt64)
    var itemBytes: Int
    var receivedBytes: Int
    var residentBytesMax: Int
    var load: Double

    private var perSecond: Double { used.seconds > 0 ? Double(pages) / used.seconds : 0 }
    private var allocations: Double? { AllocationCount.isAvailable ? perPage(Double(used.allocations)) : nil }
    private var residentMiB: Double { ProcessFacts.mebibytes(residentBytesMax) }

    private func perPage(_ value: Double) -> Double { value / Double(max(pages, 1)) }

    var text: String {
        let keeping = backend == .memory ? "in memory" : "in RocksDB, \(sync.rawValue)"
        return [
            "crawl           \(size.rawValue) pages, \(keeping), \(hosts) hosts",
            "pages           \(pages) in \(round(used.seconds, 2)) s, \(round(perSecond, 0))/s",
            "CPU per page    \(round(perPage(used.userUs + used.systemUs), 2)) µs"
                + " (user \(round(perPage(used.userUs), 2)), system \(round(perPage(used.systemUs), 2)))",
            "links per page  \(round(perPage(Double(discovered)), 2)) new,"
                + " \(round(perPage(Double(duplicates)), 2)) known",
            "written         \(itemBytes) bytes of \(receivedBytes) received",
            "memory          \(round(residentMiB, 1)) MiB peak",
            "allocations     \(allocations.map { "\(round($0, 1)) per page" } ?? "not counted")",
        ].joined(separator: "\n")
    }

    var series: [Series] {
        let figures: [CrawlMetric: Double] = [
            .pages: Double(pages), .pagesPerSecond: perSecond,
            .cpuUsPerPage: perPage(used.userUs + used.systemUs),
            .peakMiB: residentMiB,
        ]
        return [Series("engine", CrawlSample.measures(of: [CrawlSample(figures: figures)]))]
    }

    var json: String {
        jsonObject(
            backend: backend.rawValue.quoted, size: size.rawValue.quoted,
            sync: backend == .memory ? "null" : sync.rawValue.quoted, hosts: hosts, pages: pages,
            seconds: round(used.seconds, 3), pages_per_second: round(perSecond, 1),
            cpu_us_per_page: round(perPage(used.userUs + used.systemUs), 3),
            user_us_per_page: round(perPage(used.userUs), 3),
            system_us_per_page: round(perPage(used.systemUs), 3),
            new_per_page: round(perPage(Double(discovered)), 3),
            known_per_page: round(perPage(Double(duplicates)), 3), item_bytes: itemBytes,
            received_bytes: receivedBytes, resident_mib_max: round(residentMiB, 1),
            allocations_per_page: allocations.map { round($0, 2) } ?? "null", load_before: round(load, 2))
    }
}
