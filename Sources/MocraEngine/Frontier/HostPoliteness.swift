// When a host may be asked again: delay, concurrency, Crawl-delay, Retry-After and how it bears all that, as
// a pure value. Must not know what is asked, nor a clock.

import MocraFastPath

/// What one host is owed.
///
/// The delay lies between the moments at which two requests leave. A request leaves when its connection
/// stands and its thread gets to it, which may be long after its fetch began; so where there is a delay, no
/// other fetch begins before the driver has told that it left, or that the fetch is over.
struct HostPoliteness: Sendable, Equatable {
    /// The configured delay. Units: milliseconds.
    let delayMs: Int
    /// Fetches at a time.
    let concurrency: Int
    /// The delay that robots.txt asks for, already capped. Units: milliseconds.
    private(set) var crawlDelayMs = 0
    /// The distance that counts: the longer of the two, or more for a host in trouble. Units: milliseconds.
    private(set) var distanceMs: Int
    /// Nil where the distance does not adapt.
    private var adaptive: AdaptiveDelayMachine?
    private(set) var rateLimit: RateLimitMachine = RateLimitMachine()
    private var breaker = HostBreakerMachine()
    /// Fetches that run.
    private(set) var active = 0
    /// Of them, those whose request is not known to have left.
    private var unsent = 0
    private var lastStart: LoopInstant?
    /// What it was before the fetch that began last.
    private var startBefore: LoopInstant?
    private var blockedUntil = LoopInstant(nanoseconds: 0)
    /// An operator's delay in the place of the configured one; -1: there is none. Units: milliseconds.
    private var orderedMs: Int32 = -1
    /// Subrequests that wait or are in flight. They go before new pages.
    var subrequests: Int32 = 0
    /// An operator's block, which is also taken back.
    private var heldUntil = LoopInstant(nanoseconds: 0)

    /// - Parameter adaptiveMsMax: The longest distance that a host in trouble gets; nil to leave it as it is.
    init(delayMs: Int, concurrency: Int, adaptiveMsMax: Int? = nil) {
        precondition(delayMs >= 0 && concurrency > 0)
        self.delayMs = delayMs
        self.concurrency = concurrency
        distanceMs = delayMs
        adaptive = adaptiveMsMax.map { AdaptiveDelayMachine(delayMsMax: $0) }
    }

    /// Whether only an event can make room for another fetch.
    var isFull: Bool {
        active + Int(subrequests) >= (breaker.isTrying ? 1 : concurrency) || (isPaced && unsent > 0)
    }

    /// Whether requests have to keep a distance.
    var isPaced: Bool { distanceMs > 0 }

    /// The earliest moment at which a fetch may start, if the host is not full.
    var nextStart: LoopInstant { max(owedUntil, heldUntil) }

    /// As `nextStart`, without an operator's block, which is stored with the operator's order.
    var owedUntil: LoopInstant {
        guard let lastStart else { return blockedUntil }
        return max(lastStart.advanced(byMs: distanceMs), blockedUntil)
    }

    /// Whether its last request ended in a backoff, or it was abandoned.
    var isTroubled: Bool { breaker.isTrying || breaker.isLost || lastStart.map { blockedUntil > $0 } == true }

    /// Whether more than its delay holds it up: Retry-After, its breaker, or an operator.
    func isBlocked(at now: LoopInstant) -> Bool { now < max(blockedUntil, heldUntil) }

    /// When `isBlocked` ends.
    var blockEnd: LoopInstant { max(blockedUntil, heldUntil) }

    /// When the delay since the last request has passed.
    func delayEnd(after now: LoopInstant) -> LoopInstant {
        max(now, lastStart?.advanced(byMs: distanceMs) ?? now)
    }

    /// A request that is not the frontier's has left, or will at `instant`.
    mutating func noteRequest(at instant: LoopInstant) {
        lastStart = max(lastStart ?? instant, instant)
        startBefore = lastStart
    }

    func allowsStart(at now: LoopInstant) -> Bool { !isFull && now >= nextStart }

    mutating func started(at now: LoopInstant) {
        precondition(allowsStart(at: now), "a fetch before its time")
        active += 1
        unsent += 1
        (startBefore, lastStart) = (lastStart, now)
    }

    /// The request of a fetch left, for the first time or again over another connection.
    mutating func left(at now: LoopInstant, isFirst: Bool) {
        if isFirst { unsent -= 1 }
        precondition(unsent >= 0, "more requests left than fetches started")
        if let last = lastStart { lastStart = max(last, now) }
    }

    /// A fetch is over; its request left at `sentAt` or before, or at its start if that is nil. `hadLeft`:
    /// that was told already.
    mutating func ended(sentAt: LoopInstant?, hadLeft: Bool) {
        precondition(active > 0, "more fetches ended than started")
        active -= 1
        if !hadLeft { unsent -= 1 }
        if let sentAt, let last = lastStart { lastStart = max(last, sentAt) }
    }

