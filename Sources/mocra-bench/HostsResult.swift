// The results of the politeness benchmark, as text and JSON.

struct HostsResult {
    var load: Double
    /// The fraction of hosts that are slow in the second crawl of each round.
    var slowShare: Double
    /// The crawl without slow hosts, one per round.
    var plain: [HostsBench.Arrivals] = []
    /// The normal hosts' arrivals in the crawl with slow hosts, one per round.
    var besideSlow: [HostsBench.Arrivals] = []

    private var late: [Int] { plain.flatMap(\.lateUs).sorted() }
    private var requests: Int { plain.reduce(0) { $0 + $1.count } }
    private var earlyCount: Int {
        (plain + besideSlow).reduce(0) { $0 + $1.lateUs.count { $0 < 0 } }
    }
    private var cpuUs: Double { plain.reduce(0) { $0 + $1.cpuUs } / Double(max(requests, 1)) }

    /// A normal host's requests with slow hosts present ÷ without them. One per round, sorted.
    private var ratios: [Double] {
        zip(besideSlow, plain).map { Double($0.count) / (Double($1.count) * (1 - slowShare)) }.sorted()
    }

    /// Formats the quantile `part` (0 to 1) of sorted microsecond values as milliseconds.
    private static func share(_ part: Double, of sorted: [Int]) -> String {
        let us = sorted.isEmpty ? 0 : sorted[min(sorted.count - 1, Int(Double(sorted.count) * part))]
        return round(Double(us) / 1_000, 2)
    }

    /// The p99 lateness of each round, sorted. Units: milliseconds.
    private var latest: [Double] {
        plain.compactMap { Double(Self.share(0.99, of: $0.lateUs)) }.sorted()
    }

    var text: String {
        let late = late
        let latest = latest
        var lines = [
            "requests        \(requests), \(round(cpuUs, 1)) µs of CPU each",
            "later than due  \(Self.share(0.5, of: late)) ms p50,"
                + " \(round(latest[latest.count / 2], 2)) ms p99"
                + " (\(latest[0]) to \(latest[latest.count - 1]) by round),"
                + " \(Self.share(1, of: late)) ms max",
            "too early       \(earlyCount), shortest interval \(Self.share(0, of: late)) ms above the delay",
        ]
        let ratios = ratios
        if !ratios.isEmpty {
            lines.append(
                "beside slow     \(round(ratios[ratios.count / 2], 3)) × the requests"
                    + " (\(round(ratios[0], 3)) to \(round(ratios[ratios.count - 1], 3)))")
        }
        return lines.joined(separator: "\n")
    }

    var series: [Series] {
        let measures = [
            Measure(
                "cpu_us_per_request", "CPU per request", "µs", .lower,
                plain.map { $0.cpuUs / Double($0.count) }),
            Measure("late_ms_p99", "Lateness at p99", "ms", .lower, latest),
            Measure("beside_slow", "Rate with slow hosts ÷ without", "", .higher, ratios),
            CrawlMetric.earlyRequests.measure(rounds: [Double(earlyCount)]),
        ]
        return [Series("hosts", measures)]
    }

    var json: String {
        let late = late
        let latest = latest
        return jsonObject(
            requests: requests, cpu_us_per_request: round(cpuUs, 2), late_ms_p50: Self.share(0.5, of: late),
            late_ms_p99: round(latest[latest.count / 2], 2), late_ms_max: Self.share(1, of: late),
            late_ms_min: Self.share(0, of: late), early: earlyCount, beside_slow: ratios.map { round($0, 4) },
            load_before: round(load, 2))
    }
}
