// Changes each setting alone, and then uses what it configures. A trap fails the run.
import MocraMessaging
import Testing

private let counts = [1, 2, 3, 8, 30, 100, 5_000, 600_000, 1 << 32, .max]
private let shares = [0.001, 0.4, 0.5, 0.8, 0.999]
private let start = LoopInstant(nanoseconds: 1 << 40)

/// Copies of `base` that differ from it in one field.
private func variants<Root, Value>(
    of base: Root, _ fields: [WritableKeyPath<Root, Value>], _ values: [Value]
) -> [Root] {
    fields.flatMap { field in
        values.map { value in
            var copy = base
            copy[keyPath: field] = value
            return copy
        }
    }
}

@Suite("Backpressure: each setting changed alone")
struct BackpressureSettingsTests {
    @Test("a concurrency limit stays within its bounds")
    func concurrency() throws {
        typealias Settings = ConcurrencyLimitMachine.Configuration
        let created = counts.flatMap {
            [
                Settings(limitMin: $0), Settings(limitMax: $0), Settings(limitInitial: $0),
                Settings(restMs: $0),
            ]
        }
        let changed =
            variants(of: Settings(), [\.limitMax], counts)
            + variants(of: Settings(), [\.limitMin, \.limitInitial, \.restMs], [0] + counts)
        for settings in created + changed {
            var machine = ConcurrencyLimitMachine(settings)
            for round in 0..<50 {
                let ticket = machine.acquire()
                let outcome: ConcurrencyLimitMachine.Outcome =
                    round == 30 ? .overload : .answer(latencyNs: 900)
                machine.finished(try #require(ticket), outcome, at: start.advanced(byMs: round))
            }
            #expect(machine.limit >= min(settings.limitMin, 1_000_000), "\(settings)")
            #expect(machine.limit <= max(settings.limitMax, settings.limitMin), "\(settings)")
        }
    }

    @Test("a chosen bound holds, and a default gives way")
    func bounds() {
        #expect(ConcurrencyLimiter(.init(limitMax: 8)).limit == 8)
        #expect(ConcurrencyLimiter(.init(limitMin: 100, limitMax: 100)).limit == 100)
        #expect(ConcurrencyLimiter(.init(limitMin: 2_000)).limit == 2_000)
        #expect(ConcurrencyLimiter(.init(limitMin: 10, limitMax: 5)).limit == 5)
        #expect(CircuitBreakerMachine.Configuration(window: 3).failuresMin == 3)
        #expect(CircuitBreakerMachine.Configuration(failuresMin: 30).window == 30)
        #expect(CircuitBreakerMachine.Configuration(openMs: 600_000).openMsMax == 600_000)
        #expect(CircuitBreakerMachine.Configuration(openMsMax: 1_000).openMs == 1_000)
    }

    @Test("a circuit breaker opens when everything fails")
    func breaker() {
        let base = CircuitBreakerMachine.Configuration()
        let all =
            variants(of: base, [\.window, \.failuresMin, \.openMs, \.openMsMax, \.probesMax], [0] + counts)
            + variants(of: base, [\.failureRate], [0, 1] + shares)
        for settings in all {
            var machine = CircuitBreakerMachine(settings)
            for _ in 0..<64 {
                if case .pass(let ticket) = machine.admit(at: start) {
                    machine.ended(ticket, .failure, at: start)
                }
            }
            #expect(machine.state != .closed, "\(settings)")
        }
    }

    @Test("a retry budget allows a retry after enough requests")
    func budget() {
        let base = RetryBudget.Configuration()
        let all =
            variants(of: base, [\.ratio, \.perSecondMin], [0, 5, 1e300, .infinity] + shares)
            + variants(of: base, [\.windowMs], [0] + counts)
        for settings in all {
            var budget = RetryBudget(settings)
            #expect(budget.remaining(at: start) >= 0)
            for _ in 0..<10 { budget.began(at: start) }
            let isAllowed = budget.take(at: start)
            #expect(isAllowed, "\(settings)")
        }
    }

    @Test("a first failure is retried")
    func retries() {
        let base = RetryMachine.Configuration()
        let schedules = counts.flatMap { ms -> [RetrySchedule] in
            [
                .linear(stepMs: ms, maxMs: 9), .exponential(baseMs: ms, maxMs: .max),
                .fullJitter(baseMs: ms, maxMs: ms),
            ]
        }
        let all =
            variants(of: base, [\.retryAfterMsMax, \.target.retriesMax, \.target.budget.windowMs], counts)
            + variants(of: base, [\.target.schedule], schedules)
        for settings in all {
            var machine = RetryMachine(settings)
            for _ in 0..<10 { machine.began(at: start) }
            let decision = machine.failed(.init(blame: .target), retriesSoFar: 0, random: .max, at: start)
            if case .giveUp = decision { Issue.record("\(settings): \(decision)") }
        }
    }

    @Test("a hedging machine starts a call")
    func hedging() {
        let base = HedgeMachine.Configuration(isEnabled: true)
        let all =
            variants(of: base, [\.burst, \.delayMsMin], [0] + counts)
            + variants(of: base, [\.samplesMin], [1, 1_000])
            + variants(of: base, [\.quantile, \.budgetRatio], shares)
        for settings in all {
            var machine = HedgeMachine(settings)
            let call = machine.started(7, isRepeatable: true, at: start)
            #expect(call.id == 7)
        }
    }

    @Test("watermarks start pressure at the high mark, and end it below")
    func watermarks() {
        let base = WatermarkMachine.Configuration(messagesHigh: 100, bytesHigh: 1_000)
        for settings in variants(of: base, [\.messagesHigh, \.messagesLow, \.bytesHigh, \.bytesLow], counts) {
            var machine = WatermarkMachine(settings)
            let levels = [settings.messagesHigh, settings.messagesHigh, 0]
            #expect(levels.map { machine.level(messages: $0, bytes: 0) } == [.pressured, nil, .relieved])
        }
    }

    @Test("a queue delivers an element, and is not pressured when it is empty")
    func queues() {
        let base = QueueLimits(messagesMax: 4)
        let all =
            variants(of: base, [\.messagesMax, \.bytesMax], counts)
            + variants(of: base, [\.lanes], [2, 64]) + variants(of: base, [\.laneStride], [2, .max])
            + variants(of: base, [\.highWatermark, \.lowWatermark], [1] + shares)
        for limits in all {
            let queue = BoundedQueue<Int>(limits) { _ in 1 }
            _ = queue.trySend(7)
            #expect(queue.tryReceive() == 7, "\(limits)")
            #expect(!queue.isPressured, "\(limits)")
        }
    }

    @Test("a rate limiter gives a first turn")
    func rates() {
        for rate in [1e-300, 0.5, 1e12, .infinity] {
            for burst in [0] + counts {
                let limiter = RateLimiter(perSecond: rate, burst: burst)
                #expect(limiter.tryAcquire())
                limiter.setRate(perSecond: 1e-300, burst: burst)
                limiter.setRate(perSecond: .infinity)
            }
        }
    }

    @Test("a stream decoder reads a small message")
    func limits() throws {
        for limits in variants(of: MessagePackLimits(), [\.depthMax, \.lengthBytesMax, \.countMax], counts) {
            var stream = MessagePackStreamDecoder(MessagePackDecoder(limits: limits), messageBytesMax: .max)
            stream.append([0x91, 0xa1, 0x61])
            #expect(try stream.next([String].self) == ["a"])
        }
    }
}
