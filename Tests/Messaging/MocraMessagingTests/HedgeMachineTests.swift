// Tests when a hedge is sent, which copy wins or is cancelled, and the hedging budget.

import MocraMessaging
import TestSupport
import Testing

private typealias Hedge = HedgeMachine

private func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }

extension HedgeMachine {
    /// Records `count` responses with a latency of `ms`.
    fileprivate mutating func learn(_ count: Int, ms: Int) {
        for id in 0..<count {
            var call = started(UInt64(id), isRepeatable: false, at: at(0))
            _ = answered(&call, .first, at: at(ms))
        }
    }
}

@Suite("Hedging")
struct HedgeMachineTests {
    private let eager = Hedge.Configuration(isEnabled: true, budgetRatio: 0.1, samplesMin: 20)

    @Test("request hedging is off by default")
    func off() {
        var machine = Hedge()
        machine.learn(1_000, ms: 10)
        let call = machine.started(1, isRepeatable: true, at: at(0))
        #expect(call.hedgeAt == nil && machine.delayNs == nil && machine.copiesLeft == 0)
    }

    @Test("a slow request is hedged with a second copy, and the first response cancels the other")
    func wins() throws {
        var machine = Hedge(eager)
        machine.learn(100, ms: 10)
        var call = machine.started(7, isRepeatable: true, at: at(1_000))
        let hedgeAt = try #require(call.hedgeAt)
        // The histogram rounds 10 ms up by at most one bucket.
        #expect(hedgeAt >= at(1_010) && hedgeAt <= at(1_012))
        #expect(machine.due(&call, at: at(1_009)) == nil)
        #expect(machine.due(&call, at: hedgeAt) == .hedge(call: 7))
        #expect(machine.due(&call, at: hedgeAt) == nil)
        var other = call
        #expect(machine.answered(&call, .second, at: at(1_020)) == .win(call: 7, .second, cancel: .first))
        #expect(machine.answered(&call, .first, at: at(1_021)) == nil)
        #expect(machine.failed(&call, .first) == nil)
        #expect(machine.answered(&other, .first, at: at(1_020)) == .win(call: 7, .first, cancel: .second))
    }

    @Test("a call that gets its response before the hedge timer is not hedged")
    func alone() {
        var machine = Hedge(eager)
        machine.learn(100, ms: 10)
        var call = machine.started(1, isRepeatable: true, at: at(0))
        #expect(machine.answered(&call, .second, at: at(5)) == nil)
        #expect(machine.answered(&call, .first, at: at(5)) == .win(call: 1, .first, cancel: nil))
        #expect(machine.due(&call, at: at(500)) == nil)
    }

    @Test("a hedged call fails only when both copies have failed")
    func failures() {
        var machine = Hedge(eager)
        machine.learn(100, ms: 10)
        var call = machine.started(1, isRepeatable: true, at: at(0))
        #expect(machine.due(&call, at: at(100)) == .hedge(call: 1))
        var other = call
        #expect(machine.failed(&call, .first) == nil)
        #expect(machine.failed(&call, .first) == nil)
        #expect(machine.failed(&call, .second) == .fail(call: 1, .second))
        #expect(machine.failed(&other, .second) == nil)
        #expect(machine.answered(&other, .first, at: at(200)) == .win(call: 1, .first, cancel: nil))
        // A call that fails before its hedge is due is left to the retry policy.
        var early = machine.started(2, isRepeatable: true, at: at(0))
        #expect(machine.failed(&early, .first) == .fail(call: 2, .first))
        #expect(machine.due(&early, at: at(100)) == nil)
    }

    @Test("a request is hedged only if it is safe to repeat and enough latencies have been sampled")
    func unrepeatable() {
        var machine = Hedge(eager)
        machine.learn(19, ms: 10)
        let unknown = machine.started(1, isRepeatable: true, at: at(0))
        machine.learn(50, ms: 10)
        let once = machine.started(2, isRepeatable: false, at: at(0))
        let late = machine.started(3, isRepeatable: true, at: LoopInstant(nanoseconds: .max))
        #expect(unknown.hedgeAt == nil && once.hedgeAt == nil && late.hedgeAt == nil)
        let known = machine.started(4, isRepeatable: true, at: at(0))
        #expect(known.hedgeAt != nil)
    }

