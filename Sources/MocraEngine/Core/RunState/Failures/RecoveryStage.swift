/// A feature's part in the opening of a run, which dead-letters pages before the pipeline exists: those that
/// keep crashing the process, and those of a step that was removed.
package protocol RecoveryStage: Sendable {
    /// Whether a request of a removed step begins again at the first step, instead of becoming a dead letter.
    func startsAgain(_ request: Request) -> Bool

    /// Adds rows to the batch that dead-letters a page.
    func buried(
        _ row: FrontierRow, at key: FrontierKey, _ kind: ErrorKind, _ message: String,
        _ batch: inout StoreBatch)
}
