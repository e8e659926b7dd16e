import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Sends equal unfiltered requests from a stream, a page, step inputs, a join and a step without input.
/// Each yields the same item, so only its lineage tells it from the others.
private struct Repeats: Module {
    static let name = "repeats"
    var workflow: Workflow { Workflow { List() --> Detail() --> Merge() --> Last() } }

    static var probe: Request {
        var request: Request = "http://p.test/"
        (request.dontFilter, request.node) = (true, Last.key)
        return request
    }

    struct List: StreamingNode {
        static let key: NodeKey = "list"

        func generate(_ input: NoInput, _ context: GenerateContext, into outlet: RequestOutlet) async throws {
            for request in [probe, "http://a.test/", probe, "http://b.test/"] {
                try await outlet.send(request)
            }
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput.requests([probe, probe])
            for _ in 0..<2 {
                output.next(Detail.self, 1)
                output.next(Detail.self, 2)
            }
            return output
        }
    }

    struct Detail: Node {
        static let key: NodeKey = "detail"

        func generate(_ input: Int, _ context: GenerateContext) async throws -> [Request] {
            [probe, try Request("http://d.test/\(input)")]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            output.join(Merge.self, 1, key: "x")
            output.join(Merge.self, 1, key: "y")
            return output
        }
    }

    struct Merge: JoiningNode {
        typealias Part = Int
        static let key: NodeKey = "merge"
        static let opens = JoinRule.end

        func generate(_ input: Joined<Int>, _ context: GenerateContext) async throws -> [Request] { [probe] }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            NodeOutput()
        }
    }

    struct Last: Node {
        static let key: NodeKey = "last"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] { [probe] }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            try output.emit(["same": true])
            return output
        }
    }
}

@Suite("Engine: item identity", .timeLimit(.minutes(5)))
struct EngineItemIdentityTests {
    private let run = RunIdentifier(high: 1, low: 2)

