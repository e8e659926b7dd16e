import MocraFastPath

/// A type-erased step. Its closures are created with the workflow, so a page costs a call and no boxing.
package struct ErasedNode: Sendable {
    package let key: NodeKey
    /// The step's Swift type, which distinguishes two steps with the same key.
    package let type: ObjectIdentifier
    let inputType: String
    package let takesNoInput: Bool
    package let bodyBytesMax: Int?
    let lapsMax: Int
    package var rules: StepRules?
    package var rendering: StepRendering?
    /// Set if the node's code runs in other processes.
    package var external: (any ExternalNode)?
    package var sitemapReader: (any SitemapReadingNode)?
    package var traits: StepTraits = []
    package var sinks: [String]?
    package var itemKey: [String]?
    /// Nil unless the step is a join.
    package let join: JoinForm?
    /// Whether a value has the step's input type.
    let takes: @Sendable (any Codable & Sendable) -> Bool
    /// Convert an input to and from MessagePack.
    package let encode: @Sendable (any Codable & Sendable) throws -> [UInt8]
    package let decode: @Sendable ([UInt8]) throws -> any Codable & Sendable
    /// Decodes a task's JSON input as the step's input type.
    var decodeJSON: @Sendable (JSONNode) throws -> any Codable & Sendable = { _ in NoInput() }
    package var generate: @Sendable (any Codable & Sendable, GenerateContext) async throws -> [Request]
    /// Replaces `generate` for a `StreamingNode`; otherwise nil.
    package var stream:
        (@Sendable (any Codable & Sendable, GenerateContext, RequestOutlet) async throws -> Void)?
    package var parse: @Sendable (borrowing Response, ParseContext) async throws -> NodeOutput
    package var handleStatus: @Sendable (borrowing Response, ParseContext) async throws -> NodeOutput
    package var handleFailure: @Sendable (FetchFailure, Request, ParseContext) async throws -> NodeOutput

    package init<N: Node>(_ node: N) {
        key = N.key
        type = ObjectIdentifier(N.self)
        takesNoInput = N.Input.self == NoInput.self
        // Describing a type is slow, and most steps take no input.
        inputType = takesNoInput ? "NoInput" : "\(N.Input.self)"
        bodyBytesMax = N.bodyBytesMax
        lapsMax = N.lapsMax
        sinks = N.sinks
        itemKey = N.itemKey
        join = takesNoInput ? nil : (N.self as? any JoiningNode.Type).map { JoinForm($0) }
        takes = { $0 is N.Input }
        encode = { input in try MessagePackEncoder(.standard).encode(try Self.input(input, of: N.self)) }
        decode = { bytes in try MessagePackDecoder(.standard).decode(N.Input.self, from: bytes) }
        decodeJSON = { json in try json.decode(N.Input.self) }
        generate = { input, context in
            try await node.generate(try Self.input(input, of: N.self), context)
        }
        if let node = node as? any SitemapReadingNode, node.readsSitemaps { sitemapReader = node }
        traits = (node as? any BuiltInNode)?.traits ?? []
        if let node = node as? any StreamingNode {
            stream = Self.stream(node)
            external = node as? any ExternalNode
        }
        parse = { response, context in try await node.parse(response, context) }
        handleStatus = { response, context in try await node.handleStatus(response, context) }
        handleFailure = { failure, request, context in
            try await node.handleFailure(failure, of: request, context)
        }
    }

    /// Whether the step can take a dispatch's value, as its input or as a part of its join.
    package func accepts(_ dispatch: NodeOutput.Dispatch) -> Bool {
        if takes(dispatch.input) { return true }
        guard let join else { return false }
        return join.takes(dispatch.input)
    }

    /// Creates a step from closures. It ignores error statuses and failed fetches.
    package init(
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

    /// Collects all requests for an input, from `stream` or `generate`.
    package func requests(_ input: any Codable & Sendable, _ context: GenerateContext) async throws
        -> [Request]
    {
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

/// The type-erased rule and part type of a joining step.
package struct JoinForm: Sendable {
    let rule: JoinRule
    /// Whether a value has the part type.
    let takes: @Sendable (any Codable & Sendable) -> Bool
    /// Encodes a part as MessagePack. Returns nil for a value of another type.
    let encode: @Sendable (any Codable & Sendable) throws -> [UInt8]?

    init<N: JoiningNode>(_ node: N.Type) {
        self.init(rule: N.opens, N.Part.self)
    }

    package init<Part: Codable & Sendable>(rule: JoinRule, _ part: Part.Type) {
        self.rule = rule
        takes = { $0 is Part }
        encode = { part in try (part as? Part).map { try MessagePackEncoder(.standard).encode($0) } }
    }
}

/// A step was given an input of the wrong type.
struct NodeInputError: Error, CustomStringConvertible {
    var node: NodeKey
    var found: String
    var accepted: String

    var description: String {
        "step \"\(node)\" takes an input of type \(accepted), not \(found): pass the expected type to"
            + " next(\"\(node)\", …)"
    }
}
