/// The state of a schedule.
public struct ScheduleStatus: Sendable, Equatable {
    /// The schedule's name.
    public let name: String
    /// When it runs.
    public let cron: CronExpression
    /// Its next time; nil while it is paused, or if it has no more.
    public let next: WallClockInstant?
    /// The scheduled times of its active runs.
    public let running: [WallClockInstant]
    /// Whether it is paused, so that its times pass without a run.
    public let isPaused: Bool

    /// For example `the next run is at 2026-01-31T03:00:00+01:00, in 9:12:05`.
    public func nextText(at now: WallClockInstant) -> String {
        guard let next else {
            return isPaused ? "no run is scheduled: the schedule is paused" : "no further runs are scheduled"
        }
        let waitMs = Int(max(0, next.milliseconds - now.milliseconds))
        return "the next run is at \(cron.timeZone.text(of: next)), in \(HumanText.duration(ms: waitMs))"
    }
}
