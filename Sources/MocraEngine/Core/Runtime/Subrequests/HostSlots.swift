import MocraFastPath

/// Shares each host's concurrency between a lane's pages and its subrequests.
///
/// Isolation: the lane that owns it.
final class HostSlots {
    private struct Waiter {
        let id: Int
        let url: WebURL
        let turn: AsyncStream<Void>.Continuation
    }

    /// The host slot of a leased page that is not ready to be sent.
    struct Loan {
        fileprivate let url: WebURL
        fileprivate let navigations: Int
    }

    /// A longer backoff fails the subrequest instead of holding up its page.
    private static let backoffMsMax = 10_000

    private let context: RunContext
    private let queue: LaneQueue
    private let control: LaneControl
    /// Oldest first.
    private var waiters: [Waiter] = []
    private var lastWaiter = 0
    /// By host: the subrequests in flight, less the pages that lend their slot to a downloader's requests.
    private var used: [Substring: Int] = [:]
    /// Changes when a navigation takes a slot, and when it ends.
    private var navigations: Int = 0

    init(_ parts: LaneParts) {
        context = parts.context
        queue = parts.queue
        control = parts.control
    }

    /// Changes the number of a host's slots that subrequests use.
    func use(_ count: Int, of host: Substring) {
        let total = used[host, default: 0] + count
        used[host] = total == 0 ? nil : total
    }

    /// Lets subrequests use a page's slot, until `end` or `reclaim`.
    func lend(at url: WebURL) -> Loan {
        use(-1, of: url.host)
        admitWaiters()
        return Loan(url: url, navigations: navigations)
    }

    /// Call it when a navigation takes a slot, and when it ends.
    func noteNavigation() { navigations += 1 }

    func mayHaveUsed(_ loan: Loan) -> Bool { loan.navigations != navigations }

    /// Ends the loan of a page that will not be sent.
    func end(_ loan: Loan) { use(1, of: loan.url.host) }

    /// Waits until the page may be sent. False if it must be queued again.
    func reclaim(_ loan: Loan) async -> Bool {
        guard (try? await take(at: loan.url)) != nil else {
            end(loan)
            return false
        }
        guard (try? await waitForHost(of: loan.url, keepsDelay: mayHaveUsed(loan))) != nil
        else { return false }
        queue.frontier.noteNavigation(to: loan.url, at: .now())
        return true
    }

    /// Waits for a slot, which the caller returns with `use`.
    func take(at url: WebURL) async throws(FetchError) {
        let (turns, turn) = AsyncStream.makeStream(of: Void.self)
        lastWaiter += 1
        let id = lastWaiter
        waiters.append(Waiter(id: id, url: url, turn: turn))
        control.pump()
        for await _ in turns {}
        guard let index = waiters.firstIndex(where: { $0.id == id }) else { return }
        waiters.remove(at: index)
        throw .cancellation
    }

    /// Gives free slots to the subrequests that wait.
    func admitWaiters() {
        guard !waiters.isEmpty else { return }
        var full: Set<Substring> = []
        var waiting: [Waiter] = []
        for waiter in waiters {
            let name = waiter.url.host
            if !full.contains(name) {
                let host = queue.frontier.hostIndex(of: waiter.url)
                let politeness = queue.frontier.hosts[host].politeness
                // A stopping lane no longer loads what the store knows about a host.
                if !queue.frontier.hosts[host].isLoading || control.isStopping,
                    politeness.active + used[name, default: 0] < politeness.concurrency
                {
                    use(1, of: name)
                    waiter.turn.finish()
                    continue
                }
                full.insert(name)
            }
            waiting.append(waiter)
        }
        waiters = waiting
    }

    /// Waits for the end of the host's backoff, and optionally of its delay. Throws if that is far away.
    func waitForHost(of url: WebURL, keepsDelay: Bool) async throws(FetchError) {
        var turn = keepsDelay ? queue.frontier.reserveNavigation(to: url, at: .now()) : .now()
        while true {
            let (host, now) = (queue.frontier.hostIndex(of: url), LoopInstant.now())
            let shared = context.politeness.sharedHosts?.hosts.blockedUntil(String(url.host))
            let blockEnd = max(queue.frontier.hosts[host].politeness.blockEnd, shared ?? now)
            guard !queue.frontier.hosts[host].isDropped, now.milliseconds(to: blockEnd) <= Self.backoffMsMax
            else {
                throw FetchError(
                    kind: .internal, code: "HOST_BLOCKED", message: "the host is paused", isRetryable: true)
            }
            turn = max(turn, blockEnd)
            guard turn > now else { return }
            do {
                try await Task.sleep(for: .nanoseconds(turn.nanoseconds - now.nanoseconds))
            } catch {
                throw .cancellation
            }
        }
    }
}
