// Schedules, Retry-After, attempts and budgets by blame, with virtual time and chosen random numbers.

import MocraMessaging
import TestSupport
import Testing

private func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }

@Suite("Retries")
struct RetryMachineTests {
    @Test(
        "each retry schedule gives its expected delay, up to its maximum",
        arguments: [
            (RetrySchedule.none, 5, 0), (.linear(stepMs: 100, maxMs: 450), 0, 100),
            (.linear(stepMs: 100, maxMs: 450), 3, 400), (.linear(stepMs: 100, maxMs: 450), 4, 450),
            (.exponential(baseMs: 100, maxMs: 1_000), 0, 100),
            (.exponential(baseMs: 100, maxMs: 1_000), 3, 800),
            (.exponential(baseMs: 100, maxMs: 1_000), 4, 1_000),
            (.exponential(baseMs: 100, maxMs: 50), 0, 50),
            // Extreme and negative values.
            (.exponential(baseMs: 1, maxMs: .max), .max, .max), (.exponential(baseMs: 0, maxMs: 9), .max, 0),
            (.exponential(baseMs: .max, maxMs: .max), 1, .max),
            (.exponential(baseMs: .max, maxMs: .max), 0, .max),
            (.exponential(baseMs: 3, maxMs: .max), 61, 3 << 61),
            (.exponential(baseMs: 3, maxMs: .max), 62, .max),
            (.linear(stepMs: .max, maxMs: .max), .max, .max), (.linear(stepMs: 7, maxMs: .max), .max, .max),
            (.linear(stepMs: 1, maxMs: 9), -3, 1), (.exponential(baseMs: 5, maxMs: 9), .min, 5),
            (.linear(stepMs: -1, maxMs: -9), 4, 0), (.exponential(baseMs: -1, maxMs: -9), 4, 0),
        ] as [(RetrySchedule, Int, Int)])
    func schedules(schedule: RetrySchedule, retry: Int, expected: Int) {
        for random in [0, 1, .max] as [UInt64] {
            #expect(schedule.waitMs(retry: retry, random: random) == expected)
        }
    }

    @Test("a retry delay with full jitter is uniform from zero to the backoff ceiling, inclusive")
    func fullJitter() {
        let schedule = RetrySchedule.fullJitter(baseMs: 100, maxMs: 1_000)
        #expect(schedule.waitMs(retry: 1, random: 0) == 0)
        #expect(schedule.waitMs(retry: 1, random: .max) == 200)
        #expect(schedule.waitMs(retry: .max, random: .max) == 1_000)
        #expect(RetrySchedule.fullJitter(baseMs: .max, maxMs: .max).waitMs(retry: 9, random: .max) == .max)
        var random = SeededRandom(seed: 3)
        var counts = [Int](repeating: 0, count: 11)
        for _ in 0..<22_000 {
            counts[RetrySchedule.fullJitter(baseMs: 10, maxMs: 10).waitMs(retry: 0, random: random.next())] +=
                1
        }
        // Each count has a mean of 2,000 and a standard deviation of 43.
        for count in counts { #expect((1_800...2_200).contains(count)) }
    }

    private let simple = RetryMachine.Configuration(
        target: .init(schedule: .linear(stepMs: 100, maxMs: 1_000), retriesMax: 3),
        path: .init(schedule: .none, retriesMax: 2), us: .init(schedule: .none, retriesMax: 1),
        retryAfterMsMax: 5_000)

    @Test("the retry policy gives up with a reason if a failure is not retryable or attempts run out")
    func reasons() {
        var machine = RetryMachine(simple)
        typealias Failure = RetryMachine.Failure
        func decide(_ failure: Failure, _ retries: Int) -> RetryMachine.Decision {
            machine.failed(failure, retriesSoFar: retries, random: 0, at: at(0))
        }
        #expect(decide(Failure(blame: .target, isRetryable: false), 0) == .giveUp(.notRetryable))
        #expect(decide(Failure(blame: .target, isRepeatable: false), 0) == .giveUp(.notRepeatable))
        #expect(decide(Failure(blame: .target), 3) == .giveUp(.attempts))
        #expect(decide(Failure(blame: .target), .max) == .giveUp(.attempts))
        #expect(decide(Failure(blame: .target), 2) == .after(ms: 300))
        #expect(decide(Failure(blame: .path), 1) == .after(ms: 0))
        #expect(decide(Failure(blame: .path), 2) == .giveUp(.attempts))
        #expect(decide(Failure(blame: .us), 1) == .giveUp(.attempts))
    }

    @Test("Retry-After sets the minimum delay, and an excessive one ends the retries")
    func retryAfter() {
        var machine = RetryMachine(simple)
        func decide(_ retryAfterMs: Int?) -> RetryMachine.Decision {
            machine.failed(
                .init(blame: .target, retryAfterMs: retryAfterMs), retriesSoFar: 0, random: 0, at: at(0))
        }
        #expect(decide(nil) == .after(ms: 100))
        #expect(decide(50) == .after(ms: 100))
        #expect(decide(5_000) == .after(ms: 5_000))
        #expect(decide(5_001) == .giveUp(.retryAfter(ms: 5_001)))
        #expect(decide(.max) == .giveUp(.retryAfter(ms: .max)))
        #expect(decide(.min) == .after(ms: 100))
    }

    @Test("local and network failures do not use up the retry budget for server failures")
    func blame() {
        let scarce = RetryBudget.Configuration(ratio: 0, perSecondMin: 0.3, windowMs: 10_000)
        var machine = RetryMachine(
            .init(
                target: .init(schedule: .none, retriesMax: 9, budget: scarce),
                path: .init(schedule: .none, retriesMax: 9, budget: scarce),
                us: .init(schedule: .none, retriesMax: 9, budget: scarce)))
        for blame in [Blame.us, .path] {
            for _ in 0..<3 {
                #expect(
                    machine.failed(.init(blame: blame), retriesSoFar: 0, random: 0, at: at(1))
                        == .after(ms: 0))
            }
            #expect(
                machine.failed(.init(blame: blame), retriesSoFar: 0, random: 0, at: at(1))
                    == .giveUp(.budget(blame)))
        }
        #expect(machine.remaining(.target, at: at(1)) == 3)
        // A failure that is not retried uses no budget either.
        _ = machine.failed(.init(blame: .target), retriesSoFar: 9, random: 0, at: at(1))
        _ = machine.failed(.init(blame: .target, isRetryable: false), retriesSoFar: 0, random: 0, at: at(1))
        #expect(machine.remaining(.target, at: at(1)) == 3)
    }

    @Test("a 20% retry budget limits the extra requests to a failing server to about 20%")
    func outage() {
        var machine = RetryMachine(
            .init(target: .init(schedule: .none, retriesMax: 3, budget: .init(ratio: 0.2, perSecondMin: 1))))
        var attempts = 0
        // 100 requests/s for a minute. Each attempt fails at once.
        for index in 0..<6_000 {
            let now = at(index * 10)
            machine.began(at: now)
            attempts += 1
            for retry in 0... {
                let decision = machine.failed(
                    .init(blame: .target), retriesSoFar: retry, random: 0, at: now)
                guard case .after = decision else { break }
                attempts += 1
            }
        }
        // The retries are 20% of the requests, plus one per second, plus the first window's allowance.
        #expect((7_000...7_300).contains(attempts), "\(attempts)")
    }
}

