// How a schedule stands, for people and programs that ask.

/// The state of a schedule.
public struct ScheduleStatus: Sendable, Equatable {
    /// Its name.
    public let name: String
    /// When it runs.
    public let cron: CronExpression
    /// Nil while it is paused, or when none comes.
    public let next: WallClockInstant?
    /// The scheduled times of its active runs.
    public let running: [WallClockInstant]
    /// Whether its times pass without a run.
    public let isPaused: Bool

    /// `the next run is at 2026-01-31T03:00:00+01:00, in 9:12:05`.
    public func nextText(at now: WallClockInstant) -> String {
        guard let next else {
            return isPaused ? "no run is scheduled: the schedule is paused" : "no further runs are scheduled"
        }
        let waitMs = Int(max(0, next.milliseconds - now.milliseconds))
        return "the next run is at \(cron.timeZone.text(of: next)), in \(HumanText.duration(ms: waitMs))"
    }
}
