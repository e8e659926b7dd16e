/// A run that is due.
public struct ScheduledRun: Sendable, Hashable {
    /// The name of its schedule.
    public let schedule: String
    /// The time for which it was scheduled, which names the run. For a manual run, the time of the request.
    public let time: WallClockInstant
    /// A directory for the state of a persistent engine. For a new run, it does not exist yet.
    public let directory: String
    /// Whether it resumes a run that an earlier process did not finish.
    public let goesOn: Bool

    /// The time in the form of `text(of:)`: `20260131T030000Z`.
    public var timeText: String { Self.text(of: time) }

    /// Formats a time for file names.
    public static func text(of time: WallClockInstant) -> String {
        let text = sortableText(of: time)
        return time.milliseconds % 1_000 == 0 ? text.dropLast(5) + "Z" : text
    }

    /// As `text(of:)`, but always with milliseconds, so that names within one second sort by time.
    package static func sortableText(of time: WallClockInstant) -> String {
        time.description.filter { $0 != "-" && $0 != ":" }
    }
}

/// An event of a scheduler, for logs and progress.
public enum SchedulerEvent: Sendable {
    /// A run starts on this engine.
    case began(ScheduledRun, Engine)
    /// A run has ended.
    case ended(ScheduledRun, RunSummary)
    /// A run could not start, or ended with an error. The schedule continues.
    case failed(ScheduledRun, any Error)
    /// A scheduled time passed without a run.
    case missed(schedule: String, time: WallClockInstant, Miss)

    /// Why a time was missed.
    public enum Miss: Sendable, Equatable {
        /// No process could start it within the tolerance, for example because the machine was asleep.
        case late
        /// The previous run did not end within the tolerance.
        case running
        /// Runs of other schedules occupied all slots throughout the tolerance.
        case busy
    }
}

extension SchedulerEvent.Miss: CustomStringConvertible {
    /// The reason, as part of a sentence.
    public var description: String {
        switch self {
        case .late: "the scheduler was not running"
        case .running: "the previous run had not finished"
        case .busy: "too many other runs were active"
        }
    }
}