    /// The fetch that began last is over, and was none: nobody was asked.
    ///
    /// Where there is a delay, no other began beside it.
    mutating func spared() {
        ended(sentAt: nil, hadLeft: false)
        returnTurn()
    }

    /// The fetch that began last has sent nothing, so no delay counts from it.
    mutating func returnTurn() { if isPaced { lastStart = startBefore } }

    /// Nothing starts before `instant`. An earlier moment than the one already set changes nothing.
    mutating func block(until instant: LoopInstant) {
        blockedUntil = max(blockedUntil, instant)
    }

    /// Whether an operator lets nothing begin at `now`.
    func isHeld(at now: LoopInstant) -> Bool { now < heldUntil }

    /// What an operator wants; nil: as configured.
    mutating func order(delayMs: Int?, blockedUntil: LoopInstant?) {
        orderedMs = delayMs.map { Int32(clamping: max(0, $0)) } ?? -1
        heldUntil = blockedUntil ?? LoopInstant(nanoseconds: 0)
        adapt()
    }

    /// The longest Crawl-delay that any of the host's robots.txt files asked for counts.
    mutating func crawlDelay(ms: Int) {
        crawlDelayMs = max(crawlDelayMs, ms)
        adapt()
    }

    /// What the host gets beside for having failed. Units: milliseconds.
    var penaltyMs: Int { adaptive?.penaltyMs ?? 0 }

    /// The host had trouble in an earlier process.
    mutating func restore(penaltyMs: Int) {
        adaptive?.restore(penaltyMs: penaltyMs)
        adapt()
    }

    /// A fetch that began at `startedAt` told something about the host. `isFirst`: its URL was not tried
    /// before.
    mutating func heard(_ report: HostReport, startedAt: LoopInstant, isFirst: Bool = true) {
        let askedMs = askedMs
        switch report.sign {
        case .answered(let latencyMs):
            breaker.answered(startedAt: startedAt)
            adaptive?.answered(afterMs: latencyMs, asked: askedMs)
            rateLimit.answered(startedAt: startedAt, at: report.at)
        case .overloaded(let failure):
            breaker.refused(failure, startedAt: startedAt, at: report.at)
            // A URL that is refused again and again says nothing about the rate.
            if failure.kind == .http429, isFirst {
                rateLimit.refused(startedAt: startedAt, at: report.at, askedMs: askedMs)
            }
            adaptive?.strained(startedAt: startedAt, at: report.at, asked: askedMs)
        case .timedOut(let failure):
            // One that does not answer at all is not asked too often; it rests.
            if !breaker.isTrying {
                adaptive?.strained(startedAt: startedAt, at: report.at, asked: askedMs)
            }
            failed(failure, startedAt: startedAt, isFirst: isFirst, at: report.at)
        case .unreachable(let failure):
            failed(failure, startedAt: startedAt, isFirst: isFirst, at: report.at)
        case .unclear: return
        }
        adapt()
    }

    private mutating func failed(
        _ failure: FetchFailure, startedAt: LoopInstant, isFirst: Bool, at now: LoopInstant
    ) {
        let rest = breaker.failed(failure, startedAt: startedAt, isFirst: isFirst, at: now)
        if let rest { block(until: rest) }
    }

    /// Fails everything that waits for the host.
    mutating func abandon(_ failure: FetchFailure, at now: LoopInstant) { breaker.abandon(failure, at: now) }

    /// Whether the host may have been given up; `loss(at:)` knows.
    var isLost: Bool { breaker.isLost }

    /// Until when a host that was given up stays so.
    var lostUntil: LoopInstant { breaker.lostUntil }

    /// Rests of the host since its last answer; if any, the next fetch is to find out if it answers again.
    var restCount: Int { breaker.restCount }

    /// With what everything that waits for the host ends at `now`; nil unless the host was given up.
    mutating func loss(at now: LoopInstant) -> FetchFailure? { breaker.isLost ? breaker.loss(at: now) : nil }

    /// What configuration or operator, and robots.txt, ask for. Units: milliseconds.
    private var askedMs: Int { max(orderedMs < 0 ? delayMs : Int(orderedMs), crawlDelayMs) }

    /// What `distanceMs` would be with another configured delay. Nil stands for the run's own.
    func distanceMs(withDelay otherMs: Int?) -> Int {
        guard let otherMs, orderedMs < 0 else { return distanceMs }
        return adaptive?.delayMs(asked: max(otherMs, crawlDelayMs)) ?? max(otherMs, crawlDelayMs)
    }

    private mutating func adapt() {
        guard let adaptive else {
            distanceMs = askedMs
            return
        }
        distanceMs = max(adaptive.delayMs(asked: askedMs), min(rateLimit.delayMs, adaptive.delayMsMax))
    }
}
