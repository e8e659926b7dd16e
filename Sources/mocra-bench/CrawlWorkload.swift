internal import Glibc

/// What the whole-crawl benchmarks report, in the order of the table. The raw value is the JSON key.
enum CrawlMetric: String, CaseIterable {
    case pages
    case failedPages = "failed_pages"
    case hosts
    case pagesPerSecond = "pages_per_second"
    case cpuUsPerPage = "cpu_us_per_page"
    case cpuUsPerDomain = "cpu_us_per_domain"
    case pageKiB = "page_kib"
    case wireKiBPerPage = "wire_kib_per_page"
    case connectionsPerPage = "connections_per_page"
    case runsPerSecond = "runs_per_second"
    case cpuMsPerRun = "cpu_ms_per_run"
    case diskKiBPerRun = "disk_kib_per_run"
    case tasksPerSecond = "tasks_per_second"
    case cpuUsPerTask = "cpu_us_per_task"
    case idleTaskMs = "idle_task_ms"
    case dataMiB = "data_mib"
    case brokerCPUUsPerPage = "broker_cpu_us_per_page"
    case brokerBytesPerPage = "broker_bytes_per_page"
    case urlsPerPage = "urls_per_page"
    case brokerDiskBytesPerURL = "broker_disk_bytes_per_url"
    case nodeDiskBytesPerURL = "node_disk_bytes_per_url"
    case queuedURLs = "queued_urls"
    case handoverSeconds = "handover_seconds"
    case failoverSeconds = "failover_seconds"
    case peakMiB = "peak_mib"
    case storeThreadShare = "store_thread_share"
    case firstFetchSeconds = "first_fetch_seconds"
    case longestWaitSeconds = "longest_wait_seconds"
    case unvisitedSeeds = "unvisited_seeds"
    case lastMinuteRatio = "last_minute_ratio"
    case earlyRequests = "early_requests"
    case gzipShare = "gzip_share"
    case http2Share = "http2_share"
    case originBusy = "origin_busy"

    /// Whether a ratio between two clients means anything.
    var isCompared: Bool {
        let counts: [CrawlMetric] = [.pages, .failedPages, .hosts, .unvisitedSeeds, .earlyRequests]
        return !(counts + [.gzipShare, .http2Share, .originBusy, .pageKiB, .wireKiBPerPage]).contains(self)
    }
}

/// The outcome of one client's turn.
struct CrawlSample {
    var figures: [CrawlMetric: Double] = [:]
    /// The checks that it failed.
    var failures: [String] = []
}

/// One workload and the clients that take turns on it. Ratios compare the first client with each other one.
struct CrawlWorkload {
    struct Client {
        var name: String
        var measure: () async throws -> CrawlSample
    }

    var name: String
    var clients: [Client]
    var notes: [String] = []
    /// For a workload that takes too long to repeat.
    var isSingleRound = false

    /// A turn that throws becomes a failure, so that a long session still prints its other figures.
    func measure(rounds: Int) async -> CrawlResult {
        var result = CrawlResult(workload: self, samples: clients.map { _ in [] })
        for round in 1...(isSingleRound ? 1 : rounds) {
            // The order alternates, so that drift in the machine's speed favours no client.
            let order = round % 2 == 1 ? Array(clients.indices) : clients.indices.reversed()
            for index in order {
                let label = "\(name), \(clients[index].name), round \(round)"
                if isatty(STDERR_FILENO) == 1 {
                    _ = unsafe write(STDERR_FILENO, label + "\n", label.utf8.count + 1)
                }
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
