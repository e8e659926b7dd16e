package import MocraFastPath

/// Why a module was not registered.
public enum ModuleError: Error, Sendable, Equatable, CustomStringConvertible {
    case name(found: String)
    case duplicateName(String)
    case version(module: String, found: Int)
    case noNodes(module: String)
    case nodeKey(module: String, found: String)
    case duplicateNodeKey(module: String, key: String)
    case entryInput(module: String, node: String, found: String)
    case timeout(module: String)
    case rateLimit(module: String, found: Double)
    case maxInflight(module: String, found: Int)
    case maxErrors(module: String, found: Int)
    /// The workflow's edges form a cycle.
    case cycle(module: String, nodes: [String])
    /// No path leads from the first step to this one. `graph` lists the edges.
    case unreachable(module: String, node: String, graph: String)
    case joinCount(module: String, node: String, found: Int)
    /// A module cannot have both a login and a session pool.
    case sessionPool(module: String)
    case cookie(module: String, name: String, fault: CookieFault)

    public var description: String {
        switch self {
        case .name(let found):
            "the module name \"\(found)\" is not valid: use 1 to 63 of a-z, 0-9, _ and -"
        case .duplicateName(let name):
            "a module named \"\(name)\" is already registered: give each module its own name"
        case .version(let module, let found):
            "module \"\(module)\": the version \(found) is not valid: use 1 or more"
        case .noNodes(let module):
            "module \"\(module)\": the workflow has no step: name at least one in Workflow { … }"
        case .nodeKey(let module, let found):
            "module \"\(module)\": the step key \"\(found)\" is not valid: use 1 to 63 of a-z, 0-9, _ and -"
        case .duplicateNodeKey(let module, let key):
            "module \"\(module)\": two steps have the key \"\(key)\": give each step its own key"
        case .entryInput(let module, let node, let found):
            "module \"\(module)\": the first step \"\(node)\" takes an input of type \(found), but a run"
                + " starts without one: set its Input to NoInput"
        case .timeout(let module):
            "module \"\(module)\": the timeout must be greater than 0"
        case .rateLimit(let module, let found):
            "module \"\(module)\": the rate limit \(found) is not valid: use a number above 0"
        case .maxInflight(let module, let found):
            "module \"\(module)\": the concurrency \(found) is not valid: use 1 or more"
        case .maxErrors(let module, let found):
            "module \"\(module)\": the error limit \(found) is not valid: use 1 or more, or 0 for no limit"
        case .sessionPool(let module):
            "module \"\(module)\": a session pool needs at least one session and one page each, no"
                + " login, and cookies enabled: fix or remove sessionPool"
        case .cycle(let module, let nodes):
            "module \"\(module)\": the workflow has a cycle, "
                + (nodes + nodes.prefix(1)).joined(separator: " → ") + ":"
                + " remove the back edge, and set lapsMax on the step that repeats"
        case .unreachable(let module, let node, let graph):
            "module \"\(module)\": step \"\(node)\" is unreachable in \(graph): add an edge to it"
        case .joinCount(let module, let node, let found):
            "module \"\(module)\": step \"\(node)\" waits for \(found) parts: use 1 to \(OpenJoin.partsMax)"
        case .cookie(let module, let name, let fault):
            "module \"\(module)\": invalid cookie \"\(name)\": \(fault)"
        }
    }
}

