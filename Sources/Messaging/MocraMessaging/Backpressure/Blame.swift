/// The party that caused a failure. Budgets and metrics are split by it, so that a broken proxy or a local
/// descriptor shortage does not count against a site.
public enum Blame: String, Sendable, CaseIterable {
    /// The target itself.
    case target
    /// The network path, such as a proxy or DNS.
    case path
    /// This process: its configuration, its limits, its caller.
    case us
}
