import MocraFastPath
import TestSupport
import Testing

@testable import MocraConfiguration
@testable import MocraCore
@testable import MocraEngine

private struct Member: Spider {
    struct Token: Login {
        func signIn(_ client: LoginClient) async throws -> [HeaderField] { [HeaderField("X-Session", "s")] }
    }

    static let name = "member"
    var options = ModuleOptions()
    var start: [Request] { ["http://own.test/"] }
    var headers: [HeaderField] { [HeaderField("Authorization", "secret")] }
    var cookies: [Cookie] { [Cookie("c", "v", domain: "own.test", isSecure: false)] }
    var login: (any Login)? { Token() }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        output.follow(page.links())
    }
}

private struct Shop: Module {
    struct Product: Codable, Sendable { var id: Int }

    struct List: SilentNode {
        static let key: NodeKey = "list"
        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://own.test/"]
        }
    }

    struct Banner: SilentNode {
        static let key: NodeKey = "banner"
        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://own.test/banner"]
        }
    }

    struct Detail: SilentNode {
        static let key: NodeKey = "detail"
        func generate(_ input: Product, _ context: GenerateContext) async throws -> [Request] {
            var request = try Request("http://own.test/\(input.id)")
            request.dontFilter = true
            return [request]
        }
    }

    struct Footer: SilentNode {
        static let key: NodeKey = "footer"
        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://own.test/footer"]
        }
    }

    static let name = "shop"
    var options = ModuleOptions()
    var headers: [HeaderField] = []
    var workflow: Workflow { Workflow { List() --> Banner() --> Detail() --> Footer() } }
}

private protocol SilentNode: Node {}
extension SilentNode {
    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        NodeOutput()
    }
}

private func declared(_ options: String = "", request: String = "") throws -> DeclaredModule {
    let text = """
        [[modules]]
        name = "offers"
        start = ["http://www.own.test/"]
        headers = { Authorization = "secret", X-Client = "mocra" }
        options = { \(options) }
        edges = [{ from = "list", to = "detail" }]
        [[modules.nodes]]
        key = "list"
        request = { \(request) }
        fields = { id = "css:title::text" }
        [[modules.nodes]]
        key = "detail"
        request = { url = "http://api.test/{{input.id}}" }
        """
    return try DeclaredModule.read(try ConfigurationFile(name: "test.toml", .toml, Array(text.utf8)))[0]
}

@Suite("Engine: tasks", .timeLimit(.minutes(5)))
struct EngineTaskTests {
    private let site = FakeSite([
        "http://new.test/": .page(["/a", "http://own.test/", "http://far.test/"], title: "5"),
        "http://own.test/7": .page(),
    ])

    private func engine(_ register: (Engine) throws -> Void) throws -> Engine {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try register(engine)
        return engine
    }

    private func run(_ task: TaskInput, store: (any Store)? = nil, _ register: (Engine) throws -> Void)
        async throws
    {
        var options = RunOptions()
        options.task = task
        let summary = try await engine(register).run(options, downloader: FakeDownloader(site), store: store)
        #expect(summary.outcome == .completed)
    }

    /// Returns the error that rejects the task, or an empty string if the task is accepted.
    private func refusal(_ task: TaskInput, _ register: (Engine) throws -> Void) throws -> String {
        let engine = try engine(register)
        do {
            try engine.check(task)
            return ""
        } catch {
            return "\(error)"
        }
    }

    private func headers(to host: String) -> Set<String> {
        Set(site.visits.filter { $0.host == host }.flatMap { $0.request.headers.map(\.name) })
    }

    @Test(arguments: [false, true])
    func `a task's seed URLs replace the spider's own, and define the crawl's scope`(isPersistent: Bool)
        async throws
    {
        try await run(TaskInput(seeds: ["http://new.test/"]), store: isPersistent ? MemoryStore() : nil) {
            try $0.register(Member())
        }
        #expect(site.urls == ["http://new.test/", "http://new.test/a"])
    }

    @Test(arguments: [false, true])
    func `a module's credentials are not sent to other origins that a task's seed URLs add`(
        isPersistent: Bool
    ) async throws {
        let task = TaskInput(seeds: ["http://new.test/", "http://own.test/7"])
        try await run(task, store: isPersistent ? MemoryStore() : nil) { try $0.register(Member()) }
        #expect(site.count("http://new.test/") == 1 && headers(to: "new.test").isEmpty)
        #expect(headers(to: "own.test") == ["Authorization", "X-Session", "Cookie"])
    }

