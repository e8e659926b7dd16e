/// Carries a result from a store thread to the task that waits for the commit.
///
/// Guard of `@unchecked Sendable`: written before the commit completes, and read only afterwards.
final class Box<Value: Sendable>: @unchecked Sendable {
    var value: Value?
}