/// A module's definition, whether it comes from a Swift type or from a file.
package struct ModuleParts: Sendable {
    package var name: String
    package var version: Int
    package var options: ModuleOptions
    package var headers: [HeaderField]
    package var declaredHeaders: DeclaredHeaders = DeclaredHeaders()
    package var declaresSecrets: Bool = false
    package var cookies: [Cookie] = []
    package var login: (any Login)?
    package var workflow: Workflow
    package var preProcess: (@Sendable (ModuleContext) async throws -> Void)?
    package var postProcess: (@Sendable (ModuleContext, RunSummary) async throws -> Void)?
    package var taskRules = TaskRules()

    package init(
        name: String, version: Int, options: ModuleOptions, headers: [HeaderField],
        declaredHeaders: DeclaredHeaders = DeclaredHeaders(), declaresSecrets: Bool = false,
        cookies: [Cookie] = [], login: (any Login)? = nil, workflow: Workflow,
        preProcess: (@Sendable (ModuleContext) async throws -> Void)? = nil,
        postProcess: (@Sendable (ModuleContext, RunSummary) async throws -> Void)? = nil,
        taskRules: TaskRules = TaskRules()
    ) {
        self.name = name
        self.version = version
        self.options = options
        self.headers = headers
        self.declaredHeaders = declaredHeaders
        self.declaresSecrets = declaresSecrets
        self.cookies = cookies
        self.login = login
        self.workflow = workflow
        self.preProcess = preProcess
        self.postProcess = postProcess
        self.taskRules = taskRules
    }
}

extension ModuleParts {
    package init<M: Module>(_ module: M) {
        self.init(
            name: M.name, version: M.version, options: module.options, headers: module.headers,
            cookies: module.cookies, login: module.login, workflow: module.workflow,
            preProcess: module.preProcess, postProcess: module.postProcess,
            taskRules: (module as? any SeededModule)?.taskRules ?? TaskRules())
    }
}

