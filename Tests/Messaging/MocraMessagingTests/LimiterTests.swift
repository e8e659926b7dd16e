import MocraMessaging
import TestSupport
import Testing

@Suite("Limiters", .timeLimit(.minutes(5)))
struct LimiterTests {
    @Test("a rate limiter never lets tasks through faster than its rate")
    func rate() async throws {
        let limiter = RateLimiter(perSecond: 2_000)
        let start = ContinuousClock.now
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<8 { group.addTask { for _ in 0..<25 { try await limiter.wait() } } }
        }
        #expect(start.duration(to: .now) >= .microseconds(199 * 500))
    }

    @Test("a rate limiter's keys have separate bursts, and a cancelled task leaves the line")
    func keys() async throws {
        let limiter = RateLimiter(perSecond: 1e-6, burst: 2)
        for _ in 0..<2 { try await limiter.wait(for: "a") }
        let third = Task { try await limiter.wait(for: "a") }
        #expect(try await eventually { limiter.waitingCount == 1 })
        try await limiter.wait(for: "b")
        third.cancel()
        await #expect(throws: CancellationError.self) { try await third.value }
        #expect(limiter.waitingCount == 0)
    }

    @Test("a turn can be taken without waiting, while the burst lasts")
    func withoutWaiting() {
        let limiter = RateLimiter(perSecond: 1e-6, burst: 2)
        #expect((0..<3).map { _ in limiter.tryAcquire(for: "a") } == [true, true, false])
        #expect(limiter.tryAcquire(for: "b"))
    }

    @Test("a higher rate applies to the tasks that are already waiting")
    func faster() async throws {
        let limiter = RateLimiter(perSecond: 1e-6)
        try await limiter.wait()
        let tasks = (0..<3).map { _ in Task { try await limiter.wait() } }
        #expect(try await eventually { limiter.waitingCount == 3 })
        limiter.setRate(perSecond: 1_000)
        for task in tasks { try await task.value }
    }

    @Test("a lower rate applies to the next turn, and a change gives no free turn")
    func slower() async throws {
        let limiter = RateLimiter(perSecond: 1e-3)
        #expect(limiter.tryAcquire())
        limiter.setRate(perSecond: 1e-3)
        #expect(!limiter.tryAcquire())
        limiter.setRate(perSecond: 1_000)
        try await limiter.wait(for: "a")
        limiter.setRate(perSecond: 1e-6)
        #expect((0..<2).map { _ in limiter.tryAcquire(for: "b") } == [true, false])
    }

    @Test("permits go to waiting tasks in arrival order, and skip a cancelled one")
    func order() async throws {
        let limiter = ConcurrencyLimiter(.init(limitMax: 1, limitInitial: 1))
        let served = BoundedQueue<Int>(capacity: 4)
        let held = try await limiter.acquire()
        var tasks: [Task<Void, any Error>] = []
        for index in 0..<4 {
            let task = Task {
                let permit = try await limiter.acquire()
                try await served.send(index)
                permit.finish()
            }
            tasks.append(task)
            #expect(try await eventually { limiter.waitingCount == index + 1 })
        }
        tasks[1].cancel()
        held.finish()
        for task in tasks { _ = await task.result }
        #expect(served.tryReceiveBatch(max: 4) == [0, 2, 3])
    }

    @Test("an overload lowers the concurrency limit, and a dropped permit does not")
    func adapts() async throws {
        let limiter = ConcurrencyLimiter(.init(limitInitial: 20))
        _ = try await limiter.acquire()
        #expect(limiter.limit == 20)
        try await limiter.acquire().finish(overloaded: true)
        #expect(limiter.limit == 15)
        #expect(limiter.inFlight == 0)
    }

    @Test("cancelling tasks at arbitrary moments leaks no permit and no place in a line")
    func races() async {
        let rate = RateLimiter(perSecond: 50_000)
        let limiter = ConcurrencyLimiter(.init(limitMax: 2, limitInitial: 2))
        let tasks = (0..<600).map { _ in
            Task {
                try await rate.wait()
                let permit = try await limiter.acquire()
                await Task.yield()
                permit.finish()
            }
        }
        for index in stride(from: 0, to: tasks.count, by: 3) {
            _ = await tasks[index].result
            tasks[index + 2].cancel()
        }
        for task in tasks { _ = await task.result }
        #expect([limiter.inFlight, limiter.waitingCount, rate.waitingCount] == [0, 0, 0])
    }
}
