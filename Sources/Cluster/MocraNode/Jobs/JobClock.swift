import MocraEngine
import MocraFastPath

/// Stores how much of its time limit a job on one node has used, so that a restart does not give it more.
enum JobClock {
    private static let interval: Duration = .seconds(2)

    /// Returns when the task is cancelled, or at once for a job without a limit.
    static func run(for record: RunRecord, on manager: isolated RunManager) async {
        guard manager.factory.job(of: record)?.settings.maxTimeMs != nil else { return }
        let startedAt = LoopInstant.now()
        while !Task.isCancelled {
            // The sleep fails once the engine has ended, and the run's end then stores the time.
            let isRunning = (try? await Task.sleep(for: interval)) != nil
            manager.table.note(record.id, usedMs: (record.usedMs ?? 0) + startedAt.milliseconds(to: .now()))
            if isRunning { manager.save(record.id) }
        }
    }
}
