/// Decides when each of a set of named schedules starts a run.
///
/// A due time starts a run. If the schedule's previous run is still active, or too many others are, it waits
/// for up to `toleranceMs`. The same tolerance covers a time that passed unobserved, because the process was
/// down, the machine slept or the clock jumped. Of several pending times, only the latest counts.
///
/// Complexity: an event is O(schedules).
struct SchedulerMachine {
    struct Configuration: Equatable {
        /// How late a run may start.
        var toleranceMs: Int64 = 300_000
        /// The maximum number of concurrent runs, across all schedules.
        var concurrency = 100
    }

    /// The persistent state of one schedule.
    struct Memory: Equatable {
        /// The expression and time zone. If they change, the schedule starts afresh.
        var rhythm: String
        /// The anchor from which intervals count.
        var since: WallClockInstant
        /// The last scheduled time that was started, missed or skipped.
        var last: WallClockInstant
        /// The scheduled times of the unfinished runs.
        var running: [WallClockInstant] = []
        var isPaused = false
    }

    /// Why a time passed without a run.
    enum Miss: Equatable {
        /// No tick came within the tolerance.
        case late
        /// The previous run did not end in time.
        case running
        /// No slot became free in time.
        case busy
    }

    enum Action: Equatable {
        /// Persist `memories` before performing the following actions.
        case remember
        /// Start a run, or with `goesOn` resume one from an earlier process.
        case start(String, at: WallClockInstant, goesOn: Bool)
        case missed(String, at: WallClockInstant, Miss)
    }

    private struct Schedule {
        let expression: CronExpression
        let mayOverlap: Bool
        var memory: Memory
        /// The next future time; nil if there is none.
        var next: WallClockInstant?
        /// A due time that waits for a slot.
        var waiting: WallClockInstant?
        /// Whether `waiting` is a manual run, which has no tolerance limit.
        var isAsked = false
    }

    let configuration: Configuration
    private var schedules: [String: Schedule] = [:]
    /// The time of the last tick.
    private var now: WallClockInstant?

    init(_ configuration: Configuration = Configuration()) {
        precondition(configuration.toleranceMs >= 0 && configuration.concurrency > 0)
        self.configuration = configuration
    }

    // MARK: Events

    /// Adds a schedule, with its state from an earlier process. Call it once per name and before the first
    /// `tick`, so that interrupted runs get their slots first.
    mutating func add(
        _ name: String, _ expression: CronExpression, mayOverlap: Bool = false, memory: Memory? = nil,
        at now: WallClockInstant
    ) -> [Action] {
        precondition(schedules[name] == nil, "a schedule of this name is there")
        let rhythm = Self.rhythm(of: expression)
        var kept = memory ?? Memory(rhythm: rhythm, since: now, last: now)
        // Times that were recorded by a clock far in the future must not delay the schedule.
        if kept.rhythm != rhythm || isAhead(kept.last, of: now) {
            kept.rhythm = rhythm
            kept.since = now
            kept.last = now
        }
        let actions: [Action] = kept.running.map { .start(name, at: $0, goesOn: true) }
        schedules[name] = Schedule(
            expression: expression, mayOverlap: mayOverlap, memory: kept,
            next: expression.next(after: kept.last, anchor: kept.since))
        return (kept == memory ? [] : [.remember]) + actions
    }

    /// Advances to `now`, which may be earlier if the clock was changed.
    mutating func tick(at now: WallClockInstant) -> [Action] {
        if let before = self.now, isAhead(before, of: now) { putBack(to: now) }
        self.now = now
        let before = memories
        var actions: [Action] = []
        for name in schedules.keys.sorted() {
            guard var schedule = schedules[name], let next = schedule.next, next <= now else { continue }
            let after = WallClockInstant(milliseconds: now.milliseconds + 1)
            let latest = schedule.expression.previous(before: after, anchor: schedule.memory.since) ?? next
            let time = max(latest, next)
            schedule.next = schedule.expression.next(after: now, anchor: schedule.memory.since)
            if schedule.memory.isPaused || schedule.isAsked {
                schedule.memory.last = time
            } else {
                if let waiting = schedule.waiting {
                    schedule.memory.last = waiting
                    actions.append(.missed(name, at: waiting, miss(schedule)))
                }
                schedule.waiting = time
            }
            schedules[name] = schedule
        }
        actions += startWaiting(at: now)
        return (memories == before ? [] : [.remember]) + actions
    }

    /// Records the end of a run, whatever its outcome.
    mutating func ended(_ name: String, run: WallClockInstant, at now: WallClockInstant) -> [Action] {
        schedules[name]?.memory.running.removeAll { $0 == run }
        // Another run may be waiting for its slot.
        return [.remember] + tick(at: now).filter { $0 != .remember }
    }

