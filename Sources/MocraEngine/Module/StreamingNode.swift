// Nodes whose inputs lead to more requests than an array should have. Must not know lanes.

import MocraFastPath

/// A step that yields its requests one by one, with backpressure from the crawl.
///
/// ```swift
/// struct Catalogue: StreamingNode {
///     static let key: NodeKey = "catalogue"
///
///     func generate(_ input: NoInput, _ context: GenerateContext, into outlet: RequestOutlet) async throws {
///         for try await id in database.identifiers {
///             try await outlet.send(Request("https://shop.example/items/\(id)"))
///         }
///     }
///     …
/// }
/// ```
/// After a crash or a stop, a persistent run calls `generate` again from the beginning. Requests that it
/// already has are deduplicated, except those with `dontFilter`.
public protocol StreamingNode: Node {
    /// As a `Node` has it; named again so that the compiler finds it by the function below.
    associatedtype Input

    /// Sends the requests for an input. Do not catch the errors of `send`.
    func generate(_ input: Input, _ context: GenerateContext, into outlet: RequestOutlet) async throws
}

extension StreamingNode {
    /// Returns no requests, since they go to the outlet.
    public func generate(_ input: Input, _ context: GenerateContext) async throws -> [Request] { [] }
}

/// Where a `StreamingNode` puts its requests.
///
/// Isolation: the task of the `generate` that it was given to.
public final class RequestOutlet {
    /// Requests that go on together.
    static let batch = 1_000

    /// How long requests wait for others. Units: milliseconds.
    private static let gatherMs = 1_000

    private var waiting: [Request] = []
    private var passedAt = LoopInstant.now()
    private let pass: ([Request]) async throws -> Void

    init(_ pass: @escaping ([Request]) async throws -> Void) { self.pass = pass }

    /// Takes a request. Waits while far more are queued than are being fetched.
    ///
    /// Errors: `CancellationError` when the run ends.
    public func send(_ request: Request) async throws {
        waiting.append(request)
        let isLate = passedAt.milliseconds(to: .now()) >= Self.gatherMs
        guard waiting.count >= Self.batch || isLate else { return }
        try await pass(takeRest())
        passedAt = .now()
    }

    /// Lets go on what has not yet.
    package func finish() async throws { try await pass(takeRest()) }

    /// What has not gone on yet.
    func takeRest() -> [Request] {
        defer { waiting = [] }
        return waiting
    }
}
