// Compares random cron expressions with croniter, apart from the known differences in `isExplained`.
// `MOCRA_CRON_EXPRESSIONS` sets their number; 10,000 take a minute.

import Foundation
import TestSupport
import Testing

@testable import MocraConfiguration

@Suite("Cron expressions beside croniter")
struct CronPeerTests {
    private static let python = TestData.packageRoot + "/.build/python/bin/python3"
    private static let script =
        TestData.packageRoot + "/Tests/Model/MocraConfigurationTests/support/cron_peer.py"
    private static var count: Int {
        Int(ProcessInfo.processInfo.environment["MOCRA_CRON_EXPRESSIONS"] ?? "") ?? 1_000
    }

    private struct Question {
        let expression: String
        let second: Int64
        /// The next three times and the previous one, or nil if mocra refuses the expression.
        let answer: [Int64]?
    }

    @Test("random cron expressions give the same UTC times as croniter")
    func sameTimesInUTC() async throws {
        let differences = try await differences(zone: "UTC", seed: 1, Self.count)
        #expect(differences.isEmpty, "\(differences.prefix(20).joined(separator: "\n"))")
    }

    private func differences(zone name: String, seed: UInt64, _ count: Int) async throws -> [String] {
        let zone = try TimeZoneRules(named: name)
        var random = SeededRandom(seed: seed)
        var lines = ""
        var questions: [Question] = []
        for _ in 0..<count {
            let text = expression(&random)
            let second = Int64.random(in: 1_600_000_000..<1_900_000_000, using: &random)
            lines += "\(name) \(second) \(text)\n"
            questions.append(Question(expression: text, second: second, answer: times(text, zone, second)))
        }
        let answer = try await run(Self.python, [Self.script], input: .text(lines), withinMs: 600_000)
        try #require(answer.ending == .exited(0), "\(answer.standardError)")
        let theirs = answer.standardOutput.split(separator: "\n")
        try #require(theirs.count == questions.count)
        return try zip(questions, theirs).compactMap { question, theirs in
            let ours = question.answer.map { $0.map { "\($0)" }.joined(separator: " ") } ?? "none"
            guard ours != theirs, try !Self.isExplained(question.expression) else { return nil }
            return "\(question.expression) at \(question.second): \(ours), croniter has \(theirs)"
        }
    }

    /// Whether croniter is known to differ. It reads `17-17` as every value. With `FRI#2` or `L5` it requires
    /// the day of the month to match too, while crontab(5) accepts either. It also treats a day field such as
    /// `*/1` as restricted.
    private static func isExplained(_ text: String) throws -> Bool {
        let hasSame = text.split { " ,/".contains($0) }.contains { range in
            let ends = range.split(separator: "-")
            return ends.count == 2 && ends[0] == ends[1]
        }
        let fields = text.split(separator: " ").suffix(3)
        guard !hasSame, let day = fields.first, let weekday = fields.last else { return true }
        let isNumbered = weekday.contains { "#L".contains($0) }
        let days = try CronParser("0 0 \(day) * \(weekday)").fields().days
        let isEvery = days.days == ~1 || days.weekdays == 0x7F
        return day != "*" && weekday != "*" && (isNumbered || isEvery)
    }

    private func times(_ text: String, _ zone: TimeZoneRules, _ second: Int64) -> [Int64]? {
        // A refused expression never matches, so croniter must find no time either.
        guard let expression = try? CronExpression(text, timeZone: zone) else { return nil }
        let start = WallClockInstant(milliseconds: second * 1_000)
        var found: [Int64] = []
        var now = start
        for _ in 0..<3 {
            guard let next = expression.next(after: now) else { return nil }
            found.append(next.milliseconds / 1_000)
            now = next
        }
        guard let previous = expression.previous(before: start) else { return nil }
        return found + [previous.milliseconds / 1_000]
    }

    // MARK: Expressions

    private func expression(_ random: inout SeededRandom) -> String {
        var fields = [
            field(0...59, &random), field(0...23, &random), day(&random),
            field(1...12, names: months, &random), weekday(&random),
        ]
        if Int.random(in: 0..<4, using: &random) == 0 { fields.insert(field(0...59, &random), at: 0) }
        return fields.joined(separator: " ")
    }

    private let months = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
    private let weekdays = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]

    private func field(
        _ range: ClosedRange<Int>, names: [String] = [], _ random: inout SeededRandom
    ) -> String {
        if Int.random(in: 0..<3, using: &random) == 0 { return "*" }
        return (0..<Int.random(in: 1...3, using: &random)).map { _ in
            let first = Int.random(in: range, using: &random)
            let last = Int.random(in: first...range.upperBound, using: &random)
            let step = Int.random(in: 1...(range.count / 2), using: &random)
            return switch Int.random(in: 0..<6, using: &random) {
            case 0: "*/\(step)"
            case 1: "\(first)-\(last)"
            case 2 where last > first:
                "\(first)-\(last)/\(Int.random(in: 1...(last - first), using: &random))"
            case 3 where !names.isEmpty: names[first - range.lowerBound]
            default: "\(first)"
            }
        }.joined(separator: ",")
    }

    private func day(_ random: inout SeededRandom) -> String {
        Int.random(in: 0..<10, using: &random) == 0 ? "L" : field(1...31, &random)
    }

    private func weekday(_ random: inout SeededRandom) -> String {
        let day = Int.random(in: 0...6, using: &random)
        return switch Int.random(in: 0..<10, using: &random) {
        case 0: "\(day)#\(Int.random(in: 1...4, using: &random))"
        case 1: "L\(day)"
        case 2: "7"
        case 3...6: "*"
        default: field(0...6, names: weekdays, &random)
        }
    }
}
