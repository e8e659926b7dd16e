import MocraFastPath
import Synchronization

/// A stage at the end of a pass. Each starts when the run has nothing else to do.
package struct SweepOrder: Codable, Sendable, Equatable {
    package enum Stage: String, Codable, Sendable {
        /// Queues the known pages that no link has led to.
        case recheck
        /// Emits the held changes, and finds out whether the pass was complete.
        case inspect
        case remove
    }

    package var stage: Stage
    /// For `remove`: whether the pass was complete in every shard.
    package var isComplete: Bool

    package init(_ stage: Stage, isComplete: Bool = false) {
        (self.stage, self.isComplete) = (stage, isComplete)
    }
}

/// The background work of a run that tracks changes: the feeding of known pages, and what ends a pass.
///
/// Isolation: any thread.
final class RecrawlTasks: Sendable {
    private struct State {
        /// Nil before the start and after the end, since they refer to the whole run.
        var sweepers: [HistorySweeper]?
        var context: FeatureContext?
        var tasks: [Task<Void, Never>] = []
        /// Never released, so only a stop or a limit ends a continuous crawl.
        var revisitHold: RunHold?
        /// By module, what keeps the run open until a limited pass's schedule is empty.
        var feederHolds: [Int: RunHold] = [:]
        /// Those of all modules, also for a continuous or partial pass.
        var allSweepers: [HistorySweeper] = []
        var isRunningStage = false
        var results: [SweepOrder.Stage: Bool] = [:]
    }

    private let state = Mutex(State())

    /// Call it before the run has any work.
    func start(_ recrawl: Recrawl, _ services: RunServices) {
        let context = recrawl.context
        var sweepers: [HistorySweeper] = []
        var tasks: [Task<Void, Never>] = []
        for case (let module, let pass?) in recrawl.passes.enumerated() {
            let sweeper = HistorySweeper(
                recrawl: recrawl, pass: pass, module: module, services: services)
            state.withLock { $0.allSweepers.append(sweeper) }
            if pass.revisits == nil, !pass.isPartial { sweepers.append(sweeper) }
            guard pass.isFed, context.startsWork, let schedule = pass.schedule else { continue }
            state.withLock { state in
                if pass.revisits == nil {
                    state.feederHolds[module] = context.hold()
                } else {
                    state.revisitHold = state.revisitHold ?? context.hold()
                }
            }
            tasks.append(Task { await context.failing { try await self.feed(sweeper, schedule) } })
            guard pass.revisits != nil else { continue }
            tasks.append(Task { await context.failing { try await sweeper.audit() } })
        }
        state.withLock { [sweepers, tasks] in ($0.sweepers, $0.context, $0.tasks) = (sweepers, context, tasks)
        }
    }

    private func feed(_ sweeper: HistorySweeper, _ schedule: Schedule) async throws {
        try await sweeper.recrawl.store.waitForStart()
        let isIdle: @Sendable () -> Bool = {
            let count = self.state.withLock { $0.feederHolds.count + ($0.revisitHold == nil ? 0 : 1) }
            return sweeper.context.isIdle(apartFromHolds: count)
        }
        var feeder = RevisitFeeder(sweeper, schedule)
        guard sweeper.pass.revisits == nil else { return try await feeder.feedForever(isIdle: isIdle) }
        try await feeder.feedPass(isIdle: isIdle)
        state.withLock { $0.feederHolds.removeValue(forKey: sweeper.module) }?.release()
    }

    /// Nil for a continuous or partial pass, and after the end.
    func sweeper(module: Int) -> HistorySweeper? {
        state.withLock { $0.sweepers?.first { $0.module == module } }
    }

    /// Cancels the tasks and waits for them. If a limit stopped the run, also does what ends a pass.
    func stop() async {
        let (tasks, sweepers, context) = state.withLock { state in
            state.sweepers = nil
            return (
                exchange(&state.tasks, with: []), exchange(&state.allSweepers, with: []), state.context.take()
            )
        }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
        guard let context else { return }
        let end = await context.end()
        for sweeper in sweepers {
            // A crawl with a limit may never get to the end of a pass.
            if context.hasReachedLimit { await context.failing { try await sweeper.endLimitedPass() } }
            // The schedule's counts are estimates, and a shard that has lost its lease can write no more.
            if case .cancelled = end { continue }
            var writer = BulkWriter(sweeper.pass, sweeper.recrawl.store)
            try? await writer.flush()
        }
    }

    /// Starts the pass's next stage, and returns false if none is left. Call it when an unsharded run has no
    /// outstanding work.
    func continuePass() -> Bool {
        let (results, isNeeded) = state.withLock { ($0.results, $0.sweepers?.isEmpty == false) }
        guard isNeeded,
            let stage = [SweepOrder.Stage.recheck, .inspect, .remove].first(where: { results[$0] == nil })
        else { return false }
        // A result here means that another thread has just finished the stage, and will check for the next
        // one.
        _ = perform(SweepOrder(stage, isComplete: results[.inspect] == true))
        return true
    }

    /// Starts a stage unless it has run. Returns nil until it has ended, and then its result.
    func perform(_ order: SweepOrder) -> Bool? {
        state.withLock { state in
            if let result = state.results[order.stage] { return result }
            guard let sweepers = state.sweepers, let context = state.context, !state.isRunningStage,
                context.stopCause == nil, let hold = context.holdFromOutside()
            else { return nil }
            state.isRunningStage = true
            let task = Task {
                var result: Bool?
                await context.failing { result = try await Self.perform(order, sweepers, context) }
                self.state.withLock { [result] in
                    ($0.results[order.stage], $0.isRunningStage) = (result, false)
                }
                hold.release()
            }
            state.tasks.append(task)
            return nil
        }
    }

    private static func perform(
        _ order: SweepOrder, _ sweepers: [HistorySweeper], _ context: FeatureContext
    ) async throws -> Bool {
        guard !context.hasWorkSetAside else { return false }
        var isComplete = true
        for sweeper in sweepers {
            switch order.stage {
            case .recheck: try await sweeper.recheck()
            case .inspect:
                try await sweeper.releaseHeldChanges()
                try await sweeper.queueSuccessors()
                if try await !sweeper.isComplete() { isComplete = false }
            case .remove:
                // The successors have been read by now.
                if sweeper.pass.wantsDocuments { try await sweeper.releaseHeldChanges() }
                try await sweeper.remove(
                    isComplete: order.isComplete, confirms: sweeper.recrawl.confirmsRemovals)
                try await sweeper.endCompletePass()
            }
        }
        return isComplete
    }
}
