// Tests joins, steps without input and loops in a running engine, including aborted runs.

import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A shop module that lists product IDs, fetches each product and its reviews, and joins the two.
private struct Shop: Module {
    static let name = "shop"
    var workflow: Workflow { Workflow { List() --> [Detail(), Reviews()] --> Merge() } }

    struct Item: Codable, Sendable { var id: Int }

    struct List: Node {
        static let key: NodeKey = "list"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://shop.test/list"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            // Goes to both successors, because both accept this input type.
            for id in response.text().split(separator: " ") { output.next(Item(id: Int(id) ?? 0)) }
            return output
        }
    }

    struct Detail: Node {
        static let key: NodeKey = "detail"

        func generate(_ input: Item, _ context: GenerateContext) async throws -> [Request] {
            [try Request("http://shop.test/detail/\(input.id)")]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            output.join(Merge.self, "d\(response.text())", key: response.text())
            return output
        }
    }

    struct Reviews: Node {
        static let key: NodeKey = "reviews"

        func generate(_ input: Item, _ context: GenerateContext) async throws -> [Request] {
            [try Request("http://reviews.test/\(input.id)")]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            output.join(Merge.self, "r\(response.text())", key: response.text())
            return output
        }
    }

    struct Merge: JoiningNode {
        typealias Part = String
        static let key: NodeKey = "merge"

        func generate(_ input: Joined<String>, _ context: GenerateContext) async throws -> [Request] {
            var request = try Request("http://shop.test/stock/\(input.key)")
            request.meta["parts"] = input.parts.sorted().joined(separator: "+")
            request.meta["whole"] = "\(input.isComplete)"
            return [request]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items(["\(response.meta["parts"] ?? "") \(response.meta["whole"] ?? "") at \(context.depth)"])
        }
    }

    static func site(_ ids: Range<Int>) -> FakeSite {
        let site = FakeSite(["http://shop.test/list": .text(ids.map(String.init).joined(separator: " "))])
        for id in ids {
            site.set("http://shop.test/detail/\(id)", .text("\(id)"))
            site.set("http://reviews.test/\(id)", .text("\(id)"))
            site.set("http://shop.test/stock/\(id)", .page())
        }
        return site
    }
}

/// Steps without input, one of which loops.
private struct Steps: Module {
    static let name = "steps"
    var workflow: Workflow {
        Workflow {
            Login()
            Search()
            Report()
        }
    }

    struct Login: Node {
        static let key: NodeKey = "login"
        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://a.test/login"]
        }
        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items(["login"])
        }
    }

    struct Search: Node {
        static let key: NodeKey = "search"
        static let lapsMax = 3
        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            var request: Request = "http://a.test/search"
            request.dontFilter = true
            return [request]
        }
        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput.next(Search.self, NoInput())
            output.emit("search")
            return output
        }
    }

    struct Report: Node {
        static let key: NodeKey = "report"
        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://a.test/report"]
        }
        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            // Neither step may be started again.
            var output = NodeOutput.next(Login.self, NoInput())
            output.next(Report.self, NoInput())
            output.emit("report")
            return output
        }
    }
}

