import Foundation
import MocraEngine
import MocraFastPath

private func log(_ line: String) { FileHandle.standardError.write(Data("hook \(line)\n".utf8)) }

private func crash(in call: String) {
    if ProcessInfo.processInfo.environment["CRASH_IN"] == call { fatalError(call) }
}

struct Page: Codable, Sendable {
    let text: String

    init(_ page: borrowing Response) { text = page.css("h1::text").texts.joined() }
}

/// Signs in at the last seed's host, which sets a cookie and returns a token for all hosts.
struct Token: Login {
    struct Refused: Error {}

    let seeds: [Request]
    let password: String

    func signIn(_ client: LoginClient) async throws -> [HeaderField] {
        var request = try Request("/login", base: seeds.last?.url)
        (request.method, request.body) = ("POST", Array(password.utf8))
        let response = try await client.fetch(request)
        guard response.status == 200 else { throw Refused() }
        return [HeaderField("Authorization", "Bearer " + response.text())]
    }
}

struct Members: Module {
    struct Step: Node {
        static let key: NodeKey = "page"
        let seeds: [Request]

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            crash(in: "generate")
            return try seeds.map { try Request("/members/0", base: $0.url) }
        }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            output.follow(contentsOf: page.links().map { Request($0.url) })
            try output.emit(Page(page))
            return output
        }
    }

    static let name = "members"
    let seeds: [Request]

    var login: (any Login)? { Token(seeds: seeds, password: "right") }
    var workflow: Workflow { Workflow { Step(seeds: seeds) } }

    func preProcess(_ context: ModuleContext) async throws { log("preProcess resumed=\(context.isResumed)") }

    func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws {
        log("postProcess \(summary.outcome) items=\(summary.items)")
    }
}

struct LockedOut: Spider {
    static let name = "locked-out"
    let start: [Request]

    var login: (any Login)? { Token(seeds: start, password: "wrong") }

    func parse(_ page: borrowing Response, into output: inout Output<Page>) throws {
        try output.emit(Page(page))
    }
}

/// Each host's second page needs the cookie that its first page has set.
struct Pooled: Spider {
    static let name = "pooled"
    let start: [Request]

    var options: ModuleOptions { ModuleOptions(sessionPool: SessionPool(size: 3)) }

    func parse(_ page: borrowing Response, into output: inout Output<Page>) throws {
        guard page.url.path == "/" else { return try output.emit(Page(page)) }
        var request = try Request("/basket", base: page.url)
        request.session = page.request.session
        output.follow(request)
    }
}

/// Every host offers the same three orders, each of which must be placed once.
struct Keyed: Spider {
    static let name = "keyed"
    let start: [Request]

    func parse(_ page: borrowing Response, into output: inout Output<Page>) throws {
        guard page.url.path == "/" else { return try output.emit(Page(page)) }
        for order in 0..<3 {
            var request = try Request("/order/\(order)", base: page.url)
            request.idempotencyKey = "order \(order)"
            output.follow(request)
        }
    }
}

private func uploads(to seeds: [Request], count: Int, bytes: Int) throws -> [Request] {
    try (0..<3 * count).map { number in
        var request = try Request("/order/\(number)", base: seeds[number % 3].url)
        (request.method, request.body) = ("POST", Array(repeating: 65, count: bytes))
        return request
    }
}

/// One page's requests to each of three hosts exceed the size limit of a message between shards.
struct Uploads: Spider {
    static let name = "uploads"
    let start: [Request]

    func parse(_ page: borrowing Response, into output: inout Output<Page>) throws {
        guard page.url.path == "/" else { return try output.emit(Page(page)) }
        guard page.url == start[0].url else { return }
        for request in try uploads(to: start, count: 7, bytes: 2 << 20) { output.follow(request) }
    }
}

/// A single request exceeds the size limit of a message between shards.
struct HugeUploads: Spider {
    static let name = "huge-uploads"
    let start: [Request]

    func parse(_ page: borrowing Response, into output: inout Output<Page>) throws {
        guard page.url == start[0].url else { return }
        for request in try uploads(to: start, count: 1, bytes: 13 << 20) { output.follow(request) }
    }
}

struct Poisoned: Spider {
    static let name = "poisoned"
    let start: [Request]

    func parse(_ page: borrowing Response, into output: inout Output<Page>) throws {
        if Page(page).text == "poison" { fatalError("a poison page") }
        output.follow(page.links())
        try output.emit(Page(page))
    }
}

/// Crashes in the call that the environment names.
struct Crashing: Module, Login {
    static let name = "crashing"
    let seeds: [Request]

    var login: (any Login)? { self }
    var workflow: Workflow { Workflow { Members.Step(seeds: seeds) } }

    func preProcess(_ context: ModuleContext) async throws { crash(in: "preProcess") }
    func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws {
        crash(in: "postProcess")
    }

    func signIn(_ client: LoginClient) async throws -> [HeaderField] {
        crash(in: "login")
        return try await Token(seeds: seeds, password: "right").signIn(client)
    }
}

/// Its `postProcess` lasts until it is cancelled, unless the run has more pages than seeds.
struct Lingering: Module {
    struct Step: Node {
        static let key: NodeKey = "page"
        let seeds: [Request]

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] { seeds }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            try output.emit(Page(page))
            return output
        }
    }

    static let name = "lingering"
    let seeds: [Request]

    var workflow: Workflow { Workflow { Step(seeds: seeds) } }

    func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws {
        log("postProcess items=\(summary.items)")
        guard summary.items == seeds.count else { return }
        let silence = AsyncStream<Void> { _ in }
        for await _ in silence {}
    }
}

struct DropDrafts: Middleware {
    func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict {
        item["text"]?.text == "draft" ? .drop : .keep
    }
}
