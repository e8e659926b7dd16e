// A node that waits for several others, as an author writes it.
// Must not know where parts are kept meanwhile.

/// When a join starts its step.
public enum JoinRule: Sendable, Hashable {
    /// Once each preceding step has sent a part.
    case all
    /// With the first part. Later ones are skipped.
    case any
    /// Once this many parts have arrived, from any steps.
    case count(Int)
    /// When nothing else is left to do: with all parts of the run.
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

/// The parts that came together under one key.
public struct Joined<Part: Codable & Sendable>: Codable, Sendable {
    /// What they were sent under.
    public var key: String
    /// In the order in which their pages ended; at most 10,000.
    public var parts: [Part]
    /// Whether the rule was fulfilled. Otherwise nothing else was left to do.
    public var isComplete: Bool

    /// For tests of a node.
    public init(key: String = "", _ parts: [Part], isComplete: Bool = true) {
        self.key = key
        self.parts = parts
        self.isComplete = isComplete
    }
}
