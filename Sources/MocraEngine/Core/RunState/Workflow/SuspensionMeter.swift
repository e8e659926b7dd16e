import Synchronization

/// Counts a run's inputs that wait for approval, and tracks their earliest timeout.
final class SuspensionMeter: Sendable {
    private struct State {
        var waiting = 0
        var next: WallClockInstant?
        /// Counted only for an in-memory run. A persistent one has it in `StoredCounts`.
        var rejected = 0
    }

    /// Gets each change in the number of inputs that can be decided.
    let onChange: CallbackSlot<@Sendable (Int) -> Void> = CallbackSlot()
    private let state = Mutex(State())

    var waiting: Int { state.withLock { $0.waiting } }
    var rejected: Int { state.withLock { $0.rejected } }

    /// - Parameter undecidable: How many of them are for a step that the run no longer has.
    func began(_ inputs: [HeldInput], undecidable: Int = 0) {
        onChange.callback?(inputs.count - undecidable)
        state.withLock { state in
            state.waiting += inputs.count
            state.next = (inputs.map(\.until) + [state.next]).compactMap(\.self).min()
        }
    }

    /// Counts the inputs that a decision has released. Call it in the order in which the rows were changed.
    func ended(_ release: HeldRelease, of choice: HeldChoice, countsRejected: Bool = false) {
        state.withLock { state in
            state.waiting -= release.ended
            // Only `.due` examines all inputs. After `.one`, a stale `next` costs just one empty check.
            if case .due = choice { state.next = release.next }
            if countsRejected { state.rejected += release.rejected }
        }
        onChange.callback?(-release.ended)
    }

    func isDue(at now: WallClockInstant) -> Bool {
        state.withLock { $0.next.map { $0 <= now } ?? false }
    }
}
