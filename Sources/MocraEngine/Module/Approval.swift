// What a person is asked before a node goes on: as an author writes it, and as an operator sees it.
// Must not know where inputs wait.

public import MocraFastPath

/// What becomes of an input that waits for a person.
public enum Decision: String, Sendable, Hashable, CaseIterable {
    /// Its node starts.
    case approve
    /// It is dropped, and counted as `rejected`.
    case reject
    /// It is for someone else to decide: it waits on, marked, for as long as it takes.
    case escalate
}

/// Asks a person before a node gets its input.
///
/// ```swift
/// output.next(
///     Order.self, offer,
///     after: Approval("The price has halved", facts: ["title": offer.title], timeout: .seconds(86_400)))
/// ```
public struct Approval: Sendable, Hashable {
    /// Why a person is needed, in a line.
    public var reason: String
    /// What there is to know for the decision, by name.
    public var facts: [String: String]
    /// How long it waits; nil: for as long as it takes.
    public var timeout: Duration?
    /// What is decided when the time is over.
    public var timeoutDecision: Decision

    /// Asks with that reason. Unless told otherwise it waits for as long as it takes.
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

/// An input that waits for a person.
public struct Suspension: Sendable, Hashable, Identifiable {
    /// Of its run; the oldest has the smallest.
    public let id: Int
    public let module: String
    /// The node that it is for.
    public let node: String
    public let approval: Approval
    /// The page that led to it.
    public let page: WebURL?
    public let since: WallClockInstant
    /// When `approval.timeoutDecision` is taken; nil: never.
    public let until: WallClockInstant?
    /// Whether it was left to someone else already.
    public let isEscalated: Bool
}
