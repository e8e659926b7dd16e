// A lock for tests that ThreadSanitizer understands, unlike Swift's Mutex on Linux.
import Foundation

/// A value behind a lock.
///
/// Guard of `@unchecked Sendable`: the value is accessed only under the lock.
public final class PlainLock<Value>: @unchecked Sendable {
    private let lock = NSLock()
    private var value: Value

    public init(_ value: Value) {
        self.value = value
    }

    public func withLock<Result>(_ body: (inout Value) throws -> Result) rethrows -> Result {
        lock.lock()
        defer { lock.unlock() }
        return try body(&value)
    }
}
