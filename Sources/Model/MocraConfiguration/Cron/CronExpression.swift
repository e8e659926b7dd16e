/// A cron schedule.
///
/// Shape: `MINUTE HOUR DAY MONTH WEEKDAY`, optionally preceded by `SECOND`. A field is `*` or a list of
/// values, ranges (`1-5`, `mon-fri`, `22-2`) and steps (`*/15`, `8-18/2`). Weekdays run from 0, Sunday, to 6;
/// 7 is also Sunday. If both day fields are restricted, a day may match either, as in crontab(5).
///
/// The day fields also accept `L` (the last day), `L-3`, `15W` (the nearest working day), `LW`, `FRI#2` (the
/// second Friday), `FRIL` (the last Friday), and `?` for `*`. The shorthands are `@yearly`, `@monthly`,
/// `@weekly`, `@daily`, `@hourly`, and `@every 90s` for an interval. A prefix such as `CRON_TZ=Europe/Berlin`
/// sets the time zone.
///
/// When clocks go forward, a skipped time fires once, immediately. When they go back, a repeated time fires
/// only the first time. An expression that matches every hour, such as `*/15 * * * *`, keeps its interval
/// through both changes.
public struct CronExpression: Sendable, Equatable {
    private enum Rhythm: Sendable, Equatable {
        case fields(CronFields)
        /// Units: milliseconds.
        case interval(Int64)
    }

    /// The expression as it was written.
    public let text: String
    /// The time zone in which it is evaluated.
    public let timeZone: TimeZoneRules
    private let rhythm: Rhythm

    /// Parses an expression. A zone in the text overrides `timeZone`, which defaults to the machine's.
    ///
    /// Errors: `CronError`, also for times that never come, such as February 30th.
    public init(_ text: String, timeZone: TimeZoneRules? = nil) throws(CronError) {
        let parser = try CronParser(text)
        rhythm =
            if let interval = try parser.interval() {
                .interval(interval)
            } else {
                .fields(try parser.fields())
            }
        self.text = text
        do throws(TimeZoneError) {
            self.timeZone =
                if let word = parser.zone {
                    try TimeZoneRules(named: String(word.text))
                } else if let timeZone {
                    timeZone
                } else {
                    try .current()
                }
        } catch {
            throw CronError(
                text: text, column: parser.zone?.column, reason: error.reason, wayOut: error.wayOut)
        }
    }

    /// The first matching time after `instant`, or nil if there is none. An interval counts from `anchor`.
    ///
    /// Complexity: some microseconds, even for a time that is decades away.
    public func next(
        after instant: WallClockInstant, anchor: WallClockInstant = WallClockInstant(milliseconds: 0)
    ) -> WallClockInstant? {
        switch rhythm {
        case .interval(let interval):
            let passed = instant.milliseconds - anchor.milliseconds
            return WallClockInstant(
                milliseconds: anchor.milliseconds + (Self.floor(passed, interval) + 1) * interval)
        case .fields(let fields):
            let second = Self.floor(instant.milliseconds, 1_000)
            let next = fields.isEveryHour ? following(fields, second) : fixed(fields, second)
            return next.map { WallClockInstant(milliseconds: $0 * 1_000) }
        }
    }

    /// The last matching time before `instant`. See `next`.
    public func previous(
        before instant: WallClockInstant, anchor: WallClockInstant = WallClockInstant(milliseconds: 0)
    ) -> WallClockInstant? {
        switch rhythm {
        case .interval(let interval):
            let passed = instant.milliseconds - anchor.milliseconds
            return WallClockInstant(
                milliseconds: anchor.milliseconds + Self.floor(passed - 1, interval) * interval)
        case .fields(let fields):
            // The last whole second before.
            let second = Self.floor(instant.milliseconds - 1, 1_000)
            let previous = fields.isEveryHour ? followingBack(fields, second) : fixedBack(fields, second)
            return previous.map { WallClockInstant(milliseconds: $0 * 1_000) }
        }
    }

    // MARK: Fixed times of day

    private func fixed(_ fields: CronFields, _ second: Int64) -> Int64? {
        let segment = timeZone.segment(at: second)
        var local = second + segment.offset + 1
        // Skip the local times that repeat after the clocks go back, since they have already fired.
        if let start = segment.start { local = max(local, start + segment.offsetBefore) }
        return fields.next(from: local).map(timeZone.instant(ofLocal:))
    }

    private func fixedBack(_ fields: CronFields, _ second: Int64) -> Int64? {
        let segment = timeZone.segment(at: second)
        var local = second + segment.offset
        if let start = segment.start { local = max(local, start + segment.offsetBefore - 1) }
        return fields.previous(upTo: local).map(timeZone.instant(ofLocal:))
    }

    // MARK: Schedules that match every hour

    private func following(_ fields: CronFields, _ second: Int64) -> Int64? {
        var instant = second + 1
        var segment = timeZone.segment(at: instant)
        var searched: (from: Int64, found: Int64)?
        while true {
            let local = instant + segment.offset
            // The last search stays valid for any local time between its start and its result.
            if searched.map({ local < $0.from || local > $0.found }) ?? true {
                guard let found = fields.next(from: local) else { return nil }
                searched = (local, found)
            }
            let candidate = searched.map { $0.found - segment.offset } ?? instant
            guard let end = segment.end, candidate >= end else { return candidate }
            instant = end
            segment = timeZone.segment(at: end)
        }
    }

    private func followingBack(_ fields: CronFields, _ second: Int64) -> Int64? {
        var instant = second
        var segment = timeZone.segment(at: instant)
        var searched: (from: Int64, found: Int64)?
        while true {
            let local = instant + segment.offset
            if searched.map({ local > $0.from || local < $0.found }) ?? true {
                guard let found = fields.previous(upTo: local) else { return nil }
                searched = (local, found)
            }
            let candidate = searched.map { $0.found - segment.offset } ?? instant
            guard let start = segment.start, candidate < start else { return candidate }
            instant = start - 1
            segment = timeZone.segment(at: instant)
        }
    }

    private static func floor(_ value: Int64, _ divisor: Int64) -> Int64 {
        let quotient = value / divisor
        return value % divisor < 0 ? quotient - 1 : quotient
    }
}

extension CronExpression: CustomStringConvertible {
    /// The expression as it was written.
    public var description: String { text }
}
