// The numbers that a frontier keeps to. Values only.

/// What a frontier holds itself to.
struct FrontierLimits: Sendable, Equatable {
    var maxDepth: Int?
    var maxPagesPerHost: Int?
    var maxBytesPerHost: Int?
    var maxTimeMsPerHost: Int?
    var maxURLLength = 2_048
    /// Whether, among URLs of one priority, those with the smallest depth go first.
    var ordersByDepth = true
    var delayMs = 1_000
    var perHostConcurrency = 1
    var crawlDelayMaxMs = 60_000
    /// Whether a host in trouble gets a longer delay, up to `crawlDelayMaxMs`.
    var adaptsDelay = true
    var obeysRobots = true
    var robotsTtlMs = 86_400_000
    /// Fetches of robots.txt files at a time.
    var robotsFetchesMax = 64
    /// More of them, while no page is ready.
    var robotsBorrowedMax: Int = 0
    /// Whether a host's queued URLs fail with its robots.txt, or after three response timeouts in a row.
    var failsHostsEarly: Bool = false
    /// The total timeout of a fetch of robots.txt. Units: milliseconds.
    var robotsTimeoutMs = RobotsErrandMachine.timeoutMs
    var guardsTraps = true
    var filter = URLFilter()
    /// The loop's connections, which size the working set; nil schedules all hosts round robin.
    var poolSize: Int?
    var loopShare = LoopShare.whole

    /// How long it is believed at first that a robots.txt cannot be had, if that is less than `robotsTtlMs`.
    static let robotsFailureTtlMs = 600_000
}
