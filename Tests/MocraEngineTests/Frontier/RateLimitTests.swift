import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Rate limits of hosts")
struct RateLimitTests {
    /// Returns the successful pages and the 429s per second for a host without a configured delay. Each 429
    /// pauses the host for a second.
    private func rate(seconds: Int, allows: (_ ms: Int) -> Bool) -> (pages: Double, refused: Double) {
        var politeness = HostPoliteness(delayMs: 0, concurrency: 1, adaptiveMsMax: 60_000)
        var (now, pages, refusals) = (LoopInstant(nanoseconds: 0), 0, 0)
        while now.nanoseconds < UInt64(seconds) * 1_000_000_000 {
            let startedAt = max(now, politeness.nextStart)
            politeness.started(at: startedAt)
            politeness.ended(sentAt: startedAt, hadLeft: false)
            now = startedAt.advanced(byMs: 2)
            let isAllowed = allows(Int(startedAt.nanoseconds / 1_000_000))
            let sign: HostReport.Sign = isAllowed ? .answered(afterMs: 2) : .overloaded(refusal)
            politeness.heard(HostReport(sign, at: now), startedAt: startedAt)
            if isAllowed { pages += 1 } else { refusals += 1 }
            if !isAllowed { politeness.block(until: now.advanced(byMs: 1_000)) }
        }
        return (Double(pages) / Double(seconds), Double(refusals) / Double(seconds))
    }

    @Test(arguments: [2, 10, 50])
    func `the request rate settles just under a site's sliding-window limit`(limit: Int) {
        var allowed: [Int] = []
        let result = rate(seconds: 300) { ms in
            guard allowed.count < limit || allowed[allowed.count - limit] <= ms - 1_000 else { return false }
            allowed.append(ms)
            return true
        }
        #expect(result.pages > 0.75 * Double(limit) && result.refused < 0.2, "\(result)")
    }

    @Test(arguments: [0.5, 5, 40])
    func `the request rate settles just under a site's token-bucket limit`(perSecond: Double) {
        var (tokens, filledMs) = (5.0, 0)
        let result = rate(seconds: 600) { ms in
            (tokens, filledMs) = (min(5, tokens + Double(ms - filledMs) / 1_000 * perSecond), ms)
            guard tokens >= 1 else { return false }
            tokens -= 1
            return true
        }
        #expect(result.pages > 0.75 * perSecond && result.refused < 0.2, "\(result)")
    }

    @Test
    func `a single 429 does not slow a host, and the request rate recovers once a rate limit is lifted`() {
        var isFirst = true
        #expect(rate(seconds: 20) { _ in !exchange(&isFirst, with: false) }.pages > 450)
        var lastMs = -1_000
        let lifted = rate(seconds: 200) { ms in
            guard ms > 60_000 || ms >= lastMs + 100 else { return false }
            lastMs = ms
            return true
        }
        #expect(lifted.pages > 200)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `random 429 responses unrelated to the request rate do not stall a host's crawl`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        #expect(rate(seconds: 1_200) { _ in Int.random(in: 0..<20, using: &random) > 0 }.pages > 1)
    }
}
