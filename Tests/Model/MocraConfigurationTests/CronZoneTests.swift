// Compares time zones with Python's zoneinfo.

import LayerTestSupport
import TestSupport
import Testing

@testable import MocraConfiguration

@Suite("Time zones")
struct CronZoneTests {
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

    @Test(
        "a name that is no zone file is refused",
        arguments: ["Europe", "Europe/Nowhere", "leapseconds", "right/Europe/Berlin"])
    func otherFilesAreRefused(_ name: String) {
        #expect(throws: TimeZoneError.self) { try TimeZoneRules(named: name) }
    }

    @Test("a time is formatted in its zone's local time, with the offset")
    func momentsAreShownAsThere() throws {
        let zone = try TimeZoneRules(named: "Asia/Kathmandu")
        #expect(zone.text(of: try instant("2026-01-31T07:05:09Z")) == "2026-01-31T12:50:09+05:45")
        #expect(TimeZoneRules.utc.text(of: try instant("2026-01-31")) == "2026-01-31T00:00:00Z")
    }
}
