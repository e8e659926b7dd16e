// Tests how long robots.txt is cached, and which rules apply while it is unreachable (RFC 9309 §2.3.1.4,
// §2.4).

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("robots.txt through time")
struct RobotsMemoryTests {
    private static let day = 86_400_000
    private var memory = RobotsMemory()
    private var now = LoopInstant(nanoseconds: 5)

    private static let reset = FetchFailure(kind: .reset, message: "reset", isRetryable: true)

    /// Returns the name of the ruling and its lifetime.
    private mutating func settle(
        _ outcome: RobotsOutcome, freshMs: Int? = nil, ttlMs: Int = RobotsMemoryTests.day
    ) -> (outcome: String, ms: Int) {
        let ruling = memory.settle(outcome, freshMs: freshMs, ttlMs: ttlMs, failureTtlMs: 600_000, at: now)
        let name =
            switch ruling.outcome {
            case .rules: "rules"
            case .allowAll: "allow"
            case .disallowAll: "disallow"
            case .failed: "failed"
            }
        return (name, now.milliseconds(to: ruling.until))
    }

    private let rules = RobotsOutcome.rules(
        RobotsRules.parse("User-agent: *\nDisallow: /no".utf8.span, productToken: "mocra"))

    /// Each row has the configured TTL, the response's lifetime and the expected lifetime.
    @Test(
        arguments: [
            (86_400_000, nil, 86_400_000), (604_800_000, nil, 86_400_000), (3_600_000, nil, 3_600_000),
            (86_400_000, 3_600_000, 3_600_000), (86_400_000, 0, 600_000), (86_400_000, .max, 86_400_000),
            (1_000, nil, 1_000), (1_000, 0, 1_000), (1_000, 3_600_000, 1_000),
        ] as [(Int, Int?, Int)])
    mutating func `robots.txt is cached for a day, or less if its headers or the TTL say so`(
        _ ttlMs: Int, _ freshMs: Int?, _ expected: Int
    ) {
        #expect(settle(rules, freshMs: freshMs, ttlMs: ttlMs) == ("rules", expected))
        #expect(settle(.allowAll, freshMs: freshMs, ttlMs: ttlMs) == ("allow", expected))
    }

    @Test mutating func `a robots.txt that has always failed disallows all, with doubling backoff`() {
        var waits: [Int] = []
        for _ in 0..<40 {
            let (outcome, ms) = settle(.disallowAll)
            #expect(outcome == "disallow")
            waits.append(ms)
        }
        #expect(waits.prefix(4) == [600_000, 1_200_000, 2_400_000, 4_800_000])
        #expect(waits.last == Self.day)
        #expect(settle(.failed(Self.reset)).outcome == "failed")
    }

    @Test
    mutating func `cached robots.txt rules apply through 30 days of failed fetches, and then all is allowed`()
    {
        #expect(settle(rules).outcome == "rules")
        now = now.advanced(byMs: 300 * Self.day)
        #expect(settle(.disallowAll).outcome == "rules", "the failure began now, not at the last success")
        now = now.advanced(byMs: 30 * Self.day - 1)
        #expect(settle(.failed(Self.reset)).outcome == "rules")
        now = now.advanced(byMs: 1)
        #expect(settle(.disallowAll).outcome == "allow")
        #expect(settle(rules).outcome == "rules")
        #expect(memory.failures == 0 && memory.failingSince == nil)
        #expect(settle(.disallowAll) == ("rules", 600_000), "a success begins the count anew")
    }

    @Test mutating func `a robots.txt that was never reachable allows all after 30 days`() {
        #expect(settle(.failed(Self.reset)).outcome == "failed")
        now = now.advanced(byMs: 30 * Self.day)
        #expect(settle(.failed(Self.reset)).outcome == "allow")
    }

    @Test mutating func `a site without robots.txt stays allowed when a later fetch of it fails`() {
        #expect(settle(.allowAll).outcome == "allow")
        #expect(settle(.disallowAll) == ("allow", 600_000))
    }

    // MARK: Header fields

    private static let now = WallClockInstant(milliseconds: 784_111_777_000)  // 06 Nov 1994 08:49:37 GMT

    /// Each row has Cache-Control, Expires, Date and Age, and the expected lifetime in seconds.
    @Test(
        "the lifetime of robots.txt follows Cache-Control, Expires, Date and Age",
        arguments: [
            (nil, nil, nil, nil, nil), ("", nil, nil, nil, nil), ("public", nil, nil, nil, nil),
            ("max-age=60", nil, nil, nil, 60), ("public, MAX-AGE = 60", nil, nil, nil, 60),
            ("max-age=\"60\"", nil, nil, nil, 60), ("max-age=-1", nil, nil, nil, nil),
            ("max-age=abc", nil, nil, nil, nil), ("max-age=", nil, nil, nil, nil),
            ("max-age=99999999999999999999", nil, nil, nil, 315_360_000),
            ("max-age=60, max-age=9", nil, nil, nil, 60), ("s-maxage=60", nil, nil, nil, nil),
            ("max-age=60", nil, nil, "20", 40), ("max-age=60", nil, nil, "99", 0),
            ("max-age=60", nil, nil, "x", 60),
            ("no-cache", nil, nil, nil, 0), ("max-age=60, no-store", nil, nil, nil, 0),
            (",,;;,", nil, nil, nil, nil),
            (nil, "Sun, 06 Nov 1994 08:50:37 GMT", nil, nil, 60),
            (nil, "Sun, 06 Nov 1994 08:50:37 GMT", "Sun, 06 Nov 1994 08:50:07 GMT", nil, 30),
            (nil, "Sun, 06 Nov 1994 08:00:00 GMT", nil, nil, 0), (nil, "0", nil, nil, 0),
            (nil, "Sun, 06 Nov 1994 08:50:37 GMT", "yesterday", nil, 60),
            ("max-age=5", "Sun, 06 Nov 1994 08:50:37 GMT", nil, nil, 5),
        ] as [(String?, String?, String?, String?, Int?)])
    func freshness(
        _ cacheControl: String?, _ expires: String?, _ date: String?, _ age: String?, _ seconds: Int?
    ) {
        let ms = RobotsFreshness.freshMs(
            cacheControl: cacheControl, expires: expires, date: date, age: age, now: Self.now)
        #expect(ms == seconds.map { $0 * 1_000 })
    }
}
