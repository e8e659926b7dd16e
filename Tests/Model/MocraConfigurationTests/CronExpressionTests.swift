// Tests the times that cron expressions match, daylight saving changes, and error messages.

import LayerTestSupport
import Testing

@testable import MocraConfiguration

@Suite("Cron expressions")
struct CronExpressionTests {
    /// The first times after 2026-01-01T00:00:00Z, a Thursday, in UTC.
    @Test(
        "each form of cron expression fires at its expected times",
        arguments: [
            ("* * * * *", ["2026-01-01T00:01:00Z", "2026-01-01T00:02:00Z"]),
            ("*/20 * * * *", ["2026-01-01T00:20:00Z", "2026-01-01T00:40:00Z", "2026-01-01T01:00:00Z"]),
            ("5/25 * * * *", ["2026-01-01T00:05:00Z", "2026-01-01T00:30:00Z", "2026-01-01T00:55:00Z"]),
            ("0 3 * * *", ["2026-01-01T03:00:00Z", "2026-01-02T03:00:00Z"]),
            (
                "0,30 8-9 * * mon-fri",
                ["2026-01-01T08:00:00Z", "2026-01-01T08:30:00Z", "2026-01-01T09:00:00Z"]
            ),
            ("0 22-2/2 * * *", ["2026-01-01T02:00:00Z", "2026-01-01T22:00:00Z", "2026-01-02T00:00:00Z"]),
            ("15 10 * jan SUN", ["2026-01-04T10:15:00Z", "2026-01-11T10:15:00Z"]),
            ("0 0 * * 7", ["2026-01-04T00:00:00Z"]), ("0 0 * * 5-7", ["2026-01-02T00:00:00Z"]),
            ("0 0 * * sat-mon", ["2026-01-03T00:00:00Z", "2026-01-04T00:00:00Z", "2026-01-05T00:00:00Z"]),
            ("0 0 * nov-feb *", ["2026-01-02T00:00:00Z"]),
            // If both day fields are restricted, a day may match either.
            ("0 0 13 * fri", ["2026-01-02T00:00:00Z", "2026-01-09T00:00:00Z", "2026-01-13T00:00:00Z"]),
            ("0 0 13 * ?", ["2026-01-13T00:00:00Z"]), ("0 0 ? * 2", ["2026-01-06T00:00:00Z"]),
            ("0 0 1-31 * 2", ["2026-01-06T00:00:00Z"]),
            // With six fields, the first gives the seconds.
            ("*/30 * * * * *", ["2026-01-01T00:00:30Z", "2026-01-01T00:01:00Z"]),
            ("7 0 12 * * *", ["2026-01-01T12:00:07Z"]),
            // Quartz's syntax for days.
            ("0 0 L * *", ["2026-01-31T00:00:00Z", "2026-02-28T00:00:00Z"]),
            ("0 0 L-3 * *", ["2026-01-28T00:00:00Z", "2026-02-25T00:00:00Z"]),
            ("0 0 LW * *", ["2026-01-30T00:00:00Z", "2026-02-27T00:00:00Z"]),
            ("0 0 1W * *", ["2026-02-02T00:00:00Z", "2026-03-02T00:00:00Z"]),
            ("0 0 17W 1 *", ["2026-01-16T00:00:00Z"]), ("0 0 18W 1 *", ["2026-01-19T00:00:00Z"]),
            ("0 0 31W * *", ["2026-01-30T00:00:00Z", "2026-03-31T00:00:00Z"]),
            ("0 0 * * fri#2", ["2026-01-09T00:00:00Z", "2026-02-13T00:00:00Z"]),
            ("0 0 * * 5#5", ["2026-01-30T00:00:00Z", "2026-05-29T00:00:00Z"]),
            ("0 0 * * friL", ["2026-01-30T00:00:00Z", "2026-02-27T00:00:00Z"]),
            ("0 0 * * L5,1#1", ["2026-01-05T00:00:00Z", "2026-01-30T00:00:00Z"]),
            ("0 0 * * 7L", ["2026-01-25T00:00:00Z"]),
            // Named schedules and intervals.
            ("@yearly", ["2027-01-01T00:00:00Z"]), ("@monthly", ["2026-02-01T00:00:00Z"]),
            ("@weekly", ["2026-01-04T00:00:00Z"]), ("@Daily", ["2026-01-02T00:00:00Z"]),
            ("@hourly", ["2026-01-01T01:00:00Z"]),
            ("@every 90s", ["2026-01-01T00:01:30Z", "2026-01-01T00:03:00Z"]),
            ("@every 1h30m", ["2026-01-01T01:30:00Z"]),
            // Leap days, and those on a Monday. The year 2100 has no leap day.
            ("0 0 29 2 ?", ["2028-02-29T00:00:00Z", "2032-02-29T00:00:00Z"]),
            ("0 0 * 2 mon#5", ["2044-02-29T00:00:00Z", "2072-02-29T00:00:00Z", "2112-02-29T00:00:00Z"]),
        ])
    func hasTheseTimes(_ text: String, _ times: [String]) throws {
        let expression = try CronExpression(text, timeZone: .utc)
        var now = try instant("2026-01-01T00:00:00Z")
        for time in times {
            let next = try #require(expression.next(after: now))
            #expect(next.description.dropLast(5) + "Z" == time)
            // Searching backwards finds the same times.
            if now > (try instant("2026-01-01T00:00:00Z")) {
                #expect(expression.previous(before: next) == now)
            }
            now = next
        }
    }

