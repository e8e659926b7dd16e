// A suspended task that waits for one value.

/// A continuation that must be resumed exactly once, from any thread. Dropping it hangs its task forever.
@usableFromInline @safe package struct Awaiter<Value: Sendable>: Sendable {
    @usableFromInline let continuation: UnsafeContinuation<Value, Never>

    @inlinable init(continuation: UnsafeContinuation<Value, Never>) {
        unsafe self.continuation = continuation
    }

    @inlinable package func resume(_ value: Value) {
        unsafe continuation.resume(returning: value)
    }

    /// Suspends the task until the awaiter that `body` is given is resumed.
    @inlinable package static func wait(_ body: (Awaiter) -> Void) async -> Value {
        await unsafe withUnsafeContinuation { body(unsafe Awaiter(continuation: $0)) }
    }
}
