/// Carries a result from a store thread to the task that waits for the commit.
///
/// Guard of `@unchecked Sendable`: written before the commit completes, and read only afterwards.
package final class Box<Value: Sendable>: @unchecked Sendable {
    package var value: Value?

    package init() {}
}
