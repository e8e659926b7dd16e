// What a run may take from one host: pages, bytes, time, and its share of the domain's pages.
// Must not know what is done once it is used up.

import MocraFastPath

/// The budget of a host and what was taken of it.
struct HostBudget: Sendable {
    private let pagesMax: Int
    private let bytesMax: Int
    private let timeMsMax: Int
    /// Nil where domains have no budget.
    private let domain: DomainBudget?
    /// Pages whose first fetch began.
    private var pages = 0
    /// Received with pages, heads and encoded bodies.
    private(set) var bytes = 0
    /// Its first fetch in this process.
    private var beganAt: LoopInstant?
    /// What that was before the page that began last.
    private var beganBefore: LoopInstant?
    /// The time that earlier processes took. Units: milliseconds.
    private var earlierMs = 0

    init(_ limits: FrontierLimits, domain: DomainBudget? = nil) {
        pagesMax = limits.maxPagesPerHost ?? .max
        bytesMax = limits.maxBytesPerHost ?? .max
        timeMsMax = limits.maxTimeMsPerHost ?? .max
        self.domain = domain
    }

    /// Whether no other page may begin. What runs when that happens still counts, so the bytes of as many
    /// pages as the host has fetches at a time come on top.
    func isUsed(at now: LoopInstant) -> Bool {
        pages >= pagesMax || bytes >= bytesMax || domain?.isUsed ?? false
            || (timeMsMax < .max && timeMs(at: now) >= timeMsMax)
    }

    /// Whether anything is counted against a limit.
    var isLimited: Bool { pagesMax < .max || bytesMax < .max || timeMsMax < .max || domain != nil }

    /// Since its first fetch, without the time between two processes. Units: milliseconds.
    func timeMs(at now: LoopInstant) -> Int {
        earlierMs + (beganAt.map { max(0, $0.milliseconds(to: now)) } ?? 0)
    }

    /// Restores what the host took before it was last in memory. Its domain's budget still counts that.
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

    /// The page that began last did not after all.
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
