import MocraFastPath

/// How features change the order and the admission of a run's links. They set it before the lanes exist.
struct LinkOrdering: Sendable {
    /// Orders the requests that have no priority of their own.
    var defaultPriority: (@Sendable (PendingRequest) -> Int)?
    /// The priority that a request's stored annotation gives it. Nil if annotations order nothing.
    var annotatedPriority: (@Sendable (Request) -> Int?)?
    /// Whether a `TurnReview` may leave URLs out. The store would queue such a URL again for each link to it,
    /// so the lanes must drop those links.
    var leavesURLsOut: Bool = false
}
