// The driver of `ProxyPoolMachine`, which selects the proxies.

public import MocraFastPath
import Synchronization

/// Spreads a run's fetches over several proxies, and pauses those that fail.
///
/// ```swift
/// try engine.use(ProxyPool([FetchProxy("socks5://one.example"), FetchProxy("http://two.example:8080")]))
/// ```
/// A page whose proxy failed is tried again through another one. Isolation: any thread.
public final class ProxyPool: Sendable {
    /// The pool's settings.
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

    /// The proxy assigned to one fetch. Report the outcome with `answered` or `failed`.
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
    /// The minimum interval between refills.
    private static let refillMsMin = 10_000
    /// The timeout for a refill.
    private static let refillMsMax = 30_000

    /// Creates a pool with one tier.
    public convenience init(_ proxies: [FetchProxy], options: Options = Options()) {
        self.init(tiers: [proxies], options: options)
    }

    /// - Parameters:
    ///   - tiers: Proxies in order of preference. A tier is used only if no earlier one has a healthy proxy.
    ///   - rates: Requests per second for individual proxies, overriding `Options.rateLimit`.
    ///   - refill: Supplies a new list of proxies, including the first one if `tiers` is empty.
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

    /// Picks a proxy and waits for its rate limit. Returns nil if none is available. Starts a background
    /// refill if one is due.
    package func take(for host: Substring) async -> Turn? {
        if let refill, wantsRefill() { Task { await self.refill(refill) } }
        let now = LoopInstant.now()
        guard let next = state.withLock({ $0.machine.take(for: host, at: now) }) else { return nil }
        // Cancellation cuts the sleep short, and then ends the fetch.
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
        // If the provider fails or times out, the current proxies stay in use.
        let tiers = await TimeLimit.result(withinMs: Self.refillMsMax) { (try? await refill()) ?? [] }
        state.withLock { state in
            if let tiers, tiers.contains(where: { !$0.isEmpty }) { state.machine.list(tiers) }
            state.isRefilling = false
        }
    }

    /// Reports a response. `isKept` means that it came from a cache, without using the proxy.
    package func answered(_ turn: Turn, status: Int, isKept: Bool) {
        if isKept { return ended(turn, .unclear) }
        if options.refusals.contains(status) { return ended(turn, .failed) }
        // For plain HTTP, a proxy reports its own errors with these.
        ended(turn, (502...504).contains(status) ? .doubtful : .answered)
    }

    package func failed(_ turn: Turn, _ error: FetchError) {
        switch error.kind {
        // A healthy proxy also refuses a connection if the site is down, so it may not be at fault.
        case .proxy where error.cause == .proxyRefused: ended(turn, .doubtful)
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
