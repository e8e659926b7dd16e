/// A message about a seed URL, a module, or how the run fetches.
public struct RunNotice: Sendable, Equatable {
    /// The maximum number of notices that a run keeps.
    package static let countMax = 20

    public var url: String
    /// An `ErrorKind`, a `SkipReason`, `status`, or `driver`.
    public var kind: String
    /// One line: what went wrong, and what to do where that is known.
    public var message: String

    public init(url: String, kind: String, message: String) {
        self.url = url
        self.kind = kind
        self.message = message
    }
}
