import MocraFastPath

/// How features change the order and the admission of a run's links. They set it before the lanes exist.
package struct LinkOrdering: Sendable {
    /// Orders the requests that have no priority of their own.
    package var defaultPriority: (@Sendable (PendingRequest) -> Int)?
    /// The priority that a request's stored annotation gives it. Nil if annotations order nothing.
    package var annotatedPriority: (@Sendable (Request) -> Int?)?
    /// Whether a `TurnReview` may leave URLs out. The store would queue such a URL again for each link to it,
    /// so the lanes must drop those links.
    package var leavesURLsOut: Bool = false
}
