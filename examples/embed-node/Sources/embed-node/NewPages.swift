import MocraEngine

/// Crawls a site, and emits only the pages that no earlier run in the cluster has seen.
struct NewPages: Module {
    static let name = "new-pages"
    let seed: Request

    var options: ModuleOptions { ModuleOptions(scope: CrawlScope([HostPattern(hostOf: seed.url)])) }
    var workflow: Workflow { Workflow { PageStep(seed: seed) } }
}

struct PageStep: Node {
    struct Item: Encodable {
        let url: String
        let title: String?
    }

    static let key: NodeKey = "page"
    let seed: Request

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] { [seed] }

    func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        let item = Item(url: page.url.href, title: page.title)
        var output = NodeOutput()
        output.follow(contentsOf: page.links().map { Request($0.url) })

        // A page is parsed again if its run restarts on another node. The run keeps its id, so storing the
        // id rather than a flag gives the same answer the second time.
        let (key, run) = ("new-pages:" + item.url, context.run.description)
        var isNew = try await context.cache.compareAndSet(key, expected: nil, to: run, ttl: .never)
        if !isNew { isNew = try await context.cache.string(key) == run }
        if isNew { try output.emit(item) }
        return output
    }
}
