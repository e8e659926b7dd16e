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
    /// Repeats `Node.Input`, so that the compiler can infer it from the `generate` below.
    associatedtype Input

    /// Sends the requests for an input. Do not catch the errors of `send`.
    func generate(_ input: Input, _ context: GenerateContext, into outlet: RequestOutlet) async throws
}

extension StreamingNode {
    /// Returns no requests, since they go to the outlet.
    public func generate(_ input: Input, _ context: GenerateContext) async throws -> [Request] { [] }
}

/// Receives the requests of a `StreamingNode`.
///
/// Isolation: use it only in the task of the `generate` call that received it.
public final class RequestOutlet {
    /// The number of requests that are passed on as one batch.
    static let batch = 1_000

    /// After this long, the next `send` passes on a partial batch. Units: milliseconds.
    private static let gatherMs = 1_000

    private var waiting: [Request] = []
    private var passedAt = LoopInstant.now()
    private let pass: ([Request]) async throws -> Void

    /// Returns when the run has no other work. Nil outside a run.
    var awaitIdle: (() async throws -> Void)?

    init(_ pass: @escaping ([Request]) async throws -> Void) { self.pass = pass }

    /// Adds a request. Suspends while the crawl has a large backlog of queued requests.
    ///
    /// Errors: `CancellationError` when the run ends.
    public func send(_ request: Request) async throws {
        waiting.append(request)
        let isLate = passedAt.milliseconds(to: .now()) >= Self.gatherMs
        guard waiting.count >= Self.batch || isLate else { return }
        try await pass(takeRest())
        passedAt = .now()
    }

    /// Passes on the buffered requests.
    package func finish() async throws { try await pass(takeRest()) }

    /// Passes on the buffered requests, and waits until the run has no other work. The origins of later
    /// requests get no credentials, since their URLs may come from pages.
    ///
    /// Errors: `CancellationError` when the run ends.
    package func waitUntilIdle() async throws {
        try await finish()
        try await awaitIdle?()
    }

    /// Removes and returns the buffered requests.
    func takeRest() -> [Request] {
        defer { waiting = [] }
        return waiting
    }
}
