/// A result on its way from the writer's thread to whoever waits for the commit.
///
/// Guard of `@unchecked Sendable`: written before the commit is answered, read after.
final class Box<Value: Sendable>: @unchecked Sendable {
    var value: Value?
}
