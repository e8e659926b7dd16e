public import Synchronization

/// A closure that one thread sets and others call.
///
/// Use it instead of a `Mutex` of a closure. There, every `withLock` wraps the closure in two reabstraction
/// thunks and stores the result, so each call needs more time, memory and stack than the one before.
@usableFromInline package final class CallbackSlot<Callback: Sendable>: Sendable {
    @usableFromInline let stored: Mutex<Callback?> = Mutex(nil)

    package init() {}

    @inlinable package var callback: Callback? {
        get { stored.withLock { $0 } }
        set { stored.withLock { $0 = newValue } }
    }
}
