import MocraEngine
import Testing

@testable import MocraNode

@Suite struct JobPassTests {
    private static let hourMs: Int64 = 3_600_000

    /// For an hourly job whose last pass was at hour 10, with a tolerance of five minutes.
    @Test(
        "the next pass is at the first time that is not too late",
        arguments: [
            (now: 10.5, next: 11, hasMissed: false), (11.05, 11, false), (11.5, 12, true), (13.05, 13, true),
            // The clock was far ahead at the last pass.
            (3.5, 4, true),
        ] as [(now: Double, next: Int64, hasMissed: Bool)])
    func nextTime(_ sample: (now: Double, next: Int64, hasMissed: Bool)) throws {
        let pass = JobPass(submitted: "a", after: nil, at: WallClockInstant(milliseconds: 10 * Self.hourMs))
        let now = WallClockInstant(milliseconds: Int64(sample.now * Double(Self.hourMs)))
        let found = pass.nextTime(by: try CronExpression("@every 1h"), at: now, toleranceMs: 300_000)
        #expect(found?.time.milliseconds == sample.next * Self.hourMs)
        #expect(found?.hasMissed == sample.hasMissed)
    }
}
