// How much of a run waits for a person, for those who only need the numbers.

import Synchronization

/// Counts inputs that wait, and knows when the next has waited long enough.
final class SuspensionMeter: Sendable {
    private struct State {
        var waiting = 0
        var next: WallClockInstant?
        /// Of a run that keeps nothing: a kept one has them in its counts.
        var rejected = 0
    }

    private let state = Mutex(State())

    var waiting: Int { state.withLock { $0.waiting } }
    var rejected: Int { state.withLock { $0.rejected } }

    func began(_ inputs: [HeldInput]) {
        state.withLock { state in
            state.waiting += inputs.count
            state.next = (inputs.map(\.until) + [state.next]).compactMap(\.self).min()
        }
    }

    /// In the order of what was done to the rows.
    func ended(_ release: HeldRelease, of choice: HeldChoice, countsRejected: Bool = false) {
        state.withLock { state in
            state.waiting -= release.ended
            // The look at all of them knows best; after one alone a moment that is over finds nothing.
            if case .due = choice { state.next = release.next }
            if countsRejected { state.rejected += release.rejected }
        }
    }

    func isDue(at now: WallClockInstant) -> Bool {
        state.withLock { $0.next.map { $0 <= now } ?? false }
    }
}
