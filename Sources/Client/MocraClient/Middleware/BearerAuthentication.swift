internal import Synchronization

/// A middleware that sends a bearer token to one origin, and gets a new one when it expires or is rejected.
///
/// ```swift
/// let tokens = try BearerAuthentication(origin: "https://api.example.org") { .init(try await logIn()) }
/// configuration.middleware = [tokens]
/// ```
///
/// All calls that need a new token share one refresh, and each waits for it until its own deadline. After a
/// 401, an attempt is sent once more with a newer token. A request for another origin, or with an
/// `Authorization` header of its own, passes unchanged.
/// - Errors: `MIDDLEWARE`, with the refresh's error as `underlying`. The next call then refreshes again.
/// - Isolation: any task, any number of them at once. Several clients can share one.
public final class BearerAuthentication: FetchMiddleware {
    /// An access token.
    public struct Token: Sendable {
        fileprivate let value: String
        fileprivate let lifetime: Duration?

        /// Creates a token. It is replaced after nine tenths of its `lifetime`, or without one after a 401.
        public init(_ value: String, lifetime: Duration? = nil) {
            self.value = value
            self.lifetime = lifetime
        }
    }

    private struct Cached: Sendable {
        let value: String
        /// The number of its refresh. A server may issue the same value again.
        let number: Int
        let staleAt: LoopInstant?
    }

    private typealias Waiter = AsyncThrowingStream<Cached, any Error>.Continuation

    private struct State {
        var cached: Cached?
        var refreshCount: Int = 0
        var refresh: (task: Task<Void, Never>, abandonAt: LoopInstant)?
        var waiterCount: Int = 0
        var waiters: [Int: Waiter] = [:]
    }

    private let origin: String
    private let refreshTimeoutMs: Int
    private let refresh: @Sendable () async throws -> Token
    private let state: Mutex<State> = Mutex(State())

    /// Creates the middleware, which gets its first token with the first call.
    /// - Parameters:
    ///   - origin: A URL with the only scheme, host and port that get the token.
    ///   - refreshTimeout: A call that finds a refresh older than this cancels it, and starts another.
    ///   - refresh: Gets a new token. It must not use a client that has this middleware.
    /// - Errors: `.config` if the URL is invalid.
    public init(
        origin: some FetchURLConvertible, refreshTimeout: Duration = .seconds(30),
        refresh: @escaping @Sendable () async throws -> Token
    ) throws(FetchError) {
        guard refreshTimeout > .zero else { throw .invalid("refreshTimeout must be positive") }
        self.origin = try origin.fetchURL().origin
        refreshTimeoutMs = refreshTimeout.roundedUpMs
        self.refresh = refresh
    }

    /// Sends the attempt with the current token, and after a 401 with a newer one.
    public func intercept(_ attempt: FetchClient.Attempt) async throws -> FetchClient.Reply {
        guard attempt.url.hasOrigin(origin), !attempt.headers.has("authorization") else {
            return try await attempt.send()
        }
        func send(with token: Cached) async throws -> FetchClient.Reply {
            var attempt: FetchClient.Attempt = attempt
            attempt.headers.append(.bearer(token.value))
            return try await attempt.send()
        }
        let first: Cached = try await token(for: attempt.chain)
        let reply: FetchClient.Reply = try await send(with: first)
        guard reply.status == 401 else { return reply }
        state.withLock { if $0.cached?.number == first.number { $0.cached = nil } }
        guard attempt.chain.canSendAgain else { return reply }
        // Its connection is needed by other calls during the refresh, and by this one afterwards.
        if case .streamed(let rejected) = reply.rest { rejected.source.cancel() }
        return try await send(with: token(for: attempt.chain))
    }

    private func token(for chain: MiddlewareChain) async throws -> Cached {
        let clock: any GateClock = chain.client.clock
        let now: LoopInstant = clock.now
        if let cached = state.withLock({ Self.fresh($0, at: now) }) { return cached }

        let (results, waiter) = AsyncThrowingStream.makeStream(of: Cached.self)
        let number: Int = join(waiter, on: clock)
        let timer = Task { [deadline = chain.waitEnd(from: now)] in
            let isLate: Bool = (try? await clock.wait(until: deadline)) != nil
            let late: FetchError = .final(
                .timeoutTotal, "TOTAL_TIMEOUT", "the deadline passed while the request waited for a token")
            if !Task.isCancelled { waiter.finish(throwing: chain.failing(with: isLate ? late : .cancelled)) }
        }
        defer {
            timer.cancel()
            state.withLock { $0.waiters[number] = nil }
        }
        for try await cached in results { return cached }
        throw CancellationError()
    }

    private static func fresh(_ state: State, at now: LoopInstant) -> Cached? {
        state.cached.flatMap { cached in cached.staleAt.map { $0 <= now } == true ? nil : cached }
    }

    /// Has the waiter served by the refresh in progress, or by a new one. Returns its number.
    private func join(_ waiter: Waiter, on clock: any GateClock) -> Int {
        let now: LoopInstant = clock.now
        var abandoned: Task<Void, Never>?
        defer { abandoned?.cancel() }
        return state.withLock { state in
            state.waiterCount += 1
            if let cached = Self.fresh(state, at: now) {
                waiter.yield(cached)
                return state.waiterCount
            }
            state.waiters[state.waiterCount] = waiter
            if let refresh = state.refresh, now < refresh.abandonAt { return state.waiterCount }
            abandoned = state.refresh?.task
            state.refreshCount += 1
            // A task of its own, so that cancelling the call that started it does not fail the others.
            let task = Task { [number = state.refreshCount] in await run(refresh: number, since: now) }
            state.refresh = (task, now.advanced(byMs: refreshTimeoutMs))
            return state.waiterCount
        }
    }

    private func run(refresh number: Int, since start: LoopInstant) async {
        let result: Result<Cached, any Error>
        do {
            let token: Token = try await refresh()
            let staleAt: LoopInstant? = token.lifetime.map { start.advanced(byMs: $0.roundedUpMs * 9 / 10) }
            result = .success(Cached(value: token.value, number: number, staleAt: staleAt))
        } catch {
            result = .failure(error)
        }
        let waiters: [Int: Waiter] = state.withLock { state in
            guard state.refreshCount == number else { return [:] }
            state.refresh = nil
            state.cached = try? result.get()
            return exchange(&state.waiters, with: [:])
        }
        for waiter in waiters.values { waiter.yield(with: result) }
    }
}
