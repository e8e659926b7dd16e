// Tests modules in a running engine: typed step inputs, modules that throw, large pages and page events.

import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

private struct Failed: Error, CustomStringConvertible {
    var description: String { "no price on the page" }
}

/// A module with two steps: the list step passes numbers to the detail step.
private struct Catalogue: Module {
    static let name = "catalogue"
    static let version = 3
    var workflow: Workflow {
        Workflow {
            List()
            Detail()
        }
    }

    struct List: Node {
        static let key: NodeKey = "list"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://shop.test/list"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            for number in response.text().split(separator: " ") {
                output.next(Detail.self, Detail.Input(id: Int(number) ?? 0))
            }
            output.next(Detail.Input(id: 9))
            output.next("detail", Detail.Input(id: 10))
            output.next("detail", "a text")
            output.next("nowhere", NoInput())
            return output
        }
    }

    struct Detail: Node {
        struct Input: Codable, Sendable { let id: Int }
        static let key: NodeKey = "detail"

        func generate(_ input: Input, _ context: GenerateContext) async throws -> [Request] {
            var request = try Request("http://shop.test/item/\(input.id)")
            request.meta["id"] = String(input.id)
            return [request]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items(["\(response.meta["id"] ?? "?") at depth \(response.depth) by \(context.node)"])
        }
    }
}

/// A module whose behaviour each test supplies as closures.
private struct Probe: Module {
    static let name = "probe"
    var start: [Request]
    var page: @Sendable (borrowing Response) async throws -> NodeOutput
    var other: @Sendable (Int) throws -> NodeOutput = { _ in NodeOutput() }
    var workflow: Workflow { Workflow { ProbeNode(probe: self) } }
}

private struct ProbeNode: Node {
    static let key: NodeKey = "probe"
    let probe: Probe

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] { probe.start }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        try await probe.page(response)
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        try probe.other(response.status)
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        throw Failed()
    }
}

@Suite("Engine: modules", .timeLimit(.minutes(10)))
struct EngineModuleTests {
    private func run(
        _ module: some Module, _ site: FakeSite, lanes: Int = 1
    ) async throws -> (summary: RunSummary, lines: [String]) {
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(module)
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.crawl(downloader: FakeDownloader(site, lanes: lanes))
        return (summary, sink.lines)
    }

    private func request(_ url: String, maxRetries: Int? = 0) throws -> Request {
        var request = try Request(url)
        request.maxRetries = maxRetries
        return request
    }

    @Test(arguments: [1, 2])
    func `a workflow step starts another step with a typed input, and a wrong type is an error`(lanes: Int)
        async throws
    {
        let site = FakeSite(["http://shop.test/list": .text("7 8")])
        for id in 7...10 { site.set("http://shop.test/item/\(id)", .page()) }
        let (summary, lines) = try await run(Catalogue(), site, lanes: lanes)
        #expect(lines.sorted() == [10, 7, 8, 9].map { "\"\($0) at depth 1 by detail\"" })
        // The wrongly typed input and the unknown step each count as an error.
        #expect(summary.errors == [.generate: 2])
        let messages = summary.notices.map(\.message).joined(separator: "\n")
        #expect(messages.contains("takes an input of type Input, not String"))
        #expect(messages.contains("has no step \"nowhere\""))
        #expect(summary.ledger.isBalanced && summary.ledger.done == 5)
    }

    @Test func `a page whose module throws is dead-lettered, and others continue`() async throws {
        let site = FakeSite(["http://a.test/": .page(), "http://a.test/bad": .page()])
        let module = Probe(start: [try request("http://a.test/"), try request("http://a.test/bad")]) {
            response in
            if response.url.path == "/bad" { throw Failed() }
            return .items(["fine"])
        }
        let (summary, lines) = try await run(module, site, lanes: 2)
        #expect(lines == ["\"fine\""])
        #expect(summary.ledger.dead == 1 && summary.ledger.done == 1 && summary.ledger.isBalanced)
        #expect(summary.errors == [.parse: 1])
        let notice = try #require(summary.notices.first)
        #expect(notice.url == "http://a.test/bad" && notice.message.contains("no price on the page"))
    }

    @Test
    func `a page is dead-lettered if the module's handler for an error status or failed fetch throws`()
        async throws
    {
        let site = FakeSite(["http://a.test/gone": .status(410), "http://a.test/reset": .failure(.protocol)])
        let module = Probe(
            start: [try request("http://a.test/gone"), try request("http://a.test/reset")],
            page: { _ in NodeOutput() }, other: { _ in throw Failed() })
        let (summary, _) = try await run(module, site)
        #expect(summary.ledger.dead == 2 && summary.errors[.parse] == 2)
    }

    @Test func `a page is fetched again after its module throws once`() async throws {
        let site = FakeSite(["http://a.test/": .page()])
        let tries = Locked(0)
        let module = Probe(start: [try request("http://a.test/", maxRetries: nil)]) { _ in
            tries.set(tries.value + 1)
            if tries.value == 1 { throw Failed() }
            return .items(["second"])
        }
        let engine = try Engine(configuration: quickConfiguration { $0.crawler.requestMaxRetries = 1 })
        try engine.register(module)
        let sink = KeepingSink()
        try engine.add(sink)
        let begin = LoopInstant.now()
        let summary = try await engine.crawl(downloader: FakeDownloader(site))
        #expect(sink.lines == ["\"second\""] && summary.retries == 1 && summary.ledger.done == 1)
        #expect(begin.milliseconds(to: .now()) >= 5_000, "the table says five seconds")
        #expect(site.count("http://a.test/") == 2)
    }