    /// Berlin puts its clocks forward on 2026-03-29 at 02:00 (01:00 UTC), and back on 2026-10-25 at 03:00.
    @Test(
        "a daily cron time fires once when daylight saving skips or repeats it",
        arguments: [
            // A skipped time fires once, right after the gap.
            ("30 2 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"]),
            ("*/10 2 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00:00Z", "2026-03-30T00:00:00Z"]),
            ("0 2,3 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00:00Z", "2026-03-30T00:00:00Z"]),
            ("0 3 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00:00Z", "2026-03-30T01:00:00Z"]),
            // A repeated time fires only at its first occurrence.
            ("30 2 * * *", "2026-10-24T12:00:00Z", ["2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"]),
            ("30 2 * * *", "2026-10-25T01:10:00Z", ["2026-10-26T01:30:00Z"]),
            ("0 3 * * *", "2026-10-24T12:00:00Z", ["2026-10-25T02:00:00Z"]),
            (
                "0 */2 * * *", "2026-10-24T21:00:00Z",
                ["2026-10-24T22:00:00Z", "2026-10-25T00:00:00Z", "2026-10-25T03:00:00Z"]
            ),
            // A schedule for every hour keeps its interval.
            (
                "30 * * * *", "2026-10-25T00:00:00Z",
                ["2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z", "2026-10-25T02:30:00Z"]
            ),
            (
                "*/30 * * * *", "2026-03-29T00:00:00Z",
                ["2026-03-29T00:30:00Z", "2026-03-29T01:00:00Z", "2026-03-29T01:30:00Z"]
            ),
            ("@every 1h", "2026-03-29T00:00:00Z", ["2026-03-29T01:00:00Z", "2026-03-29T02:00:00Z"]),
        ])
    func clocksThatAreChanged(_ text: String, _ start: String, _ times: [String]) throws {
        let expression = try CronExpression(text, timeZone: TimeZoneRules(named: "Europe/Berlin"))
        var now = try instant(start)
        var earlier: WallClockInstant?
        for time in times {
            let next = try #require(expression.next(after: now))
            #expect(next == (try instant(time)), "\(next)")
            if let earlier { #expect(expression.previous(before: next) == earlier) }
            (now, earlier) = (next, next)
        }
    }

    /// Samoa had no December 30th in 2011; Lord Howe Island's summer time is half an hour.
    @Test("a cron time in a skipped day or half hour fires right after the gap")
    func rareChangesOfClocks() throws {
        let apia = try CronExpression("CRON_TZ=Pacific/Apia 0 12 30 12 *")
        #expect(apia.next(after: try instant("2011-12-01")) == (try instant("2011-12-30T10:00:00Z")))
        let howe = try CronExpression("TZ=Australia/Lord_Howe 15 2 * * *")
        #expect(
            howe.next(after: try instant("2026-10-03T12:00:00Z")) == (try instant("2026-10-03T15:30:00Z")))
    }

    /// Each row has an expression, the error's column and a part of its message.
    @Test(
        "an invalid cron expression is refused with its column and reason",
        arguments: [
            ("0 25 * * *", 3, "hour 25 is out of range"), ("0 3 * *", nil, "found 4 fields"),
            ("", nil, "found 0 fields"), ("0 0 3 * * * 2026", nil, "year field is not supported"),
            ("0 0 30 2 *", nil, "never matches"), ("0 0 31 4,6 ?", nil, "never matches"),
            ("*/90 * * * *", 3, "@every 90m"), ("0 */0 * * *", 5, "not a valid step"),
            ("0 1-x * * *", 5, "x is not a valid hour"),
            ("0 0 * * mom", 9, "mom is not a valid weekday"),
            ("0 0 1,,2 * *", 7, "the day of the month is missing"),
            ("0 0 * * L", 9, "requires a weekday"), ("0 0 * * 1#6", 9, "#1 to #5"),
            ("0 0 L-40 * *", 5, "L-1 to L-30"),
            ("0 ? * * *", 3, "? is not a valid hour"), ("@reboot", 1, "@reboot is unknown"),
            ("@every", 1, "one duration"),
            ("@every 90", 8, "not a valid duration"), ("@every 0s", 8, "out of range"),
            ("@every 9999999999999s", 8, "not a valid duration"),
            ("CRON_TZ=Europe/Berln 0 3 * * *", 9, "unknown time zone"),
            ("TZ=../../etc/passwd 0 3 * * *", 4, "is not a valid time zone"),
            ("0 3 * * *\u{0}", 9, "is not a valid weekday"),
            ("0 99999999999999999999 * * *", 3, "is not a valid hour"),
        ] as [(String, Int?, String)])
    func refuses(_ text: String, _ column: Int?, _ words: String) throws {
        let error = #expect(throws: CronError.self) { try CronExpression(text, timeZone: .utc) }
        #expect(error?.column == column)
        #expect(error.map { $0.description.contains(words) } == true, "\(error?.description ?? "")")
    }

    /// The reference is the list of times from repeated calls of `next`.
    @Test(
        "next and previous cron times are consistent around a daylight saving change",
        arguments: ["30 2 * * *", "*/7 * * * *", "0 */3 * * *", "15 10 1-3 * * *", "59 23 * * *"])
    func agreesWithAWalk(_ text: String) throws {
        let zone = try TimeZoneRules(named: "Europe/Berlin")
        let expression = try CronExpression(text, timeZone: zone)
        for start in ["2026-03-28T20:00:00Z", "2026-10-24T20:00:00Z"] {
            let first = try instant(start).milliseconds
            var times: [Int64] = []
            var now = WallClockInstant(milliseconds: first)
            while let next = expression.next(after: now), next.milliseconds < first + 86_400_000 {
                times.append(next.milliseconds)
                now = next
            }
            try #require(!times.isEmpty)
            // From any second between two times the next is the later one, and the previous the earlier one.
            var (place, wrong) = (0, 0)
            for second in stride(from: first, to: times[times.count - 1], by: 20_000) {
                let now = WallClockInstant(milliseconds: second)
                while times[place] <= second { place += 1 }
                if expression.next(after: now)?.milliseconds != times[place] { wrong += 1 }
                let before = place > 0 && times[place - 1] == second ? place - 2 : place - 1
                if before >= 0, expression.previous(before: now)?.milliseconds != times[before] { wrong += 1 }
            }
            #expect(wrong == 0)
        }
    }

    @Test("cron times that are decades apart are found", .timeLimit(.minutes(1))) func rareTimesAreFound()
        throws
    {
        let expression = try CronExpression("0 0 * 2 mon#5", timeZone: TimeZoneRules(named: "Europe/Berlin"))
        var now = try instant("2026-01-01")
        for _ in 0..<10 { now = try #require(expression.next(after: now)) }
        // The tenth February with five Mondays.
        #expect(try now > instant("2292-02-27") && now < instant("2292-03-01"))
    }
}
