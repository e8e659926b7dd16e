internal import MocraHTTPRules

/// A middleware that limits the rate and the concurrency of attempts to each origin.
///
/// ```swift
/// configuration.middleware = [OriginLimiter(perSecond: 10)]
/// ```
///
/// Attempts wait in arrival order, first for a permit and then for their turn. Each origin's concurrency
/// limit follows its latency, and falls after a 429, a 503 or a timeout. The `Retry-After` of those responses
/// pauses the origin for up to an hour. A stream with status 2xx holds its permit until its body ends or is
/// dropped, unless it has server-sent events or its request sets `releasesPermitAtHead`.
///
/// Unlike other middleware, it still runs after a redirect has left the call's origin. Put it after any
/// middleware that sends an attempt twice. Several clients can share one.
/// - Errors: `.timeoutTotal` with the code `ORIGIN_LIMITED`, if the call's deadline passes while it waits, or
///   at once if a pause would outlast the deadline.
/// - Isolation: any task, any number of them at once.
public final class OriginLimiter: FetchMiddleware {
    /// The time that an attempt spent in the line.
    struct Wait: Sendable {
        let arrival: LoopInstant
        let start: LoopInstant

        /// A call that spent most of its time in the line misses its deadline through no fault of the origin.
        func outcome(of error: any Error, at end: LoopInstant) -> ConcurrencyLimitMachine.Outcome {
            switch (error as? FetchError)?.kind {
            case .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .slow: .overload
            case .timeoutTotal:
                arrival.milliseconds(to: start) > start.milliseconds(to: end) ? .unknown : .overload
            default: .unknown
            }
        }
    }

    private let gates: Gates

    /// Creates a limiter.
    /// - Parameters:
    ///   - perSecond: The attempts per second to each origin, above 0. Nil limits only the concurrency.
    ///   - burst: The number of attempts that may start at once after an idle time.
    ///   - concurrency: The bounds of each origin's concurrency limit.
    ///   - originsMax: The number of origins to remember. Idle ones are forgotten first, then those whose
    ///     pauses end soonest. An origin with calls in progress is never forgotten.
    public init(
        perSecond: Double? = nil, burst: Int = 1,
        concurrency: ConcurrencyLimitMachine.Configuration = .init(), originsMax: Int = 10_000
    ) {
        gates = Gates(
            rate: perSecond.map { .init(perSecond: $0, burst: burst) }, concurrency: concurrency,
            keysMax: max(originsMax, 1))
    }

    /// The number of origins that it remembers.
    public var originCount: Int { gates.keyCount }
    /// The number of attempts that are waiting. Complexity: O(origins).
    public var waitingCount: Int { gates.waitingCount }

    /// The current concurrency limit of a URL's origin.
    public func limit(for url: WebURL) -> Int { gates.limit(for: url.origin) }

    /// Waits until the attempt may start, sends it, and learns from the result.
    public func intercept(_ attempt: FetchClient.Attempt) async throws -> FetchClient.Reply {
        attempt.chain.releasePermits()
        let clock = attempt.chain.client.clock
        let origin = attempt.url.origin
        let arrival = clock.now
        var start = arrival
        let pass: Gates.Pass
        if let free = gates.tryEnter(origin, at: arrival) {
            pass = free
        } else {
            pass = try await wait(for: origin, since: arrival, attempt.chain)
            start = clock.now
        }
        let waited: Wait = Wait(arrival: arrival, start: start)
        do {
            var reply = try await attempt.chain.pass(attempt)
            let end = clock.now
            // A stream's latency ends with its head, because the rest depends on its reader.
            let answer: ConcurrencyLimitMachine.Outcome = .answer(
                latencyNs: end.nanoseconds - start.nanoseconds)
            if reply.status == 429 || reply.status == 503 {
                let pauseMs = reply.header("retry-after").flatMap { RetryAfter.waitMs($0, now: .now()) }
                gates.leave(pass, .overload, pauseMs: pauseMs, at: end)
            } else if case .streamed(var opened) = reply.rest, attempt.chain.isDownload(opened) {
                let permit = OriginPermit(pass, of: gates, outcome: answer, wait: waited, clock: clock)
                attempt.chain.note(permit)
                opened.source = PermittedBody(base: opened.source, permit: permit)
                reply.rest = .streamed(opened)
            } else {
                gates.leave(pass, answer, at: end)
            }
            return reply
        } catch {
            let end = clock.now
            gates.leave(pass, waited.outcome(of: error, at: end), at: end)
            throw error
        }
    }

    private func wait(for origin: String, since arrival: LoopInstant, _ chain: MiddlewareChain)
        async throws(FetchError) -> Gates.Pass
    {
        let visit = Gates.Visit(
            at: arrival, deadline: chain.deadline, pauseEndMax: chain.waitEnd(from: arrival),
            clock: chain.client.clock, owner: chain.client.defaults)
        do {
            return try await gates.enter(origin, visit)
        } catch {
            let reason: String
            switch error {
            case .cancelled: throw chain.failing(with: .cancelled)
            case .deadline: reason = "the deadline passed while the request waited for its origin's limits"
            case .paused(let until):
                let seconds = (chain.client.clock.now.milliseconds(to: until) + 999) / 1_000
                reason = "the origin's Retry-After lasts another \(seconds) s, which is beyond the deadline"
            }
            throw chain.failing(with: .final(.timeoutTotal, "ORIGIN_LIMITED", reason))
        }
    }
}