    @Test(
        "hedged requests stay within their budget even when every request is slow",
        arguments: [0.0, 0.05, 1.0])
    func budget(ratio: Double) {
        var machine = Hedge(
            .init(isEnabled: true, budgetRatio: ratio, burst: 5, samplesMin: 10, delayMsMin: 0))
        machine.learn(100, ms: 1)
        let saved = machine.copiesLeft
        #expect(saved == min(5, Int(100 * ratio)))
        var copies = 0
        for id in 1...10_000 as ClosedRange<UInt64> {
            var call = machine.started(id, isRepeatable: true, at: at(0))
            if machine.due(&call, at: at(60_000)) != nil { copies += 1 }
            _ = machine.failed(&call, .first)
            _ = machine.failed(&call, .second)
            #expect(Double(copies) <= Double(id) * ratio + Double(saved))
        }
        #expect(Double(copies) >= 10_000 * ratio - 1)
    }

    @Test("the delay before hedging a request tracks p95 latency, even when the second copies win")
    func follows() throws {
        var machine = Hedge(eager)
        var random = SeededRandom(seed: 5)
        var latencies: [Int] = []
        for id in 0..<2_000 as Range<UInt64> {
            let ms = Int.random(in: 1...1_000, using: &random)
            latencies.append(ms)
            var call = machine.started(id, isRepeatable: true, at: at(0))
            // A hedge wins the slow calls.
            let isHedged = ms > 800 && machine.due(&call, at: at(2_000)) != nil
            _ = machine.answered(&call, isHedged ? .second : .first, at: at(ms))
        }
        let exact = latencies.suffix(1_500).sorted()[1_425]
        let delayMs = Double(try #require(machine.delayNs)) / 1e6
        #expect(delayMs > 0.95 * Double(exact) && delayMs < 1.15 * Double(exact), "\(delayMs), \(exact)")
        // The target becomes ten times slower, and the old samples age out.
        for id in 0..<4_000 as Range<UInt64> {
            var call = machine.started(id, isRepeatable: false, at: at(0))
            _ = machine.answered(&call, .first, at: at(10_000))
        }
        let slow = try #require(machine.delayNs)
        #expect(slow >= 10_000_000_000 && slow < 11_300_000_000)
    }

    /// The histogram halves its counts every 1,000 responses, which must not turn hedging off.
    @Test(
        "request hedging starts once it has the minimum number of latency samples, and stays on",
        arguments: [1, 501, 1_000])
    func samples(least: Int) {
        var machine = Hedge(.init(isEnabled: true, samplesMin: least))
        machine.learn(least - 1, ms: 10)
        #expect(machine.delayNs == nil)
        for count in least...5_000 {
            machine.learn(1, ms: 1 + count % 500)
            #expect(machine.delayNs != nil, "after \(count)")
        }
    }

    @Test("a hedging configuration with samplesMin outside 1 to 1,000 fails a precondition")
    func samplesOutOfRange() async {
        await #expect(processExitsWith: .failure) { _ = HedgeMachine.Configuration(samplesMin: 1_001) }
        await #expect(processExitsWith: .failure) { _ = HedgeMachine.Configuration(samplesMin: 0) }
        await #expect(processExitsWith: .failure) {
            var configuration = HedgeMachine.Configuration()
            configuration.samplesMin = .max
            _ = HedgeMachine(configuration)
        }
        await #expect(processExitsWith: .success) { _ = HedgeMachine(.init(samplesMin: 1_000)) }
    }

    @Test("maximal and negative latencies do not overflow the hedge delay")
    func extremes() throws {
        var machine = Hedge(.init(isEnabled: true, samplesMin: 1, delayMsMin: .max))
        var call = machine.started(1, isRepeatable: true, at: LoopInstant(nanoseconds: 0))
        _ = machine.answered(&call, .first, at: LoopInstant(nanoseconds: .max))
        #expect(machine.delayNs == .max)
        #expect(machine.started(2, isRepeatable: true, at: at(1)).hedgeAt == nil)
        var back = Hedge(.init(isEnabled: true, samplesMin: 1, delayMsMin: 0))
        var earlier = back.started(1, isRepeatable: true, at: at(5))
        _ = back.answered(&earlier, .first, at: at(1))
        #expect(try #require(back.delayNs) <= 2_000)
    }
}
