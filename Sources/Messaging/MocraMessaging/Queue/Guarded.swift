public import Synchronization

/// The lock of the fast path.
@usableFromInline
package typealias Guarded<Value: ~Copyable> = Mutex<Value>
