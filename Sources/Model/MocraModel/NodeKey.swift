/// Names a step within its module. It must be stable across builds, because queued work refers to it.
///
/// Shape: 1 to 63 of `a-z`, `0-9`, `_` and `-`; checked when the module is registered.
public struct NodeKey: Sendable, Hashable, Codable, ExpressibleByStringLiteral, CustomStringConvertible {
    public var name: String

    public init(_ name: String) { self.name = name }
    public init(stringLiteral value: String) { self.init(value) }

    public var description: String { name }
}
