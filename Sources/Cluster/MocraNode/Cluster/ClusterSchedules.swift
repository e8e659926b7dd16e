import Logging
import MocraCluster
import MocraEngine
import Synchronization

/// Cron schedules in the control state. The leader fires them, and each time is consumed once.
final class ClusterSchedules: Sendable {
    struct Schedule: Sendable {
        let module: String
        let state: ControlSchedule
        let expression: CronExpression
        /// Whether its last run is unfinished.
        let isBusy: Bool

        var anchor: WallClockInstant { WallClockInstant(milliseconds: state.sinceMs) }
        var next: WallClockInstant? {
            expression.next(after: WallClockInstant(milliseconds: state.lastMs), anchor: anchor)
        }
    }

    private let control: ClusterControl
    private let misses = Mutex<[String: Int]>([:])
    /// Caches parsed cron expressions, because parsing reads the time zone file. The value is nil for an
    /// expression that this node cannot parse.
    private let expressions = Mutex<[String: CronExpression?]>([:])

    init(_ control: ClusterControl) { self.control = control }

    /// Times that this node, as the leader, let pass without a run.
    var missed: [String: Int] {
        let scheduled = control.manager.setup.modules.filter { $0.cron != nil }.map { ($0.name, 0) }
        return misses.withLock { $0 }.merging(scheduled, uniquingKeysWith: +)
    }

    var all: [Schedule] {
        let current = control.client.replica.read { state in
            state.schedules.filter { state.module($0.key)?.cron == $0.value.cron }.map {
                (module: $0.key, state: $0.value, isBusy: state.hasUnfinishedRun($0.value))
            }
        }
        return current.sorted { $0.module < $1.module }.compactMap { entry in
            expression(entry.state.cron).map {
                Schedule(module: entry.module, state: entry.state, expression: $0, isBusy: entry.isBusy)
            }
        }
    }

    /// Starts a run outside the schedule. False if the previous run is unfinished.
    func fireNow(_ module: String) async throws -> Bool {
        if let entry = disablingEntry(of: module) {
            throw NodeError.state("\(entry) is disabled: see GET /config/\(entry)")
        }
        let run = control.scheduledRun(of: module, at: nil)
        return try await control.client.send(.fire(module: module, timeMs: nil, run: run)) == .run(id: run.id)
    }

    func fireDue() async throws(ClusterError) {
        let now = WallClockInstant.now()
        let settings = control.manager.setup.configuration.scheduler
        let toleranceMs = Int64(settings.misfireToleranceMs)
        let resets: [ControlCommand] = control.client.replica.read { state in
            state.moduleNames.compactMap { name in
                guard let cron = state.module(name)?.cron else { return nil }
                // A clock that was far ahead must not stall the schedule once it is corrected.
                if let known = state.schedules[name], known.cron == cron,
                    known.lastMs - now.milliseconds <= max(toleranceMs, 60_000)
                {
                    return nil
                }
                return .resetSchedule(module: name, cron: cron, sinceMs: now.milliseconds)
            }
        }
        for reset in resets { try await control.client.send(reset) }
        let schedules = all
        var busy = schedules.count(where: \.isBusy)
        for schedule in schedules {
            let mayStart = !schedule.isBusy && busy < settings.concurrency
            if try await fire(schedule, at: now, toleranceMs: toleranceMs, mayStart: mayStart) { busy += 1 }
        }
    }

    /// Of several times that are due, only the latest counts. Returns whether a run was queued.
    private func fire(
        _ schedule: Schedule, at now: WallClockInstant, toleranceMs: Int64, mayStart: Bool
    ) async throws(ClusterError) -> Bool {
        guard let next = schedule.next, next <= now else { return false }
        let after = WallClockInstant(milliseconds: now.milliseconds + 1)
        let time = max(next, schedule.expression.previous(before: after, anchor: schedule.anchor) ?? next)
        // The loop's own latency is no misfire, even with a tolerance of 0.
        let isLate = now.milliseconds - time.milliseconds > max(toleranceMs, 1_000)
        let disabled = disablingEntry(of: schedule.module)
        let isMissed = isLate || disabled != nil
        guard isMissed || mayStart else { return false }
        let run = isMissed ? nil : control.scheduledRun(of: schedule.module, at: time)
        let result = try await control.client.send(
            .fire(module: schedule.module, timeMs: time.milliseconds, run: run))
        guard result != .stale else { return false }
        if isMissed || time > next {
            misses.withLock { $0[schedule.module, default: 0] += 1 }
            let reason =
                disabled.map { "\($0) is disabled" }
                ?? "the previous run had not finished, or the cluster had no leader"
            control.manager.log.warning(
                "missed the scheduled run of \(schedule.module) at \(next): \(reason)")
        }
        return run != nil
    }

    private func disablingEntry(of module: String) -> String? {
        control.manager.settings.disables(.init(account: "", platform: "", modules: [module]))
    }

    private func expression(_ text: String) -> CronExpression? {
        expressions.withLock { parsed in
            if let known = parsed[text] { return known }
            do throws(CronError) {
                parsed[text] = try CronExpression(text)
            } catch {
                control.manager.log.error(
                    "this node cannot fire the schedule \(text.debugDescription): \(error)")
                parsed[text] = .some(nil)
            }
            return parsed[text] ?? nil
        }
    }
}