@Suite("Engine: workflows", .timeLimit(.minutes(10)))
struct EngineWorkflowTests {
    private func run(
        _ module: some Module, _ site: FakeSite, lanes: Int = 1
    ) async throws -> (summary: RunSummary, lines: [String]) {
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(module)
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.crawl(downloader: FakeDownloader(site, lanes: lanes))
        let lines = sink.lines.map { $0.replacing(/,"_mocra_id":"[^"]*"/, with: "") }
        return (summary, lines)
    }

    @Test(arguments: [1, 3])
    func `a workflow's join step combines the results of two steps once per key`(lanes: Int) async throws {
        let (summary, lines) = try await run(Shop(), Shop.site(0..<40), lanes: lanes)
        #expect(lines.sorted() == (0..<40).map { "\"d\($0)+r\($0) true at 2\"" }.sorted())
        #expect(summary.ledger.done == 1 + 3 * 40 && summary.errors.isEmpty && summary.skips.isEmpty)
    }

    @Test
    func `a workflow's join step that lacks one input runs with the others when the crawl ends`() async throws
    {
        let site = Shop.site(0..<3)
        site.set("http://reviews.test/1", .status(404))
        let (summary, lines) = try await run(Shop(), site, lanes: 2)
        #expect(lines.sorted() == ["\"d0+r0 true at 2\"", "\"d1 false at 2\"", "\"d2+r2 true at 2\""])
        #expect(summary.outcome == .completed)
    }

    @Test
    func `workflow steps that need no input run in order, and a loop between steps is bounded`() async throws
    {
        let site = FakeSite([
            "http://a.test/login": .page(), "http://a.test/search": .page(), "http://a.test/report": .page(),
        ])
        let (summary, lines) = try await run(Steps(), site)
        #expect(lines == ["login", "search", "search", "search", "search", "report"].map { "\"\($0)\"" })
        #expect(summary.skips[.laps] == 1 && summary.errors == [.generate: 2])
        #expect(summary.notices.contains { $0.message.contains("leads back to \"login\"") })
    }

    /// A module whose first step extracts tokens from a page. The second step rejects stale tokens.
    private struct Tokens: Module {
        static let name = "tokens"
        var workflow: Workflow {
            Workflow {
                Page()
                Use()
            }
        }

        struct Page: Node {
            static let key: NodeKey = "page"
            func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
                ["http://a.test/"]
            }
            func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
                var output = NodeOutput()
                for word in response.text().split(separator: " ") { output.next(Use.self, String(word)) }
                output.emit("page")
                return output
            }
        }

