// The results of the frontier benchmark, as text and JSON.

struct FrontierResult {
    /// The progress of the filling at one moment.
    struct Sample: Sendable {
        var seconds: Double
        var urls: Int
        var residentBytes: Int
    }

    /// The measurements of the process that reopens the frontier.
    struct Start {
        var recentPerSecond = 0.0
        var knownPerSecond = 0.0
        var storeSeconds = 0.0
        /// The start-up time, until the first URLs of every host are in memory.
        var seconds = 0.0
        /// Resident memory after start-up, and its peak.
        var residentBytes = 0
        var residentBytesMax = 0

        init() {}

        /// The space-separated form in which one process passes these figures to the other.
        var line: String {
            "\(recentPerSecond) \(knownPerSecond) \(storeSeconds) \(seconds)"
                + " \(residentBytes) \(residentBytesMax)"
        }

        init?(_ line: String) {
            let numbers = line.split(whereSeparator: \.isWhitespace).compactMap { Double($0) }
            guard numbers.count == 6 else { return nil }
            recentPerSecond = numbers[0]
            knownPerSecond = numbers[1]
            storeSeconds = numbers[2]
            seconds = numbers[3]
            residentBytes = Int(numbers[4])
            residentBytesMax = Int(numbers[5])
        }
    }

    var urls = 0
    var start = Start()
    var newCount = 0
    var newSeconds = 0.0
    var newCPUUs = 0.0
    var writes = 0
    var bytesOnDisk = 0
    /// About one a second.
    var samples: [Sample] = []
    var fillResidentBytesMax = 0
    var load: Double

    init(load: Double) {
        self.load = load
    }

    private var newPerSecond: Double { newSeconds > 0 ? Double(newCount) / newSeconds : 0 }
    private var cpuPerNew: Double { newCPUUs / Double(max(newCount, 1)) }
    private func mib(_ bytes: Int) -> String { round(ProcessFacts.mebibytes(bytes), 1) }

    var text: String {
        [
            "recently seen   \(round(start.recentPerSecond, 0)) lookups/s",
            "known, on disk  \(round(start.knownPerSecond, 0)) lookups/s",
            "new, durable    \(round(newPerSecond, 0))/s over \(round(newSeconds, 1)) s,"
                + " CPU \(round(cpuPerNew, 2)) µs each",
            "filled with     \(urls) URLs in \(writes) writes, \(mib(bytesOnDisk)) MiB on disk,"
                + " \(mib(fillResidentBytesMax)) MiB resident at most",
            "start           \(round(start.seconds, 2)) s (the store alone \(round(start.storeSeconds, 2))"
                + " s), then \(mib(start.residentBytes)) MiB resident,"
                + " \(mib(start.residentBytesMax)) at most",
        ].joined(separator: "\n")
    }

    var series: [Series] {
        let rates = zip(samples.dropFirst(), samples).filter { later, _ in later.seconds <= newSeconds }
            .map { Double($0.urls - $1.urls) / ($0.seconds - $1.seconds) }
        let peakMiB = ProcessFacts.mebibytes(max(start.residentBytesMax, fillResidentBytesMax))
        let measures = [
            Measure("new_per_second", "New URLs", "URLs/s", .higher, [newPerSecond], samples: [rates]),
            Measure("cpu_us_per_new", "CPU per new URL", "µs", .lower, [cpuPerNew]),
            Measure("recent_per_second", "Recently seen URLs", "lookups/s", .higher, [start.recentPerSecond]),
            Measure("known_per_second", "URLs known on disk", "lookups/s", .higher, [start.knownPerSecond]),
            Measure("start_seconds", "Start-up", "s", .lower, [start.seconds]),
            Measure("disk_mib", "Store size", "MiB", nil, [ProcessFacts.mebibytes(bytesOnDisk)]),
            CrawlMetric.peakMiB.measure(rounds: [peakMiB]),
        ]
        return [Series("frontier", measures)]
    }

    var json: String {
        let samples: [String] = samples.map {
            jsonObject(seconds: round($0.seconds, 2), urls: $0.urls, resident_mib: mib($0.residentBytes))
        }
        return jsonObject(
            urls: urls, recent_per_second: round(start.recentPerSecond, 0),
            known_per_second: round(start.knownPerSecond, 0), new_per_second: round(newPerSecond, 0),
            new_seconds: round(newSeconds, 2), cpu_us_per_new: round(cpuPerNew, 3), writes: writes,
            disk_mib: mib(bytesOnDisk), fill_resident_mib_max: mib(fillResidentBytesMax),
            store_open_seconds: round(start.storeSeconds, 3), start_seconds: round(start.seconds, 3),
            start_resident_mib: mib(start.residentBytes),
            resident_mib_max: mib(max(start.residentBytesMax, fillResidentBytesMax)),
            load_before: round(load, 2), samples: samples)
    }
}