    @Test func `a task is refused if a seed URL is outside the module's explicit scope`() async throws {
        let spider = Member(
            options: ModuleOptions(scope: CrawlScope(seeds: [try WebURL("http://own.test/")])))
        let outside = TaskInput(seeds: ["http://www.own.test/", "http://new.test/"])
        #expect(
            try refusal(outside) { try $0.register(spider) }.contains(
                "seeds[1]: the host new.test is outside"))
        await #expect(throws: EngineError.self) { try await run(outside) { try $0.register(spider) } }
        #expect(site.visits.isEmpty)
    }

    @Test func `a task's seed URL at a private address is blocked`() async throws {
        let origin = try ScriptedOrigin { _ in .html("") }
        var options = RunOptions()
        options.task = TaskInput(seeds: [origin.url()])
        let summary = try await engine { try $0.register(Member()) }.run(options)
        #expect(summary.skips[.blocked] == 1 && origin.requests.isEmpty)
    }

    @Test(arguments: [false, true])
    func `a task that names a workflow step starts there, skipping earlier steps`(isPersistent: Bool)
        async throws
    {
        let store = MemoryStore()
        for _ in 0..<(isPersistent ? 2 : 1) {
            let task = TaskInput(step: "detail", input: "{\"id\": 7}")
            try await run(task, store: isPersistent ? Reopened(store) : nil) { try $0.register(Shop()) }
        }
        #expect(site.urls == ["http://own.test/7", "http://own.test/footer"])
    }

    @Test
    func `a module with credentials must list trustedOrigins before it accepts a task's seed URLs`()
        async throws
    {
        var shop = Shop(headers: [HeaderField("Authorization", "secret")])
        let task = TaskInput(seeds: ["http://new.test/", "http://own.test/7"], step: "detail")
        #expect(try refusal(task) { try $0.register(shop) }.contains("trustedOrigins"))
        #expect(try refusal(TaskInput()) { try $0.register(shop) }.isEmpty)
        shop.options.trustedOrigins = [try WebURL("http://own.test")]
        try await run(task) { try $0.register(shop) }
        #expect(site.urls.sorted() == ["http://new.test/", "http://own.test/7", "http://own.test/footer"])
        #expect(headers(to: "new.test").isEmpty && headers(to: "own.test") == ["Authorization"])
    }

    @Test
    func `a module declared in a file runs a task that gives either seed URLs or a step's input`()
        async throws
    {
        try await run(TaskInput(seeds: ["http://new.test/"])) { try $0.register(try declared()) }
        try await run(TaskInput(step: "detail", input: "{\"id\": 9}")) { try $0.register(try declared()) }
        #expect(site.urls == ["http://new.test/", "http://api.test/5", "http://api.test/9"])
        #expect(headers(to: "new.test") == ["X-Client"] && headers(to: "api.test").contains("Authorization"))
    }

    @Test func `a declared module refuses a task with out-of-scope seeds or invalid input`() throws {
        let seeds = TaskInput(seeds: ["http://new.test/"])
        let cases = [
            (try declared("hosts = [\"cdn.test\"]"), seeds, "outside"),
            (try declared(request: "query = { key = \"{{env.PATH}}\" }"), seeds, "outside"),
            (try declared(), TaskInput(seeds: seeds.seeds, step: "detail"), "send an input"),
            (try declared(), TaskInput(step: "detail", input: "[]"), "JSON object"),
            (try declared(), TaskInput(step: "detail", input: "{}"), "has no \"id\""),
        ]
        for (module, task, reason) in cases {
            #expect(try refusal(task) { try $0.register(module) }.contains(reason))
        }
    }

    @Test
    func `a task with invalid seed URLs, an unknown step or invalid input is refused with a reason`() throws {
        let cases = [
            (TaskInput(seeds: ["http://a.test/", "ftp://a.test/"]), "seeds[1]"),
            (TaskInput(seeds: Array(repeating: "", count: 100_001)), "at most 100000"),
            (TaskInput(step: "nope"), "the steps are list, banner, detail, footer"),
            (TaskInput(step: "detail"), "needs an input"),
            (TaskInput(input: "{}"), "takes no input"),
            (TaskInput(step: "detail", input: "{"), "cannot take the input"),
            (TaskInput(step: "detail", input: "{}"), "id is missing"),
            (TaskInput(step: "detail", input: String(repeating: " ", count: 1 << 20) + "1"), "1 MiB"),
            (TaskInput(seeds: ["http://a.test/"], step: "detail", input: "{\"id\":1}"), "cannot be combined"),
        ]
        for (task, reason) in cases {
            #expect(try refusal(task) { try $0.register(Shop()) }.contains(reason))
        }
    }

    @Test func `ModuleTraits reports a module's lock, rate limit and seed domains`() throws {
        let traits = ModuleTraits(try declared("lock = true, rate_limit = 2"))
        #expect(traits.isLocked && traits.hasRateLimit && traits.seedDomains == ["own.test", "api.test"])
        let plain = ModuleTraits(Member())
        #expect(!plain.isLocked && !plain.hasRateLimit && plain.seedDomains == ["own.test"])
        let scope = CrawlScope([try HostPattern("*.shop.co.uk"), try HostPattern("*")])
        #expect(ModuleTraits(Shop(options: ModuleOptions(scope: scope))).seedDomains == ["shop.co.uk"])
        let seeds = ["http://a.b.test/", "bad", "http://10.0.0.1:8/", "http://b.test/"]
        #expect(ModuleTraits.domains(of: seeds) == ["b.test", "10.0.0.1"])
        #expect(ModuleTraits.domains(of: (0..<100).map { "http://h\($0).test/" }).count == 64)
    }

    @Test func `runs that are given the same ModulePaces share a module's rate limit`() throws {
        let paces = ModulePaces()
        func turn(_ paces: ModulePaces?) throws -> ModulePace.Turn? {
            let module = try CompiledModule(Shop(options: ModuleOptions(rateLimit: 1)))
            return module.paced(by: DownloadConfiguration(), paces).pace?.turn(
                at: LoopInstant(nanoseconds: 5))
        }
        let first = ModulePace.Turn.begin(at: LoopInstant(nanoseconds: 5))
        #expect(try turn(paces) == first && turn(paces) != first && turn(nil) == first)
    }
}