        struct Use: Node {
            static let key: NodeKey = "use"
            func generate(_ input: String, _ context: GenerateContext) async throws -> [Request] {
                guard input == "fresh" else {
                    throw NodeInputError(node: "use", found: input, accepted: "fresh")
                }
                return ["http://a.test/use"]
            }
            func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
                .items(["used"])
            }
        }
    }

    @Test(arguments: [true, false])
    func `a page is refetched once if the next workflow step rejects the data extracted from it`(
        heals: Bool
    ) async throws {
        let site = FakeSite(["http://a.test/use": .page()])
        site.set("http://a.test/", .text("stale"), .text(heals ? "fresh" : "stale"), .text("fresh"))
        let engine = try Engine(configuration: quickConfiguration { $0.crawler.requestMaxRetries = 0 })
        try engine.register(Tokens())
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.crawl(downloader: FakeDownloader(site, lanes: 2))
        #expect(sink.lines == (heals ? ["\"page\"", "\"used\""] : ["\"page\""]))
        #expect(site.count("http://a.test/") == 2 && summary.errors == (heals ? [:] : [.generate: 1]))
        #expect(summary.ledger.isBalanced)
    }

    @Test(arguments: [false, true])
    func `a page is refetched only once, however many of its outputs the next step rejects`(isKept: Bool)
        async throws
    {
        let site = FakeSite(["http://a.test/use": .page()])
        let words = { (word: String) in Array(repeating: word, count: 50).joined(separator: " ") }
        site.set("http://a.test/", .text(words("stale")), .text(words("fresh")))
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(Tokens())
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: 2), store: isKept ? MemoryStore() : nil)
        #expect(summary.errors.isEmpty && summary.ledger.dead == 0 && site.count("http://a.test/") == 2)
        #expect(site.count("http://a.test/use") == 1)
    }

    /// A workflow whose last step starts at the end of the run, after the steps that send to it.
    private struct Closing: Module {
        static let name = "closing"
        var workflow: Workflow {
            Workflow {
                First()
                Second()
                Sum()
            }
        }

        struct First: Node {
            static let key: NodeKey = "first"
            func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
                ["http://a.test/1"]
            }
            func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
                var output = NodeOutput()
                output.join(Sum.self, 1)
                return output
            }
        }

        struct Second: Node {
            static let key: NodeKey = "second"
            func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
                ["http://a.test/2"]
            }
            func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
                var output = NodeOutput()
                output.join(Sum.self, 2)
                return output
            }
        }

        struct Sum: JoiningNode {
            typealias Part = Int
            static let key: NodeKey = "sum"
            static let opens = JoinRule.end
            func generate(_ input: Joined<Int>, _ context: GenerateContext) async throws -> [Request] {
                [try Request("http://a.test/sum\(input.parts.reduce(0, +))")]
            }
            func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
                .items([String(response.url.path)])
            }
        }
    }

    @Test(arguments: [false, true])
    func `a workflow's last join step runs once, after all the steps that feed it have finished`(isKept: Bool)
        async throws
    {
        let site = FakeSite([
            "http://a.test/1": .page(), "http://a.test/2": .page(), "http://a.test/sum3": .page(),
        ])
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(Closing())
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site), store: isKept ? MemoryStore() : nil)
        #expect(sink.lines.count == 1 && sink.lines[0].contains("/sum3") && summary.skips.isEmpty)
    }

    private struct Unreadable: Module {
        static let name = "unreadable"
        var workflow: Workflow {
            Workflow {
                Start()
                Merge()
            }
        }

        struct OneWay: Codable {
            init() {}
            init(from decoder: any Decoder) throws { throw CancellationError() }
        }

        struct Start: Node {
            static let key: NodeKey = "start"
            func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
                ["http://a.test/1"]
            }
            func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
                var output = NodeOutput()
                output.join(Merge.self, OneWay())
                return output
            }
        }

        struct Merge: JoiningNode {
            typealias Part = OneWay
            static let key: NodeKey = "merge"
            static let opens = JoinRule.end
            func generate(_ input: Joined<OneWay>, _ context: GenerateContext) async throws -> [Request] {
                []
            }
            func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
                NodeOutput()
            }
        }
    }

    @Test(arguments: [false, true])
    func `a last join whose input cannot be decoded fails the run`(isKept: Bool) async throws {
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(Unreadable())
        let error = await #expect(throws: EngineError.self) {
            try await engine.run(
                RunOptions(), downloader: FakeDownloader(FakeSite(["http://a.test/1": .page()])),
                store: isKept ? MemoryStore() : nil)
        }
        #expect(error?.description.contains("a queued step input") == true)
    }

    /// Cancels the engine at random moments to simulate crashes, and resumes from the store.
    @Test(arguments: TestSize.first(1, of: 1...4 as ClosedRange<UInt64>))
    func `a repeatedly aborted workflow runs its join step once per key`(seed: UInt64) async throws {
        let store = MemoryStore()
        let site = Shop.site(0..<60)
        site.set("http://reviews.test/7", .status(404))
        var random = RandomSource(seed: seed)
        let sink = Locked<[String]>([])
        for round in 0... {
            let engine = try Engine(configuration: quickConfiguration())
            try engine.register(Shop())
            let keeping = KeepingSink()
            try engine.add(keeping)
            let visits = site.visits.count + Int(random.next() % 40)
            let killer = Task {
                while round < 12, site.visits.count < visits, !Task.isCancelled { await Task.yield() }
                if round < 12 { engine.cancel() }
            }
            let summary = try await engine.run(
                RunOptions(), downloader: FakeDownloader(site, lanes: 2), store: Reopened(store))
            killer.cancel()
            await killer.value
            sink.set(sink.value + keeping.lines)
            if summary.outcome == .completed { break }
        }
        // A sink that cannot roll back may get an item twice, with the same ID.
        let lines = Set(sink.value).map { $0.replacing(/,"_mocra_id":"[^"]*"/, with: "") }
        #expect(
            lines.sorted()
                == (0..<60).map { $0 == 7 ? "\"d7 false at 2\"" : "\"d\($0)+r\($0) true at 2\"" }.sorted())
    }
}
