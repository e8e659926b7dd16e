// Several proxies for one crawl. Which is next is ProxyPoolMachine's matter.

public import MocraFastPath
import Synchronization

/// Spreads a run's fetches over several proxies, and pauses those that fail.
///
/// ```swift
/// try engine.use(ProxyPool([FetchProxy("socks5://one.example"), FetchProxy("http://two.example:8080")]))
/// ```
/// A page whose proxy failed is tried again through another one. Isolation: any thread.
public final class ProxyPool: Sendable {
    /// Its settings.
    public struct Options: Sendable, Equatable {
        /// A proxy is paused after this many consecutive failures.
        public var failuresMax = 3
        /// How long a failed proxy is paused.
        public var rest: Duration = .seconds(300)
        /// Maximum requests per second through each proxy; nil for no limit.
        public var rateLimit: Double?
        /// Whether a host always uses the same proxy while that is healthy, for sites that tie a session to
        /// an address.
        public var keepsHosts = false
        /// Statuses with which sites block an address rather than a page.
        public var refusals: Set<Int> = [403, 407, 429]
        /// `refill` is called when the fraction of healthy proxies falls below this.
        public var refillBelow = 0.3

        public init() {}
    }

    /// Returns the current proxies, by tier.
    public typealias Refill = @Sendable () async throws -> [[FetchProxy]]

    /// A fetch's proxy, to be given back.
    package struct Turn: Sendable {
        fileprivate let number: Int
        fileprivate let host: Substring
        package let proxy: FetchProxy
    }

    private struct State {
        var machine: ProxyPoolMachine
        var isRefilling = false
        var refilledAt: LoopInstant?
    }

    private static let lastID = Atomic<Int>(0)

    /// Unlike the pool's address in memory, this is never reused.
    package let id = ProxyPool.lastID.add(1, ordering: .relaxed).newValue
    private let options: Options
    private let refill: Refill?
    private let state: Mutex<State>
    /// A service is not asked more often. Units: milliseconds.
    private static let refillMsMin = 10_000
    /// Longer nobody waits for its answer. Units: milliseconds.
    private static let refillMsMax = 30_000

    /// Creates a pool with one tier.
    public convenience init(_ proxies: [FetchProxy], options: Options = Options()) {
        self.init(tiers: [proxies], options: options)
    }

    /// - Parameters:
    ///   - tiers: The first ones are used as long as one of them is well, the next ones in their place.
    ///   - rates: Fetches a second through single proxies, in the place of `Options.rateLimit`.
    ///   - refill: Where more come from; also the first ones, where `tiers` has none.
    public init(
        tiers: [[FetchProxy]], options: Options = Options(), rates: [FetchProxy: Double] = [:],
        refill: Refill? = nil
    ) {
        precondition(
            options.failuresMax > 0 && options.rateLimit ?? 1 > 0, "a pool that would let nothing pass")
        self.options = options
        self.refill = refill
        var machine = ProxyPoolMachine(options, rates: rates)
        machine.list(tiers)
        state = Mutex(State(machine: machine))
    }

    /// A proxy for a fetch, once its rate allows; nil: none is well now, or none is known yet. Others are
    /// asked for meanwhile.
    package func take(for host: Substring) async -> Turn? {
        if let refill, wantsRefill() { Task { await self.refill(refill) } }
        let now = LoopInstant.now()
        guard let next = state.withLock({ $0.machine.take(for: host, at: now) }) else { return nil }
        // Cancelled, it does not sleep, and the fetch ends.
        if next.at > now { try? await Task.sleep(for: .nanoseconds(next.at.nanoseconds - now.nanoseconds)) }
        return Turn(number: next.number, host: host, proxy: next.proxy)
    }

    /// All its current proxies, including the paused ones.
    package var proxies: [FetchProxy] { state.withLock { $0.machine.proxies } }

    /// The proxies that were paused for their failures, and how often.
    package var pauses: [FetchProxy: Int] { state.withLock { $0.machine.pauses } }

    /// Whether a fetch would have to wait for a proxy.
    package var isExhausted: Bool { state.withLock { $0.machine.isExhausted(at: .now()) } }

    private func wantsRefill() -> Bool {
        let now = LoopInstant.now()
        return state.withLock { state in
            let isTooSoon = state.refilledAt.map { $0.milliseconds(to: now) < Self.refillMsMin } ?? false
            guard !state.isRefilling, !isTooSoon, state.machine.wellShare(at: now) < options.refillBelow
            else {
                return false
            }
            (state.isRefilling, state.refilledAt) = (true, now)
            return true
        }
    }

    private func refill(_ refill: @escaping Refill) async {
        // Those there are serve on where the service fails, or does not answer.
        let tiers = await TimeLimit.result(withinMs: Self.refillMsMax) { (try? await refill()) ?? [] }
        state.withLock { state in
            if let tiers, tiers.contains(where: { !$0.isEmpty }) { state.machine.list(tiers) }
            state.isRefilling = false
        }
    }

    /// `isKept`: the answer came from a cache, and no proxy was asked.
    package func answered(_ turn: Turn, status: Int, isKept: Bool) {
        if isKept { return ended(turn, .unclear) }
        if options.refusals.contains(status) { return ended(turn, .failed) }
        // For plain HTTP, a proxy reports its own errors with these.
        ended(turn, (502...504).contains(status) ? .doubtful : .answered)
    }

    package func failed(_ turn: Turn, _ error: FetchError) {
        switch error.kind {
        // A proxy also refuses if the site is down.
        case .proxy where error.code == "PROXY_REFUSED": ended(turn, .doubtful)
        case .proxy, .connect, .timeoutConnect: ended(turn, .failed)
        case .reset, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .slow, .protocol, .tls:
            ended(turn, .doubtful)
        default: ended(turn, .unclear)
        }
    }

    private func ended(_ turn: Turn, _ report: ProxyPoolMachine.Report) {
        state.withLock { $0.machine.ended(turn.number, for: turn.host, report, at: .now()) }
    }
}
