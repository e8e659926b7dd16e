// A task that waits for one value.
// Must not know what for.

/// Resumed exactly once, from any thread; what is dropped without it hangs its task for ever.
@safe struct Awaiter<Value: Sendable>: Sendable {
    private let continuation: UnsafeContinuation<Value, Never>

    func resume(_ value: Value) {
        unsafe continuation.resume(returning: value)
    }

    /// Suspends the task until the awaiter that `body` is given is resumed.
    static func wait(_ body: (Awaiter) -> Void) async -> Value {
        await unsafe withUnsafeContinuation { body(unsafe Awaiter(continuation: $0)) }
    }
}
