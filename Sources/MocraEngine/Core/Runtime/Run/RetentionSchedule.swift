import MocraFastPath
import Synchronization

/// Starts a run's `Retention` once it can have expired rows. Most runs end before that.
///
/// Isolation: any thread.
final class RetentionSchedule: Sendable {
    private enum State {
        case waiting(until: LoopInstant, start: @Sendable () -> Task<Void, Never>?)
        case started(Task<Void, Never>?)
    }

    private let state: Mutex<State>

    init(_ writer: StoreWriter, _ frontier: FrontierStore, _ configuration: StoreConfiguration, isNew: Bool) {
        let start: @Sendable () -> Task<Void, Never>? = { Retention.begin(writer, frontier, configuration) }
        let keptMs = [configuration.crawlLogKeptMs, configuration.deadLettersKeptMs].compactMap(\.self).min()
        if isNew, let keptMs {
            state = Mutex(.waiting(until: LoopInstant.now().advanced(byMs: keptMs), start: start))
        } else {
            state = Mutex(.started(start()))
        }
    }

    func tick(at now: LoopInstant) {
        state.withLock { state in
            if case .waiting(let until, let start) = state, until <= now { state = .started(start()) }
        }
    }

    func stop() async {
        guard case .started(let task?) = state.withLock({ exchange(&$0, with: .started(nil)) }) else {
            return
        }
        task.cancel()
        await task.value
    }
}
