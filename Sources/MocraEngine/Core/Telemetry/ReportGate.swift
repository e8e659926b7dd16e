import Synchronization

/// Keeps a run from closing while calls such as progress reports visit its lanes, whose threads end with it.
package final class ReportGate: Sendable {
    private struct State {
        var count = 0
        var isClosed = false
        var closing: CheckedContinuation<Void, Never>?
    }

    private let state = Mutex(State())

    /// Runs `report`, or returns nil if the gate is closed.
    package func pass<Report: Sendable>(_ report: () async -> Report) async -> Report? {
        let isOpen = state.withLock { state in
            if !state.isClosed { state.count += 1 }
            return !state.isClosed
        }
        guard isOpen else { return nil }
        let result = await report()
        let closing = state.withLock { state in
            state.count -= 1
            return state.count == 0 ? state.closing.take() : nil
        }
        closing?.resume()
        return result
    }

    /// Refuses new calls, and waits for those in flight. Call it only once.
    func close() async {
        await withCheckedContinuation { continuation in
            let isEmpty = state.withLock { state in
                state.isClosed = true
                if state.count > 0 { state.closing = continuation }
                return state.count == 0
            }
            if isEmpty { continuation.resume() }
        }
    }
}
