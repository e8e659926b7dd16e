// Compares time zones with Python's zoneinfo, and reads damaged zone files.

import LayerTestSupport
import TestSupport
import Testing

@testable import MocraConfiguration

@Suite("Time zones")
struct CronZoneTests {
    /// `TZ` rules: offsets in January and July 2026.
    @Test(
        "a POSIX TZ rule gives the right winter and summer offsets",
        arguments: [
            ("CET-1CEST,M3.5.0,M10.5.0/3", 3_600, 7_200), ("EST5EDT,M3.2.0,M11.1.0", -18_000, -14_400),
            ("<+0330>-3:30", 12_600, 12_600), ("AEST-10AEDT,M10.1.0,M4.1.0/3", 39_600, 36_000),
            ("XXX3EDT4,0/0,J365/23", -14_400, -14_400), ("IST-2IDT,M3.4.4/26,M10.5.0", 7_200, 10_800),
        ])
    func rules(_ text: String, _ january: Int, _ july: Int) throws {
        let zone = try #require(TimeZoneRules(rule: text))
        #expect(zone.offsetSeconds(at: try instant("2026-01-15")) == january)
        #expect(zone.offsetSeconds(at: try instant("2026-07-15")) == july)
    }

    @Test(
        "an invalid POSIX TZ rule is refused",
        arguments: [
            "C-1", "CET", "CET-1CEST,M3.5.0", "CET-1CEST,M13.5.0,M10.5.0", "CET-99", "CET-1CEST,J0,J5",
        ])
    func refusesRules(_ text: String) {
        #expect(TimeZoneRules(rule: text) == nil)
    }

    /// All zones of the system, at random moments from 1900 to 2200.
    @Test("the UTC offsets of every time zone match Python's zoneinfo")
    func offsetsAreThoseOfPython() async throws {
        let script = """
            import datetime, sys, zoneinfo
            for line in sys.stdin:
                name, second = line.split()
                moment = datetime.datetime(1970, 1, 1) + datetime.timedelta(seconds=int(second))
                moment = moment.replace(tzinfo=datetime.timezone.utc)
                print(int(moment.astimezone(zoneinfo.ZoneInfo(name)).utcoffset().total_seconds()))
            """
        let names = try readText("/usr/share/zoneinfo/tzdata.zi").split(separator: "\n").compactMap { line in
            // "Z NAME …" is a zone, "L TARGET NAME" another name for one.
            let words = line.split(separator: " ")
            return words.first == "Z" ? String(words[1]) : words.first == "L" ? String(words[2]) : nil
        }
        try #require(names.count > 400)
        var random = SeededRandom(seed: 20_261_220)
        var lines = ""
        var expected: [(String, Int64, Int)] = []
        for name in names {
            let zone = try TimeZoneRules(named: name)
            for _ in 0..<5 {
                let second = Int64.random(in: -2_208_988_800..<7_200_000_000, using: &random)
                lines += "\(name) \(second)\n"
                let offset = zone.offsetSeconds(at: WallClockInstant(milliseconds: second * 1_000))
                expected.append((name, second, offset))
            }
        }
        let answer = try await run("/usr/bin/python3", ["-I", "-c", script], input: .text(lines))
        try #require(answer.ending == .exited(0), "\(answer.standardError)")
        let offsets = answer.standardOutput.split(separator: "\n").compactMap { Int($0) }
        try #require(offsets.count == expected.count)
        for (offset, (name, second, ours)) in zip(offsets, expected) where offset != ours {
            Issue.record("\(name) at \(second): \(ours), Python has \(offset)")
        }
    }

    @Test("a truncated zone file is refused, and a corrupt one does not trap")
    func damagedFilesAreRefused() throws {
        let bytes = try readBytes("/usr/share/zoneinfo/Europe/Berlin")
        try #require(TimeZoneFile.rules(bytes, name: "x") != nil)
        for count in 0..<bytes.count { #expect(TimeZoneFile.rules(Array(bytes[..<count]), name: "x") == nil) }
        var random = SeededRandom(seed: 7)
        for _ in 0..<500 {
            var damaged = bytes
            for _ in 0..<3 {
                damaged[Int.random(in: 0..<bytes.count, using: &random)] = UInt8.random(
                    in: 0...255, using: &random)
            }
            // A corrupt file may be accepted, but using it must not trap.
            guard let zone = TimeZoneFile.rules(damaged, name: "x") else { continue }
            let expression = try CronExpression("30 2 * * *", timeZone: zone)
            _ = expression.next(after: WallClockInstant(milliseconds: 1_780_000_000_000))
            _ = expression.previous(before: WallClockInstant(milliseconds: 1_780_000_000_000))
        }
    }

    @Test("a time is formatted in its zone's local time, with the offset")
    func momentsAreShownAsThere() throws {
        let zone = try TimeZoneRules(named: "Asia/Kathmandu")
        #expect(zone.text(of: try instant("2026-01-31T07:05:09Z")) == "2026-01-31T12:50:09+05:45")
        #expect(TimeZoneRules.utc.text(of: try instant("2026-01-31")) == "2026-01-31T00:00:00Z")
    }
}
