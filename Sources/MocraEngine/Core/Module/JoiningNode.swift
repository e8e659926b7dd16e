/// When a join starts its step.
public enum JoinRule: Sendable, Hashable {
    /// Once each preceding step has sent a part.
    case all
    /// As soon as the first part arrives. Later parts are skipped.
    case any
    /// Once this many parts have arrived, from any steps.
    case count(Int)
    /// When the run has no other work left, with all the parts that have arrived.
    case end
}

/// A step that starts with the results of several others, once for each key.
///
/// ```swift
/// struct Merge: JoiningNode {
///     static let key: NodeKey = "merge"
///     enum Part: Codable, Sendable { case details(String), reviews(Int) }
///     func generate(_ input: Joined<Part>, _ context: GenerateContext) async throws -> [Request] { … }
/// }
/// output.join(Merge.self, .reviews(17), key: "product-4711")
/// ```
/// A join that still waits when nothing else is left to do starts with what it has; `Joined.isComplete` is
/// then false. A part that arrives after its key has started is skipped, and counted as `late`.
public protocol JoiningNode: Node where Input == Joined<Part> {
    /// The type that the preceding steps send.
    associatedtype Part: Codable & Sendable

    /// Defaults to `.all`.
    static var opens: JoinRule { get }
}

extension JoiningNode {
    public static var opens: JoinRule { .all }
}

/// The input of a joining step: the parts that were sent under one key.
public struct Joined<Part: Codable & Sendable>: Codable, Sendable {
    /// The join key.
    public var key: String
    /// The parts, in the order in which their pages finished. At most 10,000.
    public var parts: [Part]
    /// Whether the join's rule was met. If false, the join started because no other work was left.
    public var isComplete: Bool

    /// Creates an input, for example to test a step.
    public init(key: String = "", _ parts: [Part], isComplete: Bool = true) {
        self.key = key
        self.parts = parts
        self.isComplete = isComplete
    }
}
