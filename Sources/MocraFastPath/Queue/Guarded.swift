public import Synchronization

/// The lock of this module.
@usableFromInline
package typealias Guarded<Value: ~Copyable> = Mutex<Value>
