/// A node's request that a sink or downloader check whether it can work. A node checks during its warm-up,
/// and then repeats a failed check until it passes.
public struct ReadinessCheck: Sendable {
    /// Lets a check that observes `timeoutMs` give its own, more precise reason.
    private static let graceMs: Int = 1_000

    /// The time that the check may take, `warmup.timeout_ms`. A check that still runs one second after that
    /// is cancelled and counts as failed.
    public let timeoutMs: Int
    let allowsPrivate: Bool
    package let onWarning: @Sendable (String) -> Void

    package init(timeoutMs: Int, allowsPrivate: Bool, onWarning: @escaping @Sendable (String) -> Void) {
        self.timeoutMs = timeoutMs
        self.allowsPrivate = allowsPrivate
        self.onWarning = onWarning
    }

    /// Returns why the check failed, or nil. Abandons a check that ignores its time limit and cancellation.
    package func run(_ check: @escaping @Sendable (ReadinessCheck) async -> String?) async -> String? {
        let attempt = Task { await check(self) }
        defer { attempt.cancel() }
        return await withTaskCancellationHandler {
            await TimeLimit.result(withinMs: timeoutMs + Self.graceMs) { await attempt.value }
                ?? "no response within \(HumanText.duration(ms: timeoutMs))"
        } onCancel: {
            attempt.cancel()
        }
    }
}
