import MocraEngine
import MocraFastPath
import Synchronization

/// Cancels the run of a scrape or a map when its time is up or its caller has gone. It does nothing after
/// the round, when the run may serve another scrape.
///
/// Isolation: any thread.
final class ScrapeWatch: Sendable {
    private struct State {
        /// Nil after an interruption, and after the round.
        var engine: Engine?
        var timeout: Task<String?, Never>?
    }

    private let state: Mutex<State>

    private init(_ engine: Engine) { state = Mutex(State(engine: engine)) }

    /// Runs a round of the engine until the deadline.
    ///
    /// - Returns: The progress if the run is still open, and a description of the host's delay if the run was
    ///   waiting for that at its deadline.
    static func crawl(
        _ standing: StandingEngine, until deadline: LoopInstant, _ disconnect: APIDisconnect?,
        _ ticker: RunTicker
    ) async -> (progress: RunProgress?, delay: String?) {
        let watch = ScrapeWatch(standing.engine)
        let timer = ticker.add(deadline: deadline) { now, _ in
            guard now >= deadline else { return deadline }
            watch.timeOut()
            return nil
        }
        disconnect?.notify { watch.state.withLock { $0.engine.take() }?.cancel() }
        let progress = await standing.crawl()
        ticker.remove(timer)
        disconnect?.notify(nil)
        let (isInterrupted, timeout) = watch.state.withLock { ($0.engine.take() == nil, $0.timeout) }
        return (isInterrupted ? nil : progress, await timeout?.value)
    }

    private func timeOut() {
        state.withLock { state in
            guard let engine = state.engine.take() else { return }
            state.timeout = Task {
                let host = await engine.hosts(HostQuery()).first {
                    $0.queued > 0 && $0.nextMs > 0 && $0.delayMs > 0 && !$0.isBlocked
                }
                engine.cancel()
                return host.map {
                    "\($0.host) has a delay of \($0.delayMs) ms between requests (Crawl-delay or politeness)"
                }
            }
        }
    }
}
