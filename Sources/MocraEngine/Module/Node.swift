// A step of a workflow, as an author writes it: input to requests, responses to output.
// Must not know of the frontier, or of the engine that runs it.

/// The input of a workflow's first node.
public struct NoInput: Codable, Sendable, Hashable {
    public init() {}
}

/// One step of a module: turns an input into requests, and each response into an output.
///
/// Isolation: the functions run on a loop of the engine, or on a parser thread for a large page. They must
/// not block; what waits, waits with `await`. Values of a node are shared by all threads, so a node is
/// `Sendable`.
///
/// Errors: what they throw costs the page one retry (kind `parse` or `generate`), then its place.
public protocol Node: Sendable {
    /// What `generate` needs. `NoInput` for the first node of a workflow; another node that takes none starts
    /// once a run, when a page of the node before it leads to nothing, or at the latest when nothing else is
    /// left to do.
    associatedtype Input: Codable & Sendable

    /// The node's name in its module. Stable: what is queued refers to it.
    static var key: NodeKey { get }

    /// Decoded bytes at which the bodies that it reads are cut; nil, unless a node says otherwise, stands for
    /// what is configured.
    static var bodyBytesMax: Int? { get }

    /// How often work may come back to the node from itself, or from a node that it led to: what is
    /// dispatched by a page counts the laps behind that page, all loops together. 0, unless a node says
    /// otherwise: never.
    static var lapsMax: Int { get }

    /// The names of the sinks that take its items. The default, nil, stands for `ModuleOptions.sinks`.
    static var sinks: [String]? { get }

    /// The requests for an input.
    func generate(_ input: Input, _ context: GenerateContext) async throws -> [Request]

    /// Reads an answer with a status of 200 to 299.
    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput

    /// Hears of every other final answer: a redirect (whose target the engine follows by itself), or a status
    /// that is left after the retries. Does nothing unless a node has its own.
    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput

    /// Hears of a request that ended without an answer, after its retries. Does nothing unless a node has its
    /// own.
    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput
}

extension Node {
    public static var bodyBytesMax: Int? { nil }
    public static var lapsMax: Int { 0 }
    public static var sinks: [String]? { nil }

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
