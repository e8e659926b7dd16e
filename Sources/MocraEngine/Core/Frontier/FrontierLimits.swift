/// The limits and politeness settings of a lane's frontier.
package struct FrontierLimits: Sendable, Equatable {
    package static var defaults: FrontierLimits { FrontierLimits() }

    package var maxDepth: Int?
    var maxPagesPerHost: Int?
    var maxBytesPerHost: Int?
    var maxTimeMsPerHost: Int?
    /// Whether, among URLs of one priority, those with the smallest depth go first.
    var ordersByDepth = true
    package var delayMs = 1_000
    var perHostConcurrency = 1
    var crawlDelayMaxMs = 60_000
    /// Whether a failing or slow host gets a longer delay, up to `crawlDelayMaxMs`.
    var adaptsDelay = true
    var obeysRobots = true
    package var robotsTtlMs = 86_400_000
    /// The maximum number of concurrent robots.txt fetches.
    var robotsFetchesMax = 64
    /// Additional robots.txt fetches that are allowed while no page is ready.
    var robotsBorrowedMax: Int = 0
    /// Whether a host's queued URLs fail with its robots.txt, or after three response timeouts in a row.
    var failsHostsEarly: Bool = false
    /// Whether an abandoned host is probed again for URLs that arrive later.
    var reopensHosts: Bool = false
    /// The total timeout of a fetch of robots.txt. Units: milliseconds.
    package var robotsTimeoutMs = RobotsQueueMachine.timeoutMs
    package var guardsTraps = true
    /// The loop's connections, which size the working set; nil schedules all hosts round robin.
    var poolSize: Int?
    var loopShare = LoopShare.whole
    /// Whether the operator has configured a backoff, which pauses the whole host.
    var hasOwnBackoff: Bool = false

    /// How long a first failure to fetch robots.txt is cached, unless `robotsTtlMs` is shorter.
    static let robotsFailureTtlMs = 600_000
}
