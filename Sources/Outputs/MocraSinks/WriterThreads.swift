import DequeModule
import Synchronization

/// The threads on which file sinks write. A sink has one only while it has work, so idle sinks cost none, and
/// one that blocks holds up no other.
///
/// Isolation: any thread.
final class WriterThreads: Sendable {
    /// Returns whether it is to run again.
    typealias Job = @Sendable () -> Bool

    private struct State {
        var idle: [NamedThread] = []
        var busyCount = 0
        var jobs = Deque<Job>()
    }

    static let shared = WriterThreads()

    /// Further jobs wait. Concurrent syncs share the file system's journal commits.
    private static let busyMax = 128
    private static let idleMax = 32

    private let state = Mutex(State())

    func run(_ job: @escaping Job) {
        let (starts, idle) = state.withLock { state -> (Bool, NamedThread?) in
            guard state.busyCount < Self.busyMax else {
                state.jobs.append(job)
                return (false, nil)
            }
            state.busyCount += 1
            return (true, state.idle.popLast())
        }
        guard starts else { return }
        let thread = idle ?? NamedThread(name: "mocra-sink")
        thread.post { [self] in
            var job: Job? = job
            while let current = job { job = next(for: thread, after: current() ? current : nil) }
        }
    }

    /// The next job in turn. Without one, the thread becomes idle or ends.
    private func next(for thread: NamedThread, after unfinished: Job?) -> Job? {
        state.withLock { state in
            if let unfinished { state.jobs.append(unfinished) }
            if let job = state.jobs.popFirst() { return job }
            state.busyCount -= 1
            if state.idle.count < Self.idleMax { state.idle.append(thread) } else { thread.stop() }
            return nil
        }
    }
}