    @Test func `a large page is parsed on a parser thread, and a small one on the I/O loop`() async throws {
        let large = [UInt8](repeating: UInt8(ascii: " "), count: ParserPool.bodyBytesMin)
        let site = FakeSite([
            "http://a.test/large": FakeAnswer(
                body: Array("<title>Large</title><a href=/x>x</a>".utf8) + large),
            "http://a.test/small": .page(title: "Small"),
        ])
        let module = Probe(start: ["http://a.test/large", "http://a.test/small"]) { response in
            let thread = try readText("/proc/thread-self/comm").split(separator: "\n").first ?? ""
            return .items(["\(response.title ?? "") on \(thread) with \(response.links().count)"])
        }
        let (_, lines) = try await run(module, site)
        #expect(lines.sorted() == ["\"Large on mocra-parse-0 with 1\"", "\"Small on fake-lane-0 with 0\""])
    }

    @Test
    func `a parser that calls finish drops the page's follow-up requests, and stop ends the run`()
        async throws
    {
        let site = FakeSite(["http://a.test/": .page(), "http://a.test/stop": .page()])
        let finishing = Probe(start: ["http://a.test/"]) { _ in
            var output = NodeOutput.requests(["http://a.test/stop"])
            output.emit("kept")
            output.finish()
            return output
        }
        let (finished, lines) = try await run(finishing, site)
        #expect(lines == ["\"kept\""] && finished.ledger.discovered == 1 && finished.outcome == .completed)

        let stopping = Probe(start: ["http://a.test/stop"]) { _ in
            var output = NodeOutput.stop
            output.follow("http://a.test/")
            return output
        }
        let (stopped, _) = try await run(stopping, site, lanes: 2)
        #expect(stopped.outcome == .stopped && stopped.ledger.queued == 1 && stopped.ledger.done == 1)
    }

    @Test(arguments: [nil, ["*"], ["a.test", "b.test"], ["b.test"]] as [[String]?])
    func `a spider outputs Codable items only from the hosts in its scope`(scope: [String]?) async throws {
        struct Titles: Spider {
            static let name = "titles"
            let options: ModuleOptions
            struct Item: Codable, Sendable {
                let title: String
                let number: Double
            }
            var start: [Request] { ["http://a.test/"] }
            func parse(_ page: borrowing Response, into output: inout Output<Item>) throws {
                try output.emit(Item(title: page.title ?? "", number: 1.5))
                output.follow(page.links())
            }
        }
        let site = FakeSite([
            "http://a.test/": .page(["/b", "http://b.test/"], title: "A"),
            "http://a.test/b": .page(title: "B"),
            "http://b.test/": .page(title: "C"),
        ])
        let engine = try Engine(configuration: quickConfiguration())
        let hosts = try scope.map { CrawlScope(try $0.map { try HostPattern($0) }) }
        try engine.register(Titles(options: ModuleOptions(scope: hosts)))
        let sink = KeepingSink()
        try engine.add(sink)
        _ = try await engine.crawl(downloader: FakeDownloader(site, lanes: 2))
        // Without a scope, the spider stays on its seed URL's host.
        let titles =
            switch scope {
            case nil: ["A", "B"]
            case ["b.test"]?: []
            default: ["A", "B", "C"]
            }
        let lines = sink.lines.map { $0.replacing(/,"_mocra_id":"[^"]*"/, with: "") }
        #expect(lines.sorted() == titles.map { "{\"number\":1.5,\"title\":\"\($0)\"}" })
    }

    @Test func `two modules that request the same URL each fetch it once`() async throws {
        let site = FakeSite(["http://a.test/": .page(["/"])])
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(Probe(start: ["http://a.test/"]) { _ in .items(["probe"]) })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        let sink = KeepingSink()
        try engine.add(sink)
        _ = try await engine.crawl(downloader: FakeDownloader(site, lanes: 2))
        #expect(sink.lines.count == 2 && site.count("http://a.test/") == 2)
    }
}

/// A spider whose selector may match nothing.
private struct Picky: Spider {
    static let name = "picky"
    let selector: String
    var start: [Request] { ["http://a.test/"] }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        for row in page.css("li") { output.emit(row.text) }
        for other in page.css(selector) { output.emit(other.text) }
        output.follow(page.css("a.next"))
    }
}

@Suite("Engine: selectors", .timeLimit(.minutes(5)))
struct EngineSelectorTests {
    private func run(_ selector: String) async throws -> (summary: RunSummary, lines: [String]) {
        var page = FakeAnswer.page()
        page.body = Array("<ul><li>1<li>2</ul><b>3</b><a class=next href=/2>".utf8)
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(Picky(selector: selector))
        let sink = KeepingSink()
        try engine.add(sink)
        let site = FakeSite(["http://a.test/": page, "http://a.test/2": .page()])
        return (try await engine.crawl(downloader: FakeDownloader(site)), sink.lines)
    }

    @Test
    func `a spider extracts items with CSS selectors, and follows the links that they select`() async throws {
        let (summary, lines) = try await run("b")
        #expect(lines == ["\"1\"", "\"2\"", "\"3\""] && summary.ledger.done == 2)
    }

    @Test func `an invalid CSS selector fails the page, and the error gives its position`() async throws {
        let (summary, lines) = try await run("b:hover")
        #expect(lines.isEmpty && summary.errors == [.parse: 1])
        #expect(summary.notices.first?.message.contains("at character 3") == true, "\(summary.notices)")
    }
}
