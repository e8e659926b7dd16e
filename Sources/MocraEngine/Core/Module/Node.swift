/// The input of a step that needs none, such as a workflow's first.
public struct NoInput: Codable, Sendable, Hashable {
    public init() {}
}

/// One step of a module: turns an input into requests, and each response into an output.
///
/// Isolation: the methods run on an event loop, or on a parser thread for a large page. They must not block;
/// use `await` to wait. All threads share one value of the step, so it is `Sendable`.
///
/// Errors: after an error (kind `parse` or `generate`) the page is retried once, and then dead-lettered.
public protocol Node: Sendable {
    /// The input of `generate`; `NoInput` for a workflow's first step. A later step with `NoInput` starts
    /// once per run: when a page of the preceding step leads to no further work, or at the latest when the
    /// run has no other work left.
    associatedtype Input: Codable & Sendable

    /// The step's name in its module. Queued work refers to it, so keep it stable.
    static var key: NodeKey { get }

    /// The size at which decoded bodies are truncated. Nil, the default, uses the configuration.
    static var bodyBytesMax: Int? { get }

    /// How often work may return to this step, from itself or from a later one. All cycles on a page's path
    /// count together. The default of 0 allows none.
    static var lapsMax: Int { get }

    /// The names of the sinks that take its items. The default, nil, stands for `ModuleOptions.sinks`.
    static var sinks: [String]? { get }

    /// The fields that identify its items. The default, nil, stands for `ModuleOptions.itemKey`.
    static var itemKey: [String]? { get }

    /// Returns the requests for an input.
    func generate(_ input: Input, _ context: GenerateContext) async throws -> [Request]

    /// Parses a response with a status from 200 to 299.
    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput

    /// Called for every other final response: a redirect, which the engine follows itself, or a status that
    /// remains after the retries. The default does nothing.
    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput

    /// Called for a request that got no response after its retries. The default does nothing.
    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput
}

extension Node {
    public static var bodyBytesMax: Int? { nil }
    public static var lapsMax: Int { 0 }
    public static var sinks: [String]? { nil }
    public static var itemKey: [String]? { nil }

    public func handleStatus(
        _ response: borrowing Response, _ context: ParseContext
    ) async throws -> NodeOutput {
        NodeOutput()
    }

    public func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        NodeOutput()
    }
}
