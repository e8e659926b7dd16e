import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct WorkerPoolTests {
    /// The number of the worker that a wake starts, if any.
    private func wake(_ pool: inout WorkerPool) -> Int? {
        var started: Int?
        pool.wake { number in
            started = number
            return Task {}
        }
        return started
    }

    @Test func `several events start one worker, which may then start the next`() {
        var pool = WorkerPool(limit: 4)
        #expect([wake(&pool), wake(&pool)] == [0, nil])
        pool.woke()
        #expect(wake(&pool) == 1)
    }

    @Test func `a full pool starts a worker only once another has ended or streams`() {
        var pool = WorkerPool(limit: 1)
        #expect(wake(&pool) == 0)
        pool.woke()
        #expect(wake(&pool) == nil)
        pool.remove(0)
        #expect(wake(&pool) == 0)
        pool.woke()
        pool.streamingCount += 1
        #expect(wake(&pool) == 1)
    }

    @Test func `an abandoned worker frees its place, but keeps its number`() {
        var pool = WorkerPool(limit: 1)
        #expect(wake(&pool) == 0)
        pool.woke()
        pool.abandon(0, parserThreadOf: nil)
        #expect(wake(&pool) == 1)
    }
}
