public import MocraFastPath

/// The decision on an input that waits for approval.
public enum Decision: String, Sendable, Hashable, CaseIterable {
    /// Its step starts.
    case approve
    /// The input is dropped, and counted as `rejected`.
    case reject
    /// It is marked for someone else to decide, and waits without a timeout.
    case escalate
}

/// Requires approval before a step gets its input.
///
/// ```swift
/// output.next(
///     Order.self, offer,
///     after: Approval("The price has halved", facts: ["title": offer.title], timeout: .seconds(86_400)))
/// ```
public struct Approval: Sendable, Hashable {
    /// Why approval is needed, in one line.
    public var reason: String
    /// Named values that help with the decision.
    public var facts: [String: String]
    /// How long it waits; nil for no limit.
    public var timeout: Duration?
    /// The decision after the timeout.
    public var timeoutDecision: Decision

    /// Creates a request for approval, by default without a timeout.
    public init(
        _ reason: String, facts: [String: String] = [:], timeout: Duration? = nil,
        timeoutDecision: Decision = .reject
    ) {
        self.reason = reason
        self.facts = facts
        self.timeout = timeout
        self.timeoutDecision = timeoutDecision
    }
}

/// An input that waits for approval.
public struct Suspension: Sendable, Hashable, Identifiable {
    /// Unique within its run, and ascending with time.
    public let id: Int
    public let module: String
    /// The key of the step that gets the input.
    public let node: String
    public let approval: Approval
    /// The page that produced the input.
    public let page: WebURL?
    public let since: WallClockInstant
    /// When `approval.timeoutDecision` applies. Nil without a timeout.
    public let until: WallClockInstant?
    /// Whether it has been escalated.
    public let isEscalated: Bool
}