/// A validated module, with the lookup tables that a run needs. It is a class because every page reads it
/// many times, and a copy would retain each of its fields.
package final class CompiledModule: Sendable {
    /// What a run's task, limits and middleware can change.
    private struct Binding: Sendable {
        var scope: CrawlScope
        var nodes: [ErasedNode]
        var trustedOrigins: Set<String>
        var pace: ModulePace?
        var places: ModuleLimiter?
        var middleware: MiddlewareChain?
        var start: Start = (0, NoInput(), StoredStepInput.noInput)
        var taskStep: Int?
    }

    typealias Start = (node: Int, input: any Codable & Sendable, bytes: [UInt8])

    private let binding: Binding
    package let name: String
    package let version: Int
    package var scope: CrawlScope { binding.scope }
    let timeoutMs: Int?
    let priority: Int
    /// The module's rate limiter. Nil if it has no rate limit.
    var pace: ModulePace? { binding.pace }
    /// The module's concurrency limiter. Nil if it has no `maxInflight`.
    var places: ModuleLimiter? { binding.places }
    package let headers: [HeaderField]
    let declaredHeaders: DeclaredHeaders
    /// Whether its file has a secret in a header, a body or an action of the browser.
    package let declaresSecrets: Bool
    /// Nil uses the configuration.
    let usesSession: Bool?
    package let cookies: [Cookie]
    package let sessionPool: SessionPool?
    let proxyPool: ProxyPool?
    package let responseCache: CacheUse?
    package let robots: RobotsMode?
    package let purposes: [UsagePurpose]
    let maxErrors: Int?
    package let media: MediaUse
    package let listsPages: Bool
    package let policies: PagePolicies
    let sinks: [String]?
    package let changes: ChangeTracking?
    package let itemKey: [String]?
    package let stream: TaskStreamOptions?
    package let definition: String
    package let selectedFields: [String]
    package let keepsNoindex: Bool
    package let login: (any Login)?
    let preProcess: (@Sendable (ModuleContext) async throws -> Void)?
    let postProcess: (@Sendable (ModuleContext, RunSummary) async throws -> Void)?
    package var nodes: [ErasedNode] { binding.nodes }
    package let graph: WorkflowGraph
    /// By step: its successors that take no input, and therefore start automatically.
    let followers: [[Int]]
    /// Whether any step has followers.
    let hasFollowers: Bool
    /// Separates the module's URL fingerprints from those of other modules. It depends on the name alone, so
    /// stored fingerprints stay valid.
    package let namespace: UInt64
    /// By step, so that each fetches a URL once. The first step, and all of a site crawl, use `namespace`.
    let stepNamespaces: [UInt64]
    /// Nil if no middleware applies to the module.
    package var middleware: MiddlewareChain? { binding.middleware }
    /// A hash of the module's name and the step's key, by step.
    package let stepIdentities: [URLFingerprint]
    package let taskRules: TaskRules
    /// Origins that get its credentials before its first step has run.
    var trustedOrigins: Set<String> { binding.trustedOrigins }
    /// Whether it has a login or headers that only its seed origins may get.
    package var hasCredentials: Bool {
        login != nil || headers.contains { $0.privacy == .bound }
    }
    /// Whether anything that it sends depends on the origins of its seeds.
    var hasPrivateValues: Bool {
        login != nil || headers.contains { $0.privacy != .harmless } || !declaredHeaders.shared.isEmpty
    }
    /// The step that a run starts with, and its input.
    var start: Start { binding.start }
    /// The step that a task starts the workflow at. Nil without a task.
    package var taskStep: Int? { binding.taskStep }
    package let nodeIndices: [NodeKey: Int]

    /// Validates the module, whose steps then run as `wrap` returns them.
    ///
    /// Errors: the first `ModuleError` that is found.
    package init(_ module: ModuleParts, wrappingSteps wrap: (ErasedNode) -> ErasedNode) throws(ModuleError) {
        guard Self.isName(module.name) else { throw .name(found: module.name) }
        guard module.version >= 1 else { throw .version(module: module.name, found: module.version) }
        let workflow = module.workflow
        let nodes = workflow.nodes
        guard let first = nodes.first else { throw .noNodes(module: module.name) }
        var indices: [NodeKey: Int] = [:]
        for (index, node) in nodes.enumerated() {
            guard Self.isName(node.key.name) else {
                throw .nodeKey(module: module.name, found: node.key.name)
            }
            guard indices.updateValue(index, forKey: node.key) == nil else {
                throw .duplicateNodeKey(module: module.name, key: node.key.name)
            }
        }
        guard first.takesNoInput else {
            throw .entryInput(module: module.name, node: first.key.name, found: first.inputType)
        }
        graph = try Self.graph(of: workflow, module.name)
        followers = graph.successors.map { $0.filter { nodes[$0].takesNoInput } }
        hasFollowers = followers.contains { !$0.isEmpty }
        let options = module.options
        name = module.name
        namespace = Self.namespace(of: module.name)
        stepNamespaces = nodes.enumerated().map { index, node in
            Self.namespace(of: module.name, step: index == 0 || options.listsPages ? nil : node.key.name)
        }
        version = module.version
        if let timeout = options.timeout, timeout <= .zero { throw .timeout(module: module.name) }
        timeoutMs = options.timeout?.millisecondsRoundedUp
        priority = options.priority
        if let rate = options.rateLimit {
            guard rate > 0, rate.isFinite else { throw .rateLimit(module: module.name, found: rate) }
        }
        if let count = options.maxInflight, count <= 0 {
            throw .maxInflight(module: module.name, found: count)
        }
        (headers, declaredHeaders) = (module.headers, module.declaredHeaders)
        (cookies, declaresSecrets) = (module.cookies, module.declaresSecrets)
        login = module.login
        (preProcess, postProcess) = (module.preProcess, module.postProcess)
        sessionPool = options.sessionPool
        proxyPool = options.proxyPool
        responseCache = options.responseCache
        (robots, purposes) = (options.robots, options.purposes)
        (media, listsPages, sinks) = (options.media, options.listsPages, options.sinks)
        policies = options.policies
        maxErrors = options.maxErrors
        if let maxErrors, maxErrors < 0 { throw .maxErrors(module: module.name, found: maxErrors) }
        let wantsSession = !module.cookies.isEmpty || module.login != nil || options.sessionPool != nil
        let session = options.session ?? (wantsSession ? true : nil)
        usesSession = session
        if let sessionPool,
            module.login != nil || session != true || sessionPool.size < 1 || sessionPool.pagesMax < 1
        {
            throw .sessionPool(module: module.name)
        }
        try Self.check(cookies, module.name)
        (changes, itemKey, stream) = (options.changes, options.itemKey, options.stream)
        (definition, selectedFields) = (options.definition, options.selectedFields)
        keepsNoindex = options.keepsNoindex
        nodeIndices = indices
        stepIdentities = nodes.map { URLFingerprint(Array("\(module.name)/\($0.key.name)".utf8).span) }
        taskRules = module.taskRules
        binding = Binding(
            scope: options.scope ?? .any, nodes: nodes.map(wrap),
            trustedOrigins: Set(options.trustedOrigins.map(\.origin)),
            pace: options.rateLimit.map { ModulePace(rate: $0) },
            places: options.maxInflight.map { ModuleLimiter($0) })
    }

    private init(_ other: CompiledModule, _ binding: Binding) {
        self.binding = binding
        name = other.name
        version = other.version
        timeoutMs = other.timeoutMs
        priority = other.priority
        (headers, declaredHeaders) = (other.headers, other.declaredHeaders)
        usesSession = other.usesSession
        (cookies, declaresSecrets) = (other.cookies, other.declaresSecrets)
        sessionPool = other.sessionPool
        proxyPool = other.proxyPool
        responseCache = other.responseCache
        robots = other.robots
        purposes = other.purposes
        maxErrors = other.maxErrors
        media = other.media
        listsPages = other.listsPages
        policies = other.policies
        sinks = other.sinks
        changes = other.changes
        itemKey = other.itemKey
        stream = other.stream
        definition = other.definition
        selectedFields = other.selectedFields
        keepsNoindex = other.keepsNoindex
        login = other.login
        preProcess = other.preProcess
        postProcess = other.postProcess
        graph = other.graph
        followers = other.followers
        hasFollowers = other.hasFollowers
        namespace = other.namespace
        stepNamespaces = other.stepNamespaces
        stepIdentities = other.stepIdentities
        taskRules = other.taskRules
        nodeIndices = other.nodeIndices
    }

    private static func check(_ cookies: [Cookie], _ module: String) throws(ModuleError) {
        for cookie in cookies {
            if let fault = cookie.fault { throw .cookie(module: module, name: cookie.name, fault: fault) }
        }
    }

    private static func graph(of workflow: Workflow, _ module: String) throws(ModuleError) -> WorkflowGraph {
        let names = workflow.nodes.map(\.key.name)
        for node in workflow.nodes {
            guard case .count(let count)? = node.join?.rule else { continue }
            guard (1...OpenJoin.partsMax).contains(count) else {
                throw .joinCount(module: module, node: node.key.name, found: count)
            }
        }
        do throws(WorkflowGraph.Fault) {
            return try WorkflowGraph(count: names.count, arrows: workflow.arrows)
        } catch {
            switch error {
            case .cycle(let nodes): throw .cycle(module: module, nodes: nodes.map { names[$0] })
            case .unreachable(let node):
                let graph = WorkflowGraph.text(names, workflow.arrows ?? [])
                throw .unreachable(module: module, node: names[node], graph: graph)
            }
        }
    }

    /// The module with its rate limit, or else the configured one. Its own is shared through `paces`.
    func paced(by download: DownloadConfiguration, _ paces: ModulePaces?) -> CompiledModule {
        var changed = binding
        let own =
            pace.map { paces?.shared($0, of: name) ?? $0 }
            ?? download.rateLimit.map { ModulePace(rate: Double($0)) }
        changed.pace = download.enableRateLimit ? own : nil
        return CompiledModule(self, changed)
    }

    /// As `paced`, for one shard of a run: the module has the node's share of each limit.
    func paced(by download: DownloadConfiguration, _ limits: DividedLimits, run: String) -> CompiledModule {
        var changed = paced(by: download, nil).binding
        changed.pace = changed.pace.map { limits.shared($0, of: name, in: run, acrossRuns: pace != nil) }
        changed.places = places.map { limits.shared($0, of: name, in: run) }
        return CompiledModule(self, changed)
    }

    /// The module with its steps wrapped in `middleware`.
    func behind(_ middleware: [any Middleware], _ cache: ModuleCache) -> CompiledModule {
        guard !middleware.isEmpty else { return self }
        let chain = MiddlewareChain(
            all: middleware.sorted { $0.weight < $1.weight }, module: name, cache: cache)
        var changed = binding
        changed.nodes = nodes.map(chain.around)
        changed.middleware = chain
        return CompiledModule(self, changed)
    }

    /// The module as a task starts it.
    ///
    /// Errors: `moduleStep` with the reason why it cannot take the task.
    package func starting(with task: TaskInput?) throws(EngineError) -> CompiledModule {
        let taskStart: TaskStart?
        do {
            taskStart = try task.flatMap { task throws(TaskError) in try TaskStart(task, for: self) }
        } catch {
            throw .moduleStep(module: name, step: "task validation", reason: error.description)
        }
        guard let taskStart else { return self }
        var changed = binding
        (changed.taskStep, changed.scope) = (taskStart.step, taskStart.scope)
        changed.trustedOrigins = taskStart.trustedOrigins
        if let input = taskStart.input { changed.start = (taskStart.step, input.value, input.bytes) }
        if let requests = taskStart.requests {
            changed.nodes[0].generate = { _, _ in requests }
            changed.nodes[0].stream = nil
        }
        return CompiledModule(self, changed)
    }

    /// The module in a standing run, which has no seeds.
    ///
    /// Errors: as for `starting(with:)`.
    func standing() throws(EngineError) -> CompiledModule {
        var changed = binding
        do {
            changed.trustedOrigins = try TaskStart.trustedOrigins(of: self)
        } catch {
            throw .moduleStep(module: name, step: "stream", reason: error.description)
        }
        // If a task's seeds define the scope, each task has its own and the module needs none.
        if taskRules.keptInScope != nil { changed.scope = .any }
        (changed.taskStep, changed.nodes[0].stream) = (0, nil)
        changed.nodes[0].generate = { _, _ in [] }
        return CompiledModule(self, changed)
    }

    /// Whether its first step is a `ListStep`.
    var isList: Bool { nodes[0].rules?.reach == .listInput }

    /// Whether each seed stands for itself, and adds nothing to the sites of the others.
    var hasUnrelatedSeeds: Bool { isList }

    /// Whether it follows links to any number of domains. A module that sets no scope usually stays on a few
    /// sites, so that does not count.
    package var isOpenCrawl: Bool { !isList && scope.isOpen && (listsPages || scope != .any) }

    /// The first step's requests for seeds.
    package func requests(for seeds: [Seed]) throws -> [Request] {
        BareDomains(seeds).marking(try taskRules.requests(seeds.map(\.url), nodes[0].key))
    }

    /// The first step's requests for the inputs of a list.
    package func requests(for inputs: [ListInput]) throws -> [Request] {
        zip(inputs, try taskRules.requests(inputs.map(\.url), nodes[0].key)).map { input, request in
            var request = request
            input.attach(to: &request)
            return request
        }
    }

    /// Whether a step comes after the one at which the workflow starts.
    func followsStart(_ node: Int) -> Bool { graph.leads(from: taskStep ?? 0, to: node) }

    /// Identifies a page within a run, whichever link led to it and whenever it was fetched.
    @inline(__always)
    package func identity(of page: PendingRequest) -> URLFingerprint {
        let identity = stepIdentities[page.nodeIndex].mixed(with: page.request.identity(namespace: 0))
        return (page.request.dontFilter ? page.lineage : .root).applied(to: identity)
    }

    static func namespace(of name: String, step: String? = nil) -> UInt64 {
        URLFingerprint(Array((step.map { "\(name)/\($0)" } ?? name).utf8).span).high
    }

    /// The index of a step, or nil for an unknown key.
    @inline(__always)
    package func nodeIndex(_ key: NodeKey) -> Int? { nodeIndices[key] }

    /// 1 to 63 of `a-z`, `0-9`, `_` and `-`.
    private static func isName(_ text: String) -> Bool {
        (1...63).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte)
                    || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
                    || byte == UInt8(ascii: "_") || byte == UInt8(ascii: "-")
            }
    }
}