@Suite("Retry budget")
struct RetryBudgetTests {
    @Test("requests add to a retry budget and retries spend it, within a sliding window")
    func window() {
        var budget = RetryBudget(.init(ratio: 0.5, perSecondMin: 0, windowMs: 1_000))
        #expect(budget.take(at: at(0)) == false)
        budget.began(at: at(0))
        // One request earns only half a retry.
        #expect(budget.take(at: at(0)) == false)
        for _ in 0..<3 { budget.began(at: at(50)) }
        #expect(budget.remaining(at: at(50)) == 2)
        let first = budget.take(at: at(60))
        let second = budget.take(at: at(60))
        let third = budget.take(at: at(60))
        #expect(first && second && !third)
        // Those requests and retries were in the window's first tenth, so they still count at 999 ms.
        #expect(budget.remaining(at: at(999)) == 0)
        budget.began(at: at(999))
        budget.began(at: at(999))
        #expect(budget.remaining(at: at(999)) == 1)
        #expect(budget.remaining(at: at(1_000)) == 1)
        #expect(budget.remaining(at: at(3_000)) == 0)
    }

    @Test("the retry budget tolerates a clock that stops, goes back or reaches its maximum")
    func clocks() {
        var budget = RetryBudget(.init(ratio: 1, perSecondMin: 0, windowMs: 10))
        budget.began(at: at(100))
        #expect(budget.remaining(at: at(0)) == 1)
        budget.began(at: at(0))
        #expect(budget.remaining(at: at(100)) == 2)
        let last = LoopInstant(nanoseconds: .max)
        #expect(budget.remaining(at: last) == 0)
        budget.began(at: last)
        #expect(budget.take(at: last) == true)
        #expect(budget.take(at: last) == false)
        var large = RetryBudget(.init(ratio: 1e300, perSecondMin: 1e300, windowMs: 86_400_000))
        large.began(at: at(1))
        #expect(large.remaining(at: at(1)) > 1_000_000)
    }

    @Test(
        "under random requests and failures, retries never exceed the sliding-window budget",
        arguments: TestSize.first(3, of: 0..<10 as Range<UInt64>))
    func promises(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let ratio = Double.random(in: 0...1, using: &random)
        let perSecond = Double.random(in: 0...20, using: &random)
        var budget = RetryBudget(.init(ratio: ratio, perSecondMin: perSecond, windowMs: 1_000))
        var requests: [Int] = []
        var retries: [Int] = []
        var nowMs = 0
        var refused = 0
        for _ in 0..<10_000 {
            nowMs += Int.random(in: 0...9, using: &random)
            let remaining = budget.remaining(at: at(nowMs))
            #expect(remaining >= 0)
            if Int.random(in: 0..<3, using: &random) > 0 {
                budget.began(at: at(nowMs))
                requests.append(nowMs)
            } else {
                let taken = budget.take(at: at(nowMs))
                #expect(taken == (remaining > 0), "seed \(seed)")
                if taken { retries.append(nowMs) } else { refused += 1 }
            }
            guard taken(retries, nowMs) else { continue }
            // Compares the retries in 90% of a window with the requests in a whole one.
            let spent = retries.reversed().prefix { $0 > nowMs - 900 }.count
            let earned = requests.reversed().prefix { $0 > nowMs - 1_000 }.count
            #expect(
                Double(spent) <= ratio * Double(earned) + perSecond + 1e-3,
                "seed \(seed), \(nowMs) ms: \(spent) of \(earned)")
        }
        #expect(!retries.isEmpty || ratio + perSecond < 0.01)
        #expect(refused > 0 || ratio > 0.4 || perSecond > 10)
    }

    private func taken(_ retries: [Int], _ nowMs: Int) -> Bool { retries.last == nowMs }
}
