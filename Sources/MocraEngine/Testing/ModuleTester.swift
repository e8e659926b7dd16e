import FoundationEssentials
import MocraFastPath

/// Tests a module on fixture pages, step by step or as a whole run, without the network.
///
/// ```swift
/// let tester = try ModuleTester(Quotes())
/// let page = try FixturePage("https://quotes.example/", file: "Tests/pages/quotes.html")
/// let output = try await tester.parse(page)
/// #expect(output.items.count == 10 && output.requests.map(\.url.path) == ["/page/2/"])
/// ```
/// Save a page with `mocra fetch URL > page.html`. For a whole site, run `mocra crawl URL -o pages.warc.gz`
/// and load it with `FixturePage.archived`.
public struct ModuleTester: Sendable {
    private let module: CompiledModule
    private let register: @Sendable (Engine) throws(EngineError) -> Void
    private let run = RunIdentifier(high: 0, low: 0)
    private let moduleCache = ModuleCache()

    /// The in-memory cache behind `context.cache`, shared by all calls on this tester.
    public var cache: SharedCache { moduleCache.shared }

    /// Errors: `ModuleError`, as when the module is registered.
    public init<M: Module>(_ module: M) throws(ModuleError) {
        self.module = try CompiledModule(module)
        register = { engine throws(EngineError) in try engine.register(module) }
    }

    /// Errors: `ModuleError`, as when the spider is registered.
    public init<S: Spider>(_ spider: S) throws(ModuleError) { try self.init(SpiderModule(spider: spider)) }

    /// Errors: `ModuleError`, as when the module is registered.
    public init(_ module: DeclaredModule) throws(ModuleError) {
        self.module = try CompiledModule(module.parts)
        register = { engine throws(EngineError) in try engine.register(module) }
    }

    // MARK: One step

    /// The result of parsing a page.
    public struct Output: Sendable {
        /// The items, each as a JSON object.
        public var items: [String]
        public var requests: [Request]
        /// The inputs for other steps. One without a key goes to every later step that accepts its type.
        public var inputs: [(node: NodeKey?, input: any Codable & Sendable)]
        public var isFinished: Bool
        public var stopsRun: Bool
        /// What a crawl would report in its summary, such as values that failed to convert.
        public var warnings: [CrawlWarning]

        /// Decodes the items.
        ///
        /// Errors: `DecodingError`.
        public func items<Item: Decodable>(as type: Item.Type) throws -> [Item] {
            try items.map { try JSONDecoder().decode(type, from: Data($0.utf8)) }
        }
    }

    /// The first step's requests.
    public func generate() async throws -> [Request] {
        try await generate(module.nodes[0].key, NoInput())
    }

    /// The requests that a step generates for an input.
    ///
    /// Errors: `ModuleTesterError` for an unknown step, and the step's own errors.
    public func generate(_ node: NodeKey, _ input: some Codable & Sendable) async throws -> [Request] {
        let node = try self.node(node)
        // Round-trips the input through its encoding, as a persistent run does.
        let stored = try node.decode(try node.encode(input))
        return try await node.requests(
            stored,
            GenerateContext(run: run, module: module.name, node: node.key, depth: 0, moduleCache: moduleCache)
        )
    }

    /// Parses a page with the first step, unless `request` or `node` names another.
    ///
    /// Errors: `ModuleTesterError` for an unknown step, `ExtractionError` for an invalid selector, and the
    /// step's own errors.
    public func parse(
        _ page: FixturePage, of request: Request? = nil, node: NodeKey? = nil
    ) async throws -> Output {
        let node = try (node ?? request?.node).map(self.node) ?? module.nodes[0]
        let response = Response(page, request)
        let context = ParseContext(
            run: run, module: module.name, node: node.key, depth: 0, parent: nil, redirectChain: [],
            at: response.fetchedAt, fetchMs: 0, moduleCache: moduleCache)
        let output =
            response.isSuccess
            ? try await node.parse(response, context) : try await node.handleStatus(response, context)
        if let fault = response.extractionFault { throw fault }
        return Output(
            items: Self.lines(output.items), requests: output.requests,
            inputs: output.dispatches.map { ($0.node, $0.input) }, isFinished: output.isFinished,
            stopsRun: output.stopsRun, warnings: output.warnings + response.extractionWarnings)
    }

    private func node(_ key: NodeKey) throws(ModuleTesterError) -> ErasedNode {
        guard let index = module.nodeIndex(key) else {
            throw ModuleTesterError(module: module.name, node: key, nodes: module.nodes.map(\.key))
        }
        return module.nodes[index]
    }

    private static func lines(_ items: ItemBatch) -> [String] {
        items.splitLines.map { String(copying: $0.span) }
    }

    // MARK: A run

    /// Runs a whole crawl on these pages, without delays. Any other URL returns 404.
    ///
    /// Errors: `EngineError`.
    public func run(
        on pages: [FixturePage], _ configuration: EngineConfiguration = EngineConfiguration()
    ) async throws(EngineError) -> (items: [String], summary: RunSummary) {
        var configuration = configuration
        configuration.politeness.delayMs = 0
        let engine = try Engine(configuration: configuration)
        try register(engine)
        let sink = ListSink()
        try engine.add(sink)
        let answers = Dictionary(pages.map { ($0.url, $0.answer) }) { $1 }
        var options = RunOptions()
        options.cache = cache
        options.history.isOptional = true
        let summary = try await engine.run(
            options,
            downloader: FunctionDownloader { request throws(FetchError) in
                answers[request.url] ?? OwnedAnswer(status: 404)
            })
        return (sink.items, summary)
    }
}

/// Why a test cannot be run.
package struct ModuleTesterError: Error, CustomStringConvertible {
    var module: String
    var node: NodeKey
    var nodes: [NodeKey]

    package var description: String {
        "module \"\(module)\" has no step \"\(node)\"; its steps are"
            + " \(nodes.map(\.name).joined(separator: ", "))"
    }
}
