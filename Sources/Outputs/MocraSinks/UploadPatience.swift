package import MocraFastPath
import Synchronization

/// Tells a persistent run's uploads to wait for their store until the run is interrupted, and tells the run
/// which of them then gave up.
///
/// Isolation: any thread.
package final class UploadPatience: Sendable {
    private struct State {
        var interruptedAt: LoopInstant?
        var abandoned: [SinkError] = []
    }

    package let isNewRun: Bool
    /// As `SinkContext.reportTrouble`, for saved files.
    package let reportTrouble: (@Sendable (String?) -> Void)?
    private let state: Mutex<State> = Mutex(State())

    package init(isNewRun: Bool, reportTrouble: (@Sendable (String?) -> Void)?) {
        self.isNewRun = isNewRun
        self.reportTrouble = reportTrouble
    }

    /// It is in the future until a run's time limit has passed.
    package var interruptedAt: LoopInstant? { state.withLock { $0.interruptedAt } }

    package func interrupt(at instant: LoopInstant = .now()) {
        state.withLock { $0.interruptedAt = min($0.interruptedAt ?? instant, instant) }
    }

    /// The errors with which uploads have ended because of the interruption. A resume repeats them.
    package var abandoned: [SinkError] { state.withLock { $0.abandoned } }

    package func abandon(with error: SinkError) {
        state.withLock { if !$0.abandoned.contains(error) { $0.abandoned.append(error) } }
    }
}
