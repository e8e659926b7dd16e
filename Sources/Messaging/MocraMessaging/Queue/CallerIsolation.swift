/// Call this after an `await` in inlinable code that may leave the caller's actor.
///
/// Inlinable code is compiled in the embedder's module, without the setting in Package.swift that keeps
/// actor hops. Swift 6.3 then deletes the hop back to the caller if nothing after it seems to need the actor.
/// The optimizer cannot see into this function, so it must assume that the call does.
@usableFromInline @inline(never) @_optimize(none)
package func keepCallerIsolation() {}
