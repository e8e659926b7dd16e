import Logging
import MocraEngine
import Synchronization

/// Dispatches runs on the cron schedules of a node's modules. Each schedule is named after its module.
final class NodeSchedules: Sendable {
    /// Times that passed without a run, by module.
    private final class Misses: Sendable {
        let counts = Mutex<[String: Int]>([:])
    }

    private let scheduler: Scheduler
    private let misses = Misses()
    private let log: Logger

    /// Nil if no module has a schedule.
    ///
    /// Errors: `configuration` for an invalid cron expression.
    init?(_ modules: [NodeModule], _ manager: RunManager, _ path: String, _ log: Logger) throws(NodeError) {
        let timed = modules.filter { $0.cron != nil }
        guard !timed.isEmpty else { return nil }
        self.log = log
        var options = Scheduler.Options()
        options.misfireToleranceMs = manager.setup.configuration.scheduler.misfireToleranceMs
        options.concurrency = manager.setup.configuration.scheduler.concurrency
        options.waitsForDisk = true
        scheduler = Scheduler(dataDirectory: path, options: options) { [misses] event in
            let (name, time, reason): (String, WallClockInstant, String)
            switch event {
            case .missed(let schedule, let at, let miss): (name, time, reason) = (schedule, at, "\(miss)")
            case .failed(let run, let error): (name, time, reason) = (run.schedule, run.time, "\(error)")
            case .began, .ended: return
            }
            misses.counts.withLock { $0[name, default: 0] += 1 }
            log.warning("missed the scheduled run of \(name) at \(time): \(reason)")
        }
        for module in timed {
            // Prometheus sees no increase in a counter that first appears with a value of 1.
            misses.counts.withLock { $0[module.name] = 0 }
            try add(module, manager)
        }
    }

    private func add(_ module: NodeModule, _ manager: RunManager) throws(NodeError) {
        guard let cron = try module.schedule() else { return }
        do {
            try scheduler.add(module.name, cron: cron) { run in
                var order = RunOrder(modules: [run.schedule], origin: .schedule)
                // After a crash the scheduler dispatches again, and the key maps that to the same run.
                order.idempotencyKey = "schedule \(run.schedule) \(run.timeText)"
                do throws(NodeError) {
                    return await manager.waitForEnd(try await manager.dispatch(order).id) != nil
                } catch {
                    // The next process dispatches this time again.
                    if error == .stopping { return false }
                    throw error
                }
            }
        } catch {
            throw .configuration("module \"\(module.name)\": cron: \(error)")
        }
    }

    /// Dispatches runs until `stop`. Returns the error if the scheduler fails.
    func run() async -> NodeError? {
        do {
            try await scheduler.run()
            return nil
        } catch {
            log.error("the scheduler stopped: \(error)")
            switch error {
            case .store(let error): return .store(error)
            case .damaged(let path, let reason): return .damaged(path: path, reason: reason)
            case .name, .noSchedules, .alreadyRun: return .configuration("schedules: \(error)")
            }
        }
    }

    func stop() { scheduler.stop() }

    var status: [ScheduleStatus] { scheduler.status() }

    /// Dispatches a run now. Returns false if there is no such schedule, or its previous run is active.
    func fire(_ name: String) -> Bool { scheduler.fire(name) }

    /// Times that passed without a run since the process began, by module.
    var missed: [String: Int] { misses.counts.withLock { $0 } }
}
