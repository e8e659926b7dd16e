#if Portable
internal import Dispatch
internal import NIOCore
internal import Synchronization

/// Runs blocking lookups on a bounded number of threads, in arrival order.
///
/// On Linux, Swift's tasks share the few threads of the global queues. A serial queue gets one of its own.
final class LookupThreads: Sendable {
    private static let countMax: Int = 64

    private struct Job {
        let run: @Sendable () -> Void
    }

    private struct State {
        var count: Int = 0
        var waiting: CircularBuffer<Job> = []
    }

    private let state: Mutex<State> = Mutex(State())

    func run<Value: Sendable>(_ work: @escaping @Sendable () -> Value) async -> Value {
        await withCheckedContinuation { continuation in
            let needsThread: Bool = state.withLock { state in
                state.waiting.append(Job { continuation.resume(returning: work()) })
                guard state.count < Self.countMax else { return false }
                state.count += 1
                return true
            }
            guard needsThread else { return }
            DispatchQueue(label: "mocra.client.lookups").async {
                while let job = self.takeJob() { job.run() }
            }
        }
    }

    /// After nil, the calling thread no longer counts.
    private func takeJob() -> Job? {
        state.withLock { state in
            if state.waiting.isEmpty { state.count -= 1 }
            return state.waiting.popFirst()
        }
    }
}
#endif
