import Synchronization

/// Broadcasts a run's events to its listeners, and never waits for one.
///
/// Isolation: any thread. Cost: one atomic load without listeners.
package final class EventBus: Sendable {
    private struct Listener {
        let events: AsyncStream<CrawlEvent>.Continuation
        var lost = 0

        mutating func tell(_ event: CrawlEvent) {
            if lost > 0 {
                guard case .enqueued = events.yield(.lost(lost)) else {
                    lost += 1
                    return
                }
                lost = 0
            }
            if case .dropped = events.yield(event) { lost += 1 }
        }
    }

    private struct State {
        var listeners: [Int: Listener] = [:]
        var made = 0
        var isClosed = false
    }

    private let state = Mutex(State())
    private let isHeard = Atomic(false)

    package init() {}

    /// A stream of future events. It buffers up to `limit`, and drops further ones.
    package func listen(buffering limit: Int) -> AsyncStream<CrawlEvent> {
        let (stream, events) = AsyncStream.makeStream(
            of: CrawlEvent.self, bufferingPolicy: .bufferingOldest(max(1, limit)))
        let number = state.withLock { state -> Int? in
            guard !state.isClosed else { return nil }
            state.made += 1
            state.listeners[state.made] = Listener(events: events)
            return state.made
        }
        guard let number else {
            events.finish()
            return stream
        }
        isHeard.store(true, ordering: .relaxed)
        events.onTermination = { [weak self] _ in self?.leave(number) }
        return stream
    }

    private func leave(_ number: Int) {
        let isEmpty = state.withLock { state in
            state.listeners[number] = nil
            return state.listeners.isEmpty
        }
        if isEmpty { isHeard.store(false, ordering: .relaxed) }
    }

    func tell(_ event: @autoclosure () -> CrawlEvent) {
        guard isHeard.load(ordering: .relaxed) else { return }
        let event = event()
        state.withLock { state in
            for number in state.listeners.keys { state.listeners[number]?.tell(event) }
        }
    }

    /// Finishes all streams.
    package func close() {
        let listeners = state.withLock { state in
            state.isClosed = true
            defer { state.listeners = [:] }
            return state.listeners.values.map(\.events)
        }
        // Outside the lock, because finishing a stream calls `leave`.
        for events in listeners { events.finish() }
    }
}
