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

    @Test func `an idle worker task exits once the last busy worker of its pool has ended`() async throws {
        #expect(try await resumes { pool in _ = pool.retires(1) })
    }

    @Test func `an idle worker task stops waiting once its pool is cancelled`() async throws {
        #expect(try await resumes { $0.cancelAll() })
    }

    @Test func `an idle worker task does not miss work that arrived while its pool was full`() async throws {
        #expect(try await resumes { pool in pool.wake { _ in Task {} } })
    }
}