    /// Requests a manual run now, even while the schedule is paused.
    ///
    /// Returns: nil if the previous run is active and runs may not overlap.
    mutating func fire(_ name: String, at now: WallClockInstant) -> [Action]? {
        guard var schedule = schedules[name], schedule.memory.running.isEmpty || schedule.mayOverlap else {
            return nil
        }
        // A run is named by its time. Scheduled times are whole seconds, so this avoids those.
        var time = now.milliseconds % 1_000 == 0 ? now.milliseconds + 1 : now.milliseconds
        while schedule.memory.running.contains(WallClockInstant(milliseconds: time)) { time += 1 }
        schedule.waiting = WallClockInstant(milliseconds: time)
        schedule.isAsked = true
        schedules[name] = schedule
        return tick(at: now)
    }

    /// Pauses or resumes a schedule. The setting is persisted.
    mutating func setPaused(_ name: String, _ isPaused: Bool, at now: WallClockInstant) -> [Action] {
        guard var schedule = schedules[name], schedule.memory.isPaused != isPaused else { return [] }
        schedule.memory.isPaused = isPaused
        if !schedule.isAsked, let waiting = schedule.waiting {
            schedule.memory.last = waiting
            schedule.waiting = nil
        }
        schedules[name] = schedule
        return [.remember] + tick(at: now).filter { $0 != .remember }
    }

    // MARK: Queries

    /// The latest time for the next `tick`; nil if nothing is scheduled.
    var wakesAt: WallClockInstant? {
        schedules.values.flatMap { schedule -> [WallClockInstant] in
            let expiry =
                schedule.isAsked
                ? nil
                : schedule.waiting.map {
                    WallClockInstant(milliseconds: $0.milliseconds + configuration.toleranceMs + 1)
                }
            return [schedule.next, expiry].compactMap { $0 }
        }.min()
    }

    var memories: [String: Memory] { schedules.mapValues(\.memory) }

    /// A schedule's next time; nil while it is paused, or if it has no more.
    func next(_ name: String) -> WallClockInstant? {
        guard let schedule = schedules[name], !schedule.memory.isPaused else { return nil }
        return schedule.next
    }

    // MARK: Rules

    /// The value of `Memory.rhythm` for an expression.
    static func rhythm(of expression: CronExpression) -> String {
        "\(expression.text) \(expression.timeZone.name)"
    }

    private var runningCount: Int { schedules.values.reduce(0) { $0 + $1.memory.running.count } }

    /// Starts or expires the waiting runs, oldest first.
    private mutating func startWaiting(at now: WallClockInstant) -> [Action] {
        var actions: [Action] = []
        let waiting = schedules.compactMap { name, schedule in schedule.waiting.map { ($0, name) } }
        for (time, name) in waiting.sorted(by: { $0 < $1 }) {
            guard var schedule = schedules[name] else { continue }
            let isFree = schedule.memory.running.isEmpty || schedule.mayOverlap
            if !schedule.isAsked, now.milliseconds - time.milliseconds > configuration.toleranceMs {
                actions.append(.missed(name, at: time, miss(schedule)))
            } else if isFree, runningCount < configuration.concurrency {
                schedule.memory.running.append(time)
                actions.append(.start(name, at: time, goesOn: false))
            } else {
                continue
            }
            // Recorded only now, so that a restart during the wait still finds the time due.
            if !schedule.isAsked { schedule.memory.last = max(schedule.memory.last, time) }
            schedule.waiting = nil
            schedule.isAsked = false
            schedules[name] = schedule
        }
        return actions
    }

    private func miss(_ schedule: Schedule) -> Miss {
        if !schedule.memory.running.isEmpty, !schedule.mayOverlap { return .running }
        return runningCount >= configuration.concurrency ? .busy : .late
    }

    /// Whether `time` is further ahead of `now` than a normal clock correction explains.
    private func isAhead(_ time: WallClockInstant, of now: WallClockInstant) -> Bool {
        time.milliseconds - now.milliseconds > max(configuration.toleranceMs, 60_000)
    }

    /// Recomputes the schedules after the clock was set back, discarding times that are now in the future.
    private mutating func putBack(to now: WallClockInstant) {
        for name in schedules.keys {
            guard var schedule = schedules[name] else { continue }
            schedule.memory.last = min(schedule.memory.last, now)
            schedule.memory.since = min(schedule.memory.since, now)
            schedule.next = schedule.expression.next(after: now, anchor: schedule.memory.since)
            schedules[name] = schedule
        }
    }
}
