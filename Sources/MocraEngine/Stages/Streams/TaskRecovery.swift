/// Keeps a task from being forgotten when the opening of its run ends one of its pages.
struct TaskRecovery: RecoveryStage {
    /// True for a task that has not started.
    func startsAgain(_ request: Request) -> Bool { TaskTag(request).map { $0.page == nil } ?? false }

    func buried(
        _ row: FrontierRow, at key: FrontierKey, _ kind: ErrorKind, _ message: String,
        _ batch: inout StoreBatch
    ) {
        TaskRows.putLost(row, at: key, kind, message, &batch)
    }
}
