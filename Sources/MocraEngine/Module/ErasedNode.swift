// A node behind functions instead of a type.
// Must not know workflows or lanes.

import MocraFastPath

/// One closure each, made when the workflow is; a page then costs a call and no box.
struct ErasedNode: Sendable {
    let key: NodeKey
    /// The node's own type, by which two of one key are told apart.
    let type: ObjectIdentifier
    let inputType: String
    let takesNoInput: Bool
    let bodyBytesMax: Int?
    let lapsMax: Int
    var rules: StepRules?
    var rendering: StepRendering?
    /// Set if the node's code runs in other processes.
    var external: (any ExternalNode)?
    var sitemapReader: (any SitemapReadingNode)?
    var sinks: [String]?
    var itemKey: [String]?
    /// Nil for a node that each input starts.
    let join: JoinForm?
    /// Whether an input is of the node's type.
    let takes: @Sendable (any Codable & Sendable) -> Bool
    /// The input as bytes, and back. MessagePack.
    let encode: @Sendable (any Codable & Sendable) throws -> [UInt8]
    let decode: @Sendable ([UInt8]) throws -> any Codable & Sendable
    /// A task's input.
    var decodeJSON: @Sendable (JSONNode) throws -> any Codable & Sendable = { _ in NoInput() }
    var generate: @Sendable (any Codable & Sendable, GenerateContext) async throws -> [Request]
    /// In the place of `generate`, for a node that has more requests than an array should; else nil.
    var stream: (@Sendable (any Codable & Sendable, GenerateContext, RequestOutlet) async throws -> Void)?
    var parse: @Sendable (borrowing Response, ParseContext) async throws -> NodeOutput
    var handleStatus: @Sendable (borrowing Response, ParseContext) async throws -> NodeOutput
    var handleFailure: @Sendable (FetchFailure, Request, ParseContext) async throws -> NodeOutput

    init<N: Node>(_ node: N) {
        key = N.key
        type = ObjectIdentifier(N.self)
        inputType = String(describing: N.Input.self)
        takesNoInput = N.Input.self == NoInput.self
        bodyBytesMax = N.bodyBytesMax
        lapsMax = N.lapsMax
        sinks = N.sinks
        itemKey = N.itemKey
        join = (N.self as? any JoiningNode.Type).map { JoinForm($0) }
        takes = { $0 is N.Input }
        encode = { input in try MessagePackEncoder().encode(try Self.input(input, of: N.self)) }
        decode = { bytes in try MessagePackDecoder().decode(N.Input.self, from: bytes) }
        decodeJSON = { json in try json.decode(N.Input.self) }
        generate = { input, context in
            try await node.generate(try Self.input(input, of: N.self), context)
        }
        if let node = node as? any SitemapReadingNode, node.readsSitemaps { sitemapReader = node }
        if let node = node as? any StreamingNode { stream = Self.stream(node) }
        external = node as? any ExternalNode
        parse = { response, context in try await node.parse(response, context) }
        handleStatus = { response, context in try await node.handleStatus(response, context) }
        handleFailure = { failure, request, context in
            try await node.handleFailure(failure, of: request, context)
        }
    }

    /// Whether an output that names no node may be meant for this one.
    func accepts(_ dispatch: NodeOutput.Dispatch) -> Bool {
        if takes(dispatch.input) { return true }
        guard let join else { return false }
        return join.takes(dispatch.input)
    }

    /// A node that is no type of its own. It hears of nothing but pages.
    init(
        key: NodeKey, type: ObjectIdentifier, inputType: String, takesNoInput: Bool, bodyBytesMax: Int? = nil,
        lapsMax: Int = 0, join: JoinForm? = nil, takes: @escaping @Sendable (any Codable & Sendable) -> Bool,
        encode: @escaping @Sendable (any Codable & Sendable) throws -> [UInt8],
        decode: @escaping @Sendable ([UInt8]) throws -> any Codable & Sendable,
        generate: @escaping @Sendable (any Codable & Sendable, GenerateContext) async throws -> [Request],
        parse: @escaping @Sendable (borrowing Response, ParseContext) async throws -> NodeOutput
    ) {
        self.key = key
        self.type = type
        self.inputType = inputType
        self.takesNoInput = takesNoInput
        self.bodyBytesMax = bodyBytesMax
        self.lapsMax = lapsMax
        self.join = join
        self.takes = takes
        self.encode = encode
        self.decode = decode
        self.generate = generate
        self.parse = parse
        handleStatus = { _, _ in NodeOutput() }
        handleFailure = { _, _, _ in NodeOutput() }
    }

    private static func stream<N: StreamingNode>(
        _ node: N
    ) -> @Sendable (any Codable & Sendable, GenerateContext, RequestOutlet) async throws -> Void {
        { input, context, outlet in
            try await node.generate(try Self.input(input, of: N.self), context, into: outlet)
        }
    }

    /// All requests for an input, whichever way the node has.
    func requests(_ input: any Codable & Sendable, _ context: GenerateContext) async throws -> [Request] {
        guard let stream else { return try await generate(input, context) }
        var requests: [Request] = []
        let outlet = RequestOutlet { requests += $0 }
        try await stream(input, context, outlet)
        return requests + outlet.takeRest()
    }

    private static func input<N: Node>(
        _ input: any Codable & Sendable, of node: N.Type
    ) throws(NodeInputError) -> N.Input {
        guard let typed = input as? N.Input else {
            throw NodeInputError(
                node: N.key, found: String(describing: Swift.type(of: input)),
                accepted: String(describing: N.Input.self))
        }
        return typed
    }
}

/// How parts become the input of a node that joins them.
struct JoinForm: Sendable {
    let rule: JoinRule
    /// Whether a value is a part.
    let takes: @Sendable (any Codable & Sendable) -> Bool
    /// A part as bytes; nil when it is of another type. MessagePack.
    let encode: @Sendable (any Codable & Sendable) throws -> [UInt8]?

    init<N: JoiningNode>(_ node: N.Type) {
        self.init(rule: N.opens, N.Part.self)
    }

    init<Part: Codable & Sendable>(rule: JoinRule, _ part: Part.Type) {
        self.rule = rule
        takes = { $0 is Part }
        encode = { part in try (part as? Part).map { try MessagePackEncoder().encode($0) } }
    }
}

/// A node was given an input of another type than its own.
struct NodeInputError: Error, CustomStringConvertible {
    var node: NodeKey
    var found: String
    var accepted: String

    var description: String {
        "step \"\(node)\" takes an input of type \(accepted), not \(found): pass the expected type to"
            + " next(\"\(node)\", …)"
    }
}
