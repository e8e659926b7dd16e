// Checks the invariants of the backpressure machines over a million random steps. The clock jumps, stops and
// goes back, and responses arrive late, early or never.

import MocraMessaging
import TestSupport
import Testing

private let seeds = 0..<5 as Range<UInt64>

@Suite("Backpressure: random steps")
struct BackpressureModelTests {
    /// Usually advances the clock a little. Rarely, it jumps far ahead or goes back.
    private static func move(_ now: inout UInt64, _ random: inout SeededRandom) {
        switch Int.random(in: 0..<1_000, using: &random) {
        case 0: now &+= UInt64.random(in: 0...200_000_000_000, using: &random)
        case 1: now -= min(now, UInt64.random(in: 0...5_000_000_000, using: &random))
        default: now &+= UInt64.random(in: 0...20_000_000, using: &random)
        }
    }

    /// Runs 60,000 steps per seed.
    @Test(
        "under random load, the adaptive concurrency limit stays in bounds and is never exceeded",
        arguments: seeds)
    func concurrency(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let limitMin = Int.random(in: 1...5, using: &random)
        let limitMax = limitMin + Int.random(in: 0...300, using: &random)
        let initial = Int.random(in: limitMin...limitMax, using: &random)
        var machine = ConcurrencyLimitMachine(
            .init(limitMin: limitMin, limitMax: limitMax, limitInitial: initial))
        var open: [ConcurrencyLimitMachine.Ticket] = []
        var now: UInt64 = 0
        var (changes, lowest, highest) = (0, initial, initial)
        for step in 0..<60_000 {
            Self.move(&now, &random)
            let before = machine.limit
            // Alternates long periods of high and low demand.
            let isBusy = step / 3_000 % 3 != 2
            if Int.random(in: 0..<100, using: &random) < (isBusy ? 60 : 40) {
                let wasFree = machine.inFlight < machine.limit
                let ticket = machine.acquire()
                if let ticket { open.append(ticket) }
                guard (ticket != nil) == wasFree, machine.limit == before else {
                    Issue.record("seed \(seed), step \(step): acquired \(ticket != nil)")
                    return
                }
            } else if let index = open.indices.randomElement(using: &random) {
                let ticket = open.remove(at: index)
                machine.finished(
                    ticket, outcome(step, open.count, &random), at: LoopInstant(nanoseconds: now))
            }
            let isSound =
                (limitMin...limitMax).contains(machine.limit) && machine.inFlight == open.count
                && (machine.inFlight <= machine.limit || machine.limit <= before)
                && machine.baseLatencyNs != 0
            guard isSound else {
                Issue.record("seed \(seed), step \(step): limit \(machine.limit), \(open.count) in flight")
                return
            }
            if machine.limit != before { changes += 1 }
            lowest = min(lowest, machine.limit)
            highest = max(highest, machine.limit)
        }
        // A limit that never changed would pass the checks above.
        #expect(changes > 20 || limitMin == limitMax, "seed \(seed): \(changes), \(lowest)...\(highest)")
    }

    private func outcome(
        _ step: Int, _ load: Int, _ random: inout SeededRandom
    ) -> ConcurrencyLimitMachine.Outcome {
        switch Int.random(in: 0..<200, using: &random) {
        case 0: return .unknown
        case 1: return .answer(latencyNs: [0, 1, .max].randomElement(using: &random)!)
        case 2 where step / 7_000 % 2 == 0: return .overload
        default:
            let queue = UInt64(max(load - 20, 0)) * 1_000_000
            return .answer(latencyNs: 20_000_000 + queue + random.next() % 10_000_000)
        }
    }

    /// Runs 50,000 steps per seed.
    @Test(
        "under random failures, retries stay within their budgets and delays within their bounds",
        arguments: seeds)
    func retries(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let schedules: [RetrySchedule] = [
            .none, .linear(stepMs: 7, maxMs: 500), .exponential(baseMs: 3, maxMs: 500),
            .fullJitter(baseMs: 3, maxMs: 500),
        ]
        func policy(_ random: inout SeededRandom) -> RetryMachine.Policy {
            .init(
                schedule: schedules.randomElement(using: &random)!,
                retriesMax: Int.random(in: 6...10, using: &random),
                budget: .init(
                    ratio: Double.random(in: 0...0.1, using: &random),
                    perSecondMin: Double.random(in: 0...1, using: &random)))
        }
        var machine = RetryMachine(
            .init(
                target: policy(&random), path: policy(&random), us: policy(&random), retryAfterMsMax: 1_000))
        var now: UInt64 = 0
        var (given, refused) = (0, 0)
        for step in 0..<50_000 {
            Self.move(&now, &random)
            let instant = LoopInstant(nanoseconds: now)
            if Bool.random(using: &random) {
                machine.began(at: instant)
                continue
            }
            let blame = Blame.allCases.randomElement(using: &random)!
            let before = Blame.allCases.map { machine.remaining($0, at: instant) }
            let retryAfter = Int.random(in: 0..<10, using: &random) == 0 ? Int(random.next() % 2_000) : nil
            let decision = machine.failed(
                .init(blame: blame, isRetryable: random.next() % 10 > 0, retryAfterMs: retryAfter),
                retriesSoFar: Int(random.next() % 12), random: random.next(), at: instant)
            let after = Blame.allCases.map { machine.remaining($0, at: instant) }
            let spent = zip(before, after).map { $0 - $1 }
            var expected = [0, 0, 0]
            switch decision {
            case .after(let ms):
                given += 1
                expected[Blame.allCases.firstIndex(of: blame)!] = 1
                guard (max(retryAfter ?? 0, 0)...1_000).contains(ms) else {
                    Issue.record("seed \(seed), step \(step): waits \(ms) ms")
                    return
                }
            case .giveUp(.budget(let named)):
                refused += 1
                guard named == blame, before[Blame.allCases.firstIndex(of: blame)!] == 0 else {
                    Issue.record("seed \(seed), step \(step): refused with \(before)")
                    return
                }
            case .giveUp: break
            }
            guard spent == expected, after.allSatisfy({ $0 >= 0 }) else {
                Issue.record("seed \(seed), step \(step): \(decision) spent \(spent)")
                return
            }
        }
        #expect(given > 100 && refused > 100, "seed \(seed): \(given) given, \(refused) refused")
    }

