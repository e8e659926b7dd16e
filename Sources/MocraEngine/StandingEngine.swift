package import MocraFastPath
import Synchronization

/// An engine whose in-memory run stays open after its work, so that its modules can start again without the
/// cost of a new run. Each such round begins without cookies, and without any URL seen.
///
/// It suits rounds of a few pages on one lane, from one caller at a time. Budgets, warnings and what the run
/// knows of its hosts carry over.
///
/// Isolation: any thread. It calls no actor, so a task may prefer any executor.
package final class StandingEngine: Sendable {
    private struct State {
        var run: Task<Result<RunSummary, EngineError>, Never>?
        var hasEnded: Bool = false
        /// Whether the run completes when its work is done.
        var isLastRound: Bool
        var rounds: Int = 0
        /// Keeps the run open between rounds.
        var hold: RunHold?
        /// Whether a caller has reserved the next round.
        var isReserved: Bool = false
        var waiter: CheckedContinuation<RunProgress?, Never>?
    }

    /// These bound the run's memory, and the age of whatever it has read at its start.
    private static let roundsMax: Int = 250
    private static let lifeMs: Int = 30_000

    package let engine: Engine
    private let options: RunOptions
    /// As they were before the run read them.
    private let orders: [String: HostOrder]?
    private let state: Mutex<State>

    /// - Parameters:
    ///   - options: They need a `runtime` and a `home`.
    ///   - staysOpen: False ends the run with its first round.
    package init(_ engine: Engine, _ options: RunOptions, staysOpen: Bool) {
        self.engine = engine
        self.options = options
        orders = options.hostOrders?.all
        state = Mutex(State(isLastRound: !staysOpen))
    }

    // MARK: Rounds

    /// Whether the run is on the loop that has the connections to this URL's host.
    package func isHome(of url: WebURL) -> Bool {
        guard let home = options.home, let loops = engine.currentRun?.context.network.loopSettings?.loops
        else { return false }
        return RunContext.lane(of: url, count: loops) == RunContext.lane(of: home, count: loops)
    }

    /// Reserves the next round, for which the caller must call `crawl`. False if the run is ending, or if a
    /// new one would get other host overrides, block lists, certificates or resolver files.
    package func reserve() -> Bool {
        guard let context = engine.currentRun?.context, !context.coordinator.hasEnded,
            context.network.loopSettings?.hasCurrentFiles == true, context.plan.hasCurrentBlockLists,
            options.hostOrders?.all == orders
        else { return false }
        return state.withLock { state in
            state.isReserved = state.hold != nil
            return state.isReserved
        }
    }

    /// Runs a round. Cancelling the calling task cancels the run.
    ///
    /// - Returns: The lane's progress since the run began. Nil if the run has ended instead: see `end`.
    package func crawl() async -> RunProgress? {
        await withTaskCancellationHandler {
            await withCheckedContinuation { begin(for: $0) }
        } onCancel: {
            engine.cancel()
        }
    }

    private func begin(for waiter: CheckedContinuation<RunProgress?, Never>) {
        let hold = state.withLock { state -> RunHold? in
            guard !state.hasEnded else {
                waiter.resume(returning: nil)
                return nil
            }
            precondition(
                state.waiter == nil && (state.run == nil || state.isReserved), "no round is reserved")
            (state.waiter, state.isReserved) = (waiter, false)
            state.rounds += 1
            if state.rounds == Self.roundsMax { state.isLastRound = true }
            if state.run == nil { state.run = Task.detached { await self.run() } }
            return state.hold.take()
        }
        guard let hold else { return }
        // A lane that is closing takes no input. Its run's end resumes the waiter.
        if let run = engine.currentRun, !run.context.coordinator.hasEnded { run.workflows.startModules() }
        hold.release()
    }

    private func run() async -> Result<RunSummary, EngineError> {
        var options = options
        options.onIdle = { self.endRound() }
        let expiry = LoopInstant.now().advanced(byMs: Self.lifeMs)
        let timer = options.runtime?.ticker.add(deadline: nil) { now, _ in
            if now >= expiry { self.close() }
            return nil
        }
        defer {
            if let timer { options.runtime?.ticker.remove(timer) }
            state.withLock { state in
                state.hasEnded = true
                return state.waiter.take()
            }?.resume(returning: nil)
        }
        do throws(EngineError) {
            return .success(try await engine.run(options))
        } catch {
            return .failure(error)
        }
    }

    /// As `RunOptions.onIdle`.
    private func endRound() -> Bool {
        guard !state.withLock({ $0.isLastRound }), let run = engine.currentRun, run.lanes.count == 1,
            run.context.coordinator.stopCause == nil, let hold = RunHold(fromOutside: run.context.coordinator)
        else { return false }
        // Posted, because the lane may be in the middle of settling its last page.
        run.lanes[0].post { lane in
            let progress = lane.forgetPages()
            run.context.seeds.reset(run.context.modules)
            for feature in run.features { feature.forgetCookies() }
            let waiter = self.state.withLock { state -> CheckedContinuation<RunProgress?, Never>? in
                guard !state.isLastRound else { return nil }
                state.hold = hold
                return state.waiter.take()
            }
            if let waiter { waiter.resume(returning: progress) } else { hold.release() }
        }
        return true
    }

    // MARK: The end

    /// Ends the run now, or with the round that is running or reserved.
    package func close() {
        state.withLock { state in
            state.isLastRound = true
            return state.isReserved ? nil : state.hold.take()
        }?.release()
    }

    /// As `close`, and waits for the end. Call it after `crawl`.
    ///
    /// Errors: those of `Engine.run`.
    package func end() async throws(EngineError) -> RunSummary {
        close()
        guard let run = state.withLock({ $0.run }) else { preconditionFailure("the run has had no round") }
        return try await run.value.get()
    }
}
