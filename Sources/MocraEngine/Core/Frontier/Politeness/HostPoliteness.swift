package import MocraFastPath

/// Decides when a host's next fetch may start, from its delay, concurrency, Crawl-delay, Retry-After and
/// health.
///
/// The delay is measured between the times at which requests are sent. A request is sent once its connection
/// is ready and its thread gets to it, which may be long after its fetch began. A host with a delay therefore
/// starts no other fetch until the driver reports that the request was sent, or that the fetch ended.
package struct HostPoliteness: Sendable, Equatable {
    /// The configured delay. Units: milliseconds.
    let delayMs: Int
    /// The maximum number of concurrent fetches.
    let concurrency: Int
    /// The delay that robots.txt asks for, already capped. Units: milliseconds.
    private(set) var crawlDelayMs = 0
    /// The effective delay: the longer of the two, or more for a slow or limiting host. Units: milliseconds.
    package private(set) var distanceMs: Int
    /// Nil if the delay does not adapt.
    private var adaptive: AdaptiveDelayMachine?
    private var rateSearch: RateSearchMachine = RateSearchMachine()
    private(set) var backoff: BackoffMachine = BackoffMachine()
    private var breaker = HostBreakerMachine()
    /// Fetches in flight.
    private(set) var active = 0
    /// Fetches in flight whose request is not known to have been sent.
    private var unsent = 0
    private var lastStart: LoopInstant?
    /// The previous value of `lastStart`, for `returnTurn`.
    private var startBefore: LoopInstant?
    private var blockedUntil = LoopInstant(nanoseconds: 0)
    private(set) var blockReason: Bottleneck = .backoff
    /// Whether its last fetch outlasted the delay, so that a shorter delay would not have helped.
    private var outlastsDelay: Bool = false
    /// An operator's replacement for the configured delay, or -1. Units: milliseconds.
    private var orderedMs: Int32 = -1
    /// Subrequests that wait or are in flight. They go before new pages.
    var subrequests: Int32 = 0
    /// The end of an operator's block. Unlike `blockedUntil`, it can be lifted.
    private var heldUntil = LoopInstant(nanoseconds: 0)

    /// - Parameter adaptiveMsMax: The longest pause or adapted delay. Nil turns adaptation off.
    init(delayMs: Int, concurrency: Int, adaptiveMsMax: Int? = nil) {
        precondition(delayMs >= 0 && concurrency > 0)
        self.delayMs = delayMs
        self.concurrency = concurrency
        distanceMs = delayMs
        adaptive = adaptiveMsMax.map { AdaptiveDelayMachine(delayMsMax: $0) }
    }

    /// Whether no fetch may start until another ends or sends its request.
    var isFull: Bool {
        let isProbed = breaker.isTrying || backoff.pauseMs > 0
        return active + Int(subrequests) >= (isProbed ? 1 : concurrency) || (isPaced && unsent > 0)
    }

    /// Whether the host has a delay.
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

    /// Whether Retry-After, the circuit breaker or an operator blocks the host.
    package func isBlocked(at now: LoopInstant) -> Bool { now < max(blockedUntil, heldUntil) }

    /// When `isBlocked` ends.
    var blockEnd: LoopInstant { max(blockedUntil, heldUntil) }

    /// As `blockEnd`, without an operator's block.
    var pauseEnd: LoopInstant { blockedUntil }

    /// When the delay since the last request has passed.
    package func delayEnd(after now: LoopInstant) -> LoopInstant {
        max(now, lastStart?.advanced(byMs: distanceMs) ?? now)
    }

    /// Records a request from outside the frontier, which was or will be sent at `instant`.
    package mutating func noteRequest(at instant: LoopInstant) {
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

    /// Records that a fetch sent its request, for the first time or again on another connection.
    mutating func left(at now: LoopInstant, isFirst: Bool) {
        if isFirst { unsent -= 1 }
        precondition(unsent >= 0, "more requests left than fetches started")
        if let last = lastStart { lastStart = max(last, now) }
    }

    /// Ends a fetch. Its request was sent by `sentAt`, or at its start if that is nil. `hadLeft` says whether
    /// `left` was called for it.
    mutating func ended(sentAt: LoopInstant?, hadLeft: Bool) {
        precondition(active > 0, "more fetches ended than started")
        active -= 1
        if !hadLeft { unsent -= 1 }
        if let sentAt, let last = lastStart { lastStart = max(last, sentAt) }
    }

    /// Ends the latest fetch, which did not contact the host.
    ///
    /// With a delay, no other fetch can have started since, so its turn can be returned.
    mutating func spared() {
        ended(sentAt: nil, hadLeft: false)
        returnTurn()
    }

    /// The fetch that began last has sent nothing, so no delay counts from it.
    package mutating func returnTurn() { if isPaced { lastStart = startBefore } }

    /// Blocks the host until `instant`. It never shortens a block.
    mutating func block(until instant: LoopInstant, for reason: Bottleneck = .backoff) {
        guard instant > blockedUntil else { return }
        // The retry policy repeats a Retry-After a moment later.
        if blockReason != .retryAfter || instant > blockedUntil.advanced(byMs: 500) { blockReason = reason }
        blockedUntil = instant
    }

    /// Adds the parts of `nextStart`, each with its reason.
    func explain(_ wait: inout HostWait) {
        if let lastStart, active == 0 || !outlastsDelay {
            let setting: Bottleneck =
                askedMs == crawlDelayMs ? .crawlDelay : orderedMs < 0 ? .politeness : .operatorOrder
            let reason: Bottleneck =
                distanceMs > askedMs ? .rateLimit : wait.then.isFailure ? wait.then : setting
            if isPaced { wait.add(lastStart.advanced(byMs: distanceMs), reason) }
        }
        wait.add(blockedUntil, blockReason)
        wait.add(heldUntil, .operatorOrder)
    }

    /// Whether an operator's block is in effect at `now`.
    func isHeld(at now: LoopInstant) -> Bool { now < heldUntil }

    /// Applies an operator's delay and block. Nil removes either.
    mutating func order(delayMs: Int?, blockedUntil: LoopInstant?) {
        orderedMs = delayMs.map { Int32(clamping: max(0, $0)) } ?? -1
        heldUntil = blockedUntil ?? LoopInstant(nanoseconds: 0)
        adapt()
    }

    /// Applies a Crawl-delay. The longest among the host's robots.txt files wins.
    mutating func crawlDelay(ms: Int) {
        crawlDelayMs = max(crawlDelayMs, ms)
        adapt()
    }

    /// As `BackoffMachine.restore`.
    mutating func restore(pauseMs: Int) { if adaptive != nil { backoff.restore(pauseMs: pauseMs) } }

    /// Takes the outcome of a fetch that began at `startedAt`. Returns the backoff's pause, if one begins.
    ///
    /// - Parameters:
    ///   - isFirst: Whether it was the URL's first attempt.
    ///   - pauseMsMax: A bound on any pause that begins now.
    ///   - mayAbandon: Whether the circuit breaker may give the host up.
    @discardableResult
    mutating func heard(
        _ report: HostReport, startedAt: LoopInstant, isFirst: Bool = true, pauseMsMax: Int = .max,
        mayAbandon: Bool = true
    ) -> Int? {
        let now = report.at
        var pauseMs: Int?
        outlastsDelay = delayEnd(after: now) == now
        switch report.sign {
        case .answered(let latencyMs):
            breaker.answered(startedAt: startedAt)
            adaptive?.answered(afterMs: latencyMs)
            backoff.served(startedAt: startedAt)
            rateSearch.served(startedAt: startedAt, at: now, askedMs: askedMs)
        case .overloaded(let failure):
            breaker.refused(failure, startedAt: startedAt, at: now, mayAbandon: mayAbandon)
            pauseMs = refused(failure, startedAt: startedAt, isFirst: isFirst, at: now)
        case .timedOut(let failure), .unreachable(let failure):
            // Once the breaker is open, its own backoff applies.
            if case .timedOut = report.sign, !breaker.isTrying {
                pauseMs = refused(failure, startedAt: startedAt, isFirst: isFirst, at: now)
            }
            if let rest = breaker.failed(
                failure, startedAt: startedAt, isFirst: isFirst, at: now, mayAbandon: mayAbandon)
            {
                block(until: now.advanced(byMs: min(now.milliseconds(to: rest), pauseMsMax)))
            }
        case .reset, .unclear: return nil
        }
        adapt()
        guard let pauseMs else { return nil }
        block(until: now.advanced(byMs: min(pauseMs, pauseMsMax)))
        return min(pauseMs, pauseMsMax)
    }

    private mutating func refused(
        _ failure: FetchFailure, startedAt: LoopInstant, isFirst: Bool, at now: LoopInstant
    ) -> Int? {
        let pauseMs = backoff.refused(
            startedAt: startedAt, at: now, askedMs: askedMs, pauseMsMax: adaptive?.delayMsMax ?? 0)
        // Neither a URL that is refused again and again nor a site that is down says anything about the rate.
        if isFirst, backoff.mostlyServes || failure.kind == .http429 {
            rateSearch.refused(startedAt: startedAt, at: now, askedMs: askedMs)
        } else if backoff.isDown, failure.kind != .http429 {
            rateSearch = RateSearchMachine()
        }
        return pauseMs
    }

    /// A group has taken the blame for the host's refusals, and searches for the rate in its place.
    mutating func endRateSearch() {
        rateSearch = RateSearchMachine()
        adapt()
    }

    /// Fails everything that waits for the host.
    mutating func abandon(_ failure: FetchFailure, at now: LoopInstant) { breaker.abandon(failure, at: now) }

    /// As `HostBreakerMachine.reopen`.
    mutating func reopen(at now: LoopInstant) -> Bool { breaker.reopen(at: now) }

    /// Whether the host was abandoned. Only `loss(at:)` notices that this has expired.
    var isLost: Bool { breaker.isLost }

    /// When the abandonment expires.
    var lostUntil: LoopInstant { breaker.lostUntil }

    /// Backoffs since the last response. If there are any, the next fetch is a probe.
    var restCount: Int { breaker.restCount }

    /// The failure for the queued URLs of an abandoned host. Nil if it is not abandoned at `now`.
    mutating func loss(at now: LoopInstant) -> FetchFailure? { breaker.isLost ? breaker.loss(at: now) : nil }

    /// The base delay: the configured or overridden one, or a longer Crawl-delay. Units: milliseconds.
    var askedMs: Int { max(orderedMs < 0 ? delayMs : Int(orderedMs), crawlDelayMs) }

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
        distanceMs = max(
            adaptive.delayMs(asked: askedMs), min(Int(rateSearch.intervalMs), adaptive.delayMsMax))
    }
}
