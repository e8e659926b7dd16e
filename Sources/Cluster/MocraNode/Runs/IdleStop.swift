import Logging
import MocraEngine
import MocraFastPath

extension RunManager {
    /// Returns true once nothing has run or waited for `crawler.idle_stop_secs`; false when it is cancelled.
    func idlesTooLong(unless expectsWork: @Sendable () async -> Bool) async -> Bool {
        var since = LoopInstant.now()
        while !Task.isCancelled {
            preconditionIsolated()
            let limitMs = setup.configuration.crawler.idleStopMs
            if !tasks.isEmpty || table.waitingCount > 0 { since = .now() }
            if limitMs > 0, await expectsWork() { since = .now() }
            // A run may have started and ended between two checks.
            since = max(since, endedAt)
            if limitMs > 0, since.milliseconds(to: .now()) >= limitMs {
                log.info("the node has been idle for \(limitMs / 1_000) s (crawler.idle_stop_secs)")
                return true
            }
            // A cancelled task does not sleep, and the loop ends.
            try? await Task.sleep(for: .seconds(1))
        }
        return false
    }
}
