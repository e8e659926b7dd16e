import MocraFastPath

/// A host's limits on pages, bytes and time, and how much of them it has used.
struct HostBudget: Sendable {
    private let pagesMax: Int
    private let bytesMax: Int
    private let timeMsMax: Int
    /// Nil if the run counts no pages by domain.
    let domain: DomainBudget?
    /// Pages whose first fetch began.
    private var pages = 0
    /// Bytes received for pages: headers and encoded bodies.
    private(set) var bytes = 0
    /// When its first fetch in this process began.
    private var beganAt: LoopInstant?
    /// The previous value of `beganAt`, for `takeBack`.
    private var beganBefore: LoopInstant?
    /// The time that it used in earlier processes. Units: milliseconds.
    private var earlierMs = 0
    /// Whether its domain's budget lets it fetch robots.txt; nil until `allowsRobots` has checked.
    private var isAdmitted: Bool?

    init(_ limits: FrontierLimits, domain: DomainBudget? = nil) {
        pagesMax = limits.maxPagesPerHost ?? .max
        bytesMax = limits.maxBytesPerHost ?? .max
        timeMsMax = limits.maxTimeMsPerHost ?? .max
        self.domain = domain
    }

    /// Whether the budget is exhausted. Fetches in flight still finish, so their bytes can exceed it.
    func isUsed(at now: LoopInstant) -> Bool {
        pages >= pagesMax || bytes >= bytesMax || domain?.isUsed ?? false
            || (timeMsMax < .max && timeMs(at: now) >= timeMsMax)
    }

    /// Whether the host may fetch a robots.txt. The domain's budget limits this, or each of its endless
    /// subdomains would fetch one.
    mutating func allowsRobots(at now: LoopInstant) -> Bool {
        guard !isUsed(at: now) else { return false }
        if isAdmitted == nil { isAdmitted = pages > 0 || domain?.admitsHost() != false }
        return isAdmitted == true
    }

    /// Makes `allowsRobots` check a refused host again, since its domain's budget may have been raised.
    mutating func reconsider() { if isAdmitted == false { isAdmitted = nil } }

    /// Whether any limit is set.
    var isLimited: Bool {
        pagesMax < .max || bytesMax < .max || timeMsMax < .max || domain?.isLimited == true
    }

    /// The time since its first fetch, excluding downtime between processes. Units: milliseconds.
    func timeMs(at now: LoopInstant) -> Int {
        earlierMs + (beganAt.map { max(0, $0.milliseconds(to: now)) } ?? 0)
    }

    /// Restores the usage of a host that is loaded again. Its domain's budget already includes it.
    mutating func restore(_ known: StoredHost) {
        pages += known.pages
        earlierMs += known.timeMs
        received(bytes: known.bytes)
    }

    mutating func began(at now: LoopInstant) {
        pages += 1
        domain?.began(1)
        (beganBefore, beganAt) = (beganAt, beganAt ?? now)
    }

    /// Undoes the last `began`.
    mutating func takeBack() {
        pages -= 1
        domain?.began(-1)
        beganAt = beganBefore
    }

    mutating func received(bytes count: Int) {
        let (sum, overflows) = bytes.addingReportingOverflow(count)
        bytes = overflows ? .max : sum
    }
}
