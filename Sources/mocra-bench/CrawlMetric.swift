/// What the whole-crawl benchmarks report, in the order of the table. The raw value is the JSON key.
enum CrawlMetric: String, CaseIterable {
    case pages
    case failedPages = "failed_pages"
    case hosts
    case pagesPerSecond = "pages_per_second"
    case cpuUsPerPage = "cpu_us_per_page"
    case cpuUsPerDomain = "cpu_us_per_domain"
    case cpuCores = "cpu_cores"
    case networkMbit = "network_mbit_per_second"
    case diskMiBPerSecond = "disk_mib_per_second"
    case outputKiBPerPage = "output_kib_per_page"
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
    case storedURLs = "stored_urls"
    case cpuUsPerNewURL = "cpu_us_per_new_url"
    case diskBytesPerURL = "disk_bytes_per_url"
    case resumeCPUSeconds = "resume_cpu_seconds"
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

    func measure(rounds: [Double], samples: [[Double]] = []) -> Measure {
        let (title, unit, better) = meaning
        return Measure(rawValue, title, unit, better, rounds, samples: samples)
    }

    private var meaning: (title: String, unit: String, better: Measure.Direction?) {
        switch self {
        case .pages: ("Pages", "", nil)
        case .failedPages: ("Failed pages", "", nil)
        case .hosts: ("Hosts", "", nil)
        case .pagesPerSecond: ("Throughput", "pages/s", .higher)
        case .cpuUsPerPage: ("CPU per page", "µs", .lower)
        case .cpuUsPerDomain: ("CPU per domain", "µs", .lower)
        case .cpuCores: ("CPU used", "cores", nil)
        case .networkMbit: ("Download", "Mbit/s", nil)
        case .diskMiBPerSecond: ("Disk writes", "MiB/s", nil)
        case .outputKiBPerPage: ("Output per page", "KiB", nil)
        case .pageKiB: ("Page size", "KiB", nil)
        case .wireKiBPerPage: ("Download per page", "KiB", nil)
        case .connectionsPerPage: ("Connections per page", "", nil)
        case .runsPerSecond: ("Throughput", "runs/s", .higher)
        case .cpuMsPerRun: ("CPU per run", "ms", .lower)
        case .diskKiBPerRun: ("Disk per run", "KiB", .lower)
        case .tasksPerSecond: ("Throughput", "tasks/s", .higher)
        case .cpuUsPerTask: ("CPU per task", "µs", .lower)
        case .idleTaskMs: ("One task on an idle node", "ms", .lower)
        case .dataMiB: ("Data directory", "MiB", nil)
        case .brokerCPUUsPerPage: ("Broker CPU per page", "µs", .lower)
        case .brokerBytesPerPage: ("Broker traffic per page", "bytes", .lower)
        case .urlsPerPage: ("New URLs per page", "", nil)
        case .brokerDiskBytesPerURL: ("Broker disk per URL", "bytes", .lower)
        case .nodeDiskBytesPerURL: ("Node disk per URL", "bytes", .lower)
        case .queuedURLs: ("Queued URLs", "", nil)
        case .storedURLs: ("Stored URLs", "", nil)
        case .cpuUsPerNewURL: ("CPU per URL while growing", "µs", .lower)
        case .diskBytesPerURL: ("Disk per URL", "bytes", .lower)
        case .resumeCPUSeconds: ("CPU of a resume", "s", nil)
        case .handoverSeconds: ("Pause in a handover", "s", .lower)
        case .failoverSeconds: ("Pause after a kill", "s", .lower)
        case .peakMiB: ("Peak memory", "MiB", .lower)
        case .storeThreadShare: ("Store thread's share of CPU", "", nil)
        case .firstFetchSeconds: ("Time to the first fetch", "s", .lower)
        case .longestWaitSeconds: ("Longest wait of a seed host", "s", nil)
        case .unvisitedSeeds: ("Unvisited seeds", "", nil)
        case .lastMinuteRatio: ("Last minute's rate ÷ second minute's", "", .higher)
        case .earlyRequests: ("Early requests", "", nil)
        case .gzipShare: ("Share of gzip responses", "", nil)
        case .http2Share: ("Share of HTTP/2 responses", "", nil)
        case .originBusy: ("Origin's CPU use", "0–1", nil)
        }
    }
}
