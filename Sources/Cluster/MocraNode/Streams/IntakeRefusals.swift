import Logging
import MocraFastPath
import Synchronization

/// The streams that have refused their latest batch, for the log and the readiness check.
///
/// Isolation: any thread.
final class IntakeRefusals: Sendable {
    /// A stream is logged at most this often, and counts as refusing for this long after a refusal.
    private static let intervalMs: Int = 30_000

    private let streams: Mutex<[NodeStreams.Name: (refusedAt: LoopInstant?, loggedAt: LoopInstant)]> = Mutex(
        [:])

    var count: Int {
        let since = LoopInstant.now()
        return streams.withLock { streams in
            streams.values.count { $0.refusedAt?.milliseconds(to: since) ?? .max < Self.intervalMs }
        }
    }

    /// - Parameter reason: Nil if the stream has taken the batch.
    func note(_ reason: String?, for name: NodeStreams.Name, _ log: Logger) {
        guard let reason else { return streams.withLock { if !$0.isEmpty { $0[name]?.refusedAt = nil } } }
        let now = LoopInstant.now()
        let isDue = streams.withLock { streams in
            if let loggedAt = streams[name]?.loggedAt, loggedAt.milliseconds(to: now) < Self.intervalMs {
                streams[name]?.refusedAt = now
                return false
            }
            streams = streams.filter { $0.value.loggedAt.milliseconds(to: now) < 2 * Self.intervalMs }
            streams[name] = (now, now)
            return true
        }
        guard isDue else { return }
        let account = name.account.isEmpty ? "" : " of account \(name.account.debugDescription)"
        log.warning("tasks\(account) for module \(name.module) are waiting: \(reason)")
    }
}
