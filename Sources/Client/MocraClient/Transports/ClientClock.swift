internal import Synchronization

/// The clock of a client's deadlines, retries and limiters. The defaults use the system's.
package protocol ClientClock: GateClock {
    /// Throws once the clock has stopped.
    func wait(ms: Int) async throws
    func stop()
}

extension ClientClock {
    package var now: LoopInstant { .now() }

    package func wait(ms: Int) async throws { try await Task.sleep(for: .milliseconds(ms)) }

    package func wait(until time: LoopInstant) async throws { try await wait(ms: now.milliseconds(to: time)) }

    package func stop() {}
}

/// The clock of a client that never shuts down.
struct EndlessClock: ClientClock {}

/// Lets a shutdown end the waits before retries and reconnections.
final class StoppableClock: ClientClock {
    /// Nil once it has stopped.
    private let waits = Mutex<Set<Task<Void, any Error>>?>([])

    func wait(ms: Int) async throws {
        let sleep = Task { try await Task.sleep(for: .milliseconds(ms)) }
        if waits.withLock({ $0?.insert(sleep) == nil }) { sleep.cancel() }
        defer { waits.withLock { _ = $0?.remove(sleep) } }
        try await withTaskCancellationHandler {
            try await sleep.value
        } onCancel: {
            sleep.cancel()
        }
    }

    func stop() {
        for sleep in waits.withLock({ $0.take() }) ?? [] { sleep.cancel() }
    }
}
