// One run of a schedule, and what its scheduler tells of it.

/// A run that its time has come for.
public struct ScheduledRun: Sendable, Hashable {
    /// The name of its schedule.
    public let schedule: String
    /// The time that it was scheduled for; it names the run. A run that a person asked for has the moment.
    public let time: WallClockInstant
    /// A directory of its own, for an engine that keeps its state; it is not made yet.
    public let directory: String
    /// An earlier process began it and did not come to its end.
    public let goesOn: Bool

    /// The time in the form of `text(of:)`: `20260131T030000Z`.
    public var timeText: String { Self.text(of: time) }

    /// A time as it stands in names of files.
    public static func text(of time: WallClockInstant) -> String {
        let text = time.description.filter { $0 != "-" && $0 != ":" }
        return time.milliseconds % 1_000 == 0 ? text.dropLast(5) + "Z" : text
    }
}

/// What happens to schedules, for logs and progress.
public enum SchedulerEvent: Sendable {
    /// A run begins, on this engine.
    case began(ScheduledRun, Engine)
    /// A run has ended.
    case ended(ScheduledRun, RunSummary)
    /// A run could not begin, or ended with an error. The next one comes at its time.
    case failed(ScheduledRun, any Error)
    /// A time passed without a run.
    case missed(schedule: String, time: WallClockInstant, Miss)

    /// Why.
    public enum Miss: Sendable, Equatable {
        /// Nothing was there to start it within the tolerance: no process, or a machine that slept.
        case late
        /// The run before had not ended within the tolerance.
        case running
        /// Runs of other schedules left no room within the tolerance.
        case busy
    }
}

extension SchedulerEvent.Miss: CustomStringConvertible {
    /// As it stands in a sentence.
    public var description: String {
        switch self {
        case .late: "the scheduler was not running"
        case .running: "the previous run had not finished"
        case .busy: "too many other runs were active"
        }
    }
}