    /// The items that a webhook receives, by id.
    private func items(
        of module: some Module, on site: FakeSite, lanes: Int = 1, store: (any Store)?,
        run: RunIdentifier? = nil, maxPages: Int? = nil
    ) async throws -> [String: String] {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.frontier.maxPages = maxPages
            })
        try engine.register(module)
        let sink = RecordingServerSink()
        try engine.add(sink)
        var options = RunOptions()
        options.run = run ?? self.run
        _ = try await engine.run(options, downloader: FakeDownloader(site, lanes: lanes), store: store)
        #expect(Set(sink.items.map(\.identity)).count == sink.items.count)
        return Dictionary(sink.items.map { ($0.identity, String(decoding: $0.json, as: UTF8.self)) }) { $1 }
    }

    private func slow(_ answer: FakeAnswer) -> FakeAnswer {
        var answer = answer
        answer.delayMs = 30
        return answer
    }

    private func batch(_ text: String, hasCrawlFields: Bool = false) -> ItemBatch {
        var items = ItemBatch(lines: Array((text + "\n").utf8), count: text.split(separator: "\n").count)
        let page = URLFingerprint(high: 3, low: 4)
        let source = ItemBatch.Source(run: run, page: page, hasCrawlFields: hasCrawlFields)
        items.source = source
        return items.identified(from: source)
    }

    @Test func `a page's item ID ignores the link path to it, but changes with its content`() async throws {
        let site = FakeSite([
            "http://a.test/": .page(["/x"]), "http://a.test/x": .page(["http://b.test/z"]),
            "http://b.test/": .page(["/z"]), "http://b.test/z": .page(title: "old"),
        ])
        let seeds = [try WebURL("http://a.test/"), try WebURL("http://b.test/")]
        let first = try await items(of: SiteModule(starts: seeds), on: site, store: MemoryStore())
        // Without the second seed, /z has another parent and depth.
        let longWay = SiteModule(starts: [seeds[0]], allowedHosts: [try HostPattern("b.test")])
        let second = try await items(of: longWay, on: site, lanes: 2, store: nil)
        #expect(first.count == 4 && second.count == 3 && Set(second.keys).isSubset(of: first.keys))
        #expect(second.values.contains { $0.contains("\"depth\":2") })
        site.set("http://b.test/z", .page(title: "new"))
        let changed = try await items(of: SiteModule(starts: seeds), on: site, store: MemoryStore())
        #expect(changed.filter { first[$0.key] == nil }.map { $0.value.contains("\"new\"") } == [true])
        let other = try await items(
            of: SiteModule(starts: seeds), on: site, store: nil, run: RunIdentifier(high: 1, low: 3))
        #expect(Set(other.keys).isDisjoint(with: changed.keys))
    }

    @Test
    func `items from identical dontFilter requests get distinct IDs that survive a restart`() async throws {
        let site = FakeSite()
        for url in ["a.test/", "b.test/", "p.test/", "d.test/1", "d.test/2"] {
            site.set("http://" + url, .page())
        }
        site.set("http://a.test/", slow(.page()))
        let first = try await items(of: Repeats(), on: site, store: nil)
        // 2 from the stream, 4 from pages, 8 from inputs, 2 from joins and 1 from the last step.
        #expect(first.count == 17)
        site.set("http://a.test/", .page())
        site.set("http://b.test/", slow(.page()))
        #expect(try await items(of: Repeats(), on: site, lanes: 3, store: MemoryStore()) == first)
        // Each resume fetches two more pages, so the data behind every ID passes through the store.
        let store = MemoryStore()
        var resumed: [String: String] = [:]
        for pages in stride(from: 2, through: 24, by: 2) {
            let part = try await items(of: Repeats(), on: site, store: Reopened(store), maxPages: pages)
            resumed.merge(part) { $1 }
        }
        #expect(resumed == first)
    }

    @Test func `an item's ID depends on its position and content, not on the page's other items`() {
        let ids = batch("{\"a\":1}\n{\"a\":1}\n7").ids
        #expect(Set(ids).count == 3)
        let changed = batch("{\"a\":1}\n{\"a\":2}\n7").ids
        #expect(zip(ids, changed).map { $0 == $1 } == [true, false, true])
        // A module's own field is content, whatever its name.
        #expect(batch("{\"depth\":1}").ids != batch("{\"depth\":2}").ids)
        #expect(
            batch("{\"depth\":1}", hasCrawlFields: true).ids
                == batch("{\"depth\":2}", hasCrawlFields: true).ids)
        #expect(batch("1", hasCrawlFields: true).ids != batch("2", hasCrawlFields: true).ids)
    }

    /// Nodes of different versions must agree on ids.
    @Test
    func `a known item always gets the same ID, so that nodes of different versions agree`() async throws {
        let site = FakeSite(["http://a.test/": .page(title: "t")])
        let found = try await items(
            of: SiteModule(starts: [try WebURL("http://a.test/")]), on: site, store: nil)
        #expect(Array(found.keys) == ["\(run)-a6f9606bfa1b181fa2d297a35f347dd6"])
    }

    @Test func `undelivered items stored by an earlier version keep their IDs`() async throws {
        let site = FakeSite(["http://a.test/": .page()])
        let module = SiteModule(starts: [try WebURL("http://a.test/")])
        let store = MemoryStore()
        _ = try await items(of: module, on: site, store: Reopened(store))
        var rows = StoreBatch()
        rows.put(.outbox, LogRow.key(2), [2] + Array("{\"a\":1}\n{}\n".utf8))
        try store.write(rows, durably: true)
        let found = try await items(of: module, on: site, store: Reopened(store))
        #expect(found.keys.sorted() == ["\(run)-2-0", "\(run)-2-1"])
    }

    @Test func `a webhook's Idempotency-Key changes if any item in the batch changes`() async throws {
        let hook = try ScriptedOrigin { _ in .response(204) }
        let sink = try HTTPSink(try WebURL(hook.url()))
        for text in ["1\n2\n3", "1\n2\n3", "1\n9\n3"] {
            try await sink.write(batch(text))
            _ = try await sink.commit()
        }
        try await sink.close()
        let keys = hook.requests.compactMap { $0.header("idempotency-key") }
        #expect(keys.count == 3 && keys[0] == keys[1] && keys[1] != keys[2])
    }
}
