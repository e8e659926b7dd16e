import MocraFastPath

/// Lets periodic tasks wake together, which saves thread switches and lets them share work.
package enum Ticks {
    /// Differs between processes, so that nodes do not wait a whole period for each other's steps.
    private static let phaseNs: UInt64 = .random(in: 0..<1_000_000_000)

    /// Sleeps for at most one period, until the process's next tick. Throws if the task is cancelled.
    package static func next(every period: Duration) async throws {
        let periodNs = UInt64(period / .nanoseconds(1))
        try await Task.sleep(
            for: .nanoseconds(periodNs - (LoopInstant.now().nanoseconds + phaseNs) % periodNs))
    }
}