    /// Runs 50,000 steps per seed.
    @Test(
        "under random events, each hedged request completes once and hedging stays within its budget",
        arguments: seeds)
    func hedges(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let ratio = Double.random(in: 0.01...0.3, using: &random)
        var machine = HedgeMachine(
            .init(isEnabled: true, budgetRatio: ratio, burst: 20, samplesMin: 30, delayMsMin: 0))
        var open: [HedgeMachine.Call] = []
        var now: UInt64 = 0
        var (started, sent, won, failed) = (0, 0, 0, 0)
        for step in 0..<50_000 {
            Self.move(&now, &random)
            let instant = LoopInstant(nanoseconds: now)
            let choice = Int.random(in: 0..<10, using: &random)
            if open.count < 3 || (choice < 3 && open.count < 30) {
                started += 1
                open.append(
                    machine.started(UInt64(started), isRepeatable: random.next() % 4 > 0, at: instant))
                continue
            }
            let index = open.indices.randomElement(using: &random)!
            let copy = Bool.random(using: &random) ? HedgeMachine.Copy.first : .second
            let action =
                choice < 6
                ? machine.due(&open[index], at: instant)
                : choice < 9
                    ? machine.answered(&open[index], copy, at: instant)
                    : machine.failed(&open[index], copy)
            let id = open[index].id
            switch action {
            case .hedge(id):
                sent += 1
            case .win(id, copy, let other) where other != copy:
                won += 1
                // Events after the call has ended have no effect.
                var over = open.remove(at: index)
                guard machine.due(&over, at: instant) == nil,
                    machine.answered(&over, .first, at: instant) == nil,
                    machine.answered(&over, .second, at: instant) == nil,
                    machine.failed(&over, .first) == nil
                else {
                    Issue.record("seed \(seed), step \(step): a call that is over goes on")
                    return
                }
            case .fail(id, copy):
                failed += 1
                open.remove(at: index)
            case nil: break
            default:
                Issue.record("seed \(seed), step \(step): \(action!) of call \(id)")
                return
            }
            guard machine.copiesLeft >= 0, Double(sent) <= Double(started) * ratio + 1e-6 else {
                Issue.record("seed \(seed), step \(step): \(sent) copies of \(started)")
                return
            }
        }
        #expect(won + failed + open.count == started)
        #expect(sent > 50, "seed \(seed): \(sent) copies of \(started)")
    }

    /// Runs 40,000 steps per seed, with one breaker and one limiter for the same target.
    @Test(
        "a call that the circuit breaker refuses leaks no slot of the concurrency limiter", arguments: seeds)
    func together(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var breaker = CircuitBreakerMachine(
            .init(failuresMin: 5, openMs: 50, openMsMax: 500, probesMax: 2))
        var limiter = ConcurrencyLimitMachine(.init(limitMax: 50, limitInitial: 10))
        var open: [(CircuitBreakerMachine.Ticket, ConcurrencyLimitMachine.Ticket)] = []
        var now: UInt64 = 0
        var (calls, refusals) = (0, 0)
        for step in 0..<40_000 {
            now += UInt64.random(in: 0...3_000_000, using: &random)
            let instant = LoopInstant(nanoseconds: now)
            if Bool.random(using: &random), let place = limiter.acquire() {
                switch breaker.admit(at: instant) {
                case .pass(let ticket):
                    calls += 1
                    open.append((ticket, place))
                case .refuse:
                    refusals += 1
                    limiter.finished(place, .unknown, at: instant)
                }
            } else if let index = open.indices.randomElement(using: &random) {
                let (ticket, place) = open.remove(at: index)
                let fails = random.next() % 100 < (step / 4_000 % 2 == 0 ? 2 : 70)
                breaker.ended(ticket, fails ? .failure : .success, at: instant)
                limiter.finished(
                    place, fails ? .overload : .answer(latencyNs: 1_000_000 + random.next() % 1_000),
                    at: instant)
            }
            guard limiter.inFlight == open.count, (1...50).contains(limiter.limit) else {
                Issue.record("seed \(seed), step \(step): \(limiter.inFlight) of \(limiter.limit)")
                return
            }
        }
        #expect(calls > 1_000 && refusals > 100, "seed \(seed): \(calls) calls, \(refusals) refusals")
    }
}
