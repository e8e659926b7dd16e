import TestSupport
import Testing

@testable import MocraEngine

@Suite struct WorkerPoolTests {
    /// Whether one of the pool's two workers runs again, if `event` happens just before it parks.
    private func resumes(after event: (inout WorkerPool) -> Void) async throws -> Bool {
        var started = WorkerPool(limit: 2)
        for _ in 0..<2 { started.wake { _ in Task {} } }
        let retires = started.retires(0)
        try #require(!retires)
        event(&started)
        let (pool, isResumed) = (Locked(started), Locked(false))
        Task {
            unsafe await withUnsafeContinuation { continuation in
                pool.update { unsafe $0.park(.init(continuation: continuation)) }
            }
            isResumed.set(true)
        }
        return try await eventually { isResumed.value }
    }

    @Test func `a worker does not park after the last busy one has ended`() async throws {
        #expect(try await resumes { pool in _ = pool.retires(1) })
    }

    @Test func `a worker does not park after the close`() async throws {
        #expect(try await resumes { $0.cancelAll() })
    }

    @Test func `a worker does not park after work that found the pool at its limit`() async throws {
        #expect(try await resumes { pool in pool.wake { _ in Task {} } })
    }
}
