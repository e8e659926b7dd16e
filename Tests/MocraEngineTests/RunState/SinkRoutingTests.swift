import MocraEngine
import MocraFastPath
import Testing

@Suite struct SinkRoutingTests {
    private struct Index: Node {
        static let key: NodeKey = "index"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://shop.test/"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput.next(Detail.self, 7)
            try output.emit(["step": "index"])
            return output
        }
    }

    private struct Detail: Node {
        static let key: NodeKey = "detail"
        static let sinks: [String]? = ["details"]

        func generate(_ input: Int, _ context: GenerateContext) async throws -> [Request] {
            [Request(try WebURL("http://shop.test/\(input)"))]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            try output.emit(["step": "detail"])
            return output
        }
    }

    private struct Shop: Module {
        static let name = "shop"
        var options = ModuleOptions(robots: .ignore)
        var workflow: Workflow {
            Workflow {
                Index()
                Detail()
            }
        }
    }

    /// Crawls with the module's own `sinks`, and returns the items of two named sinks and an unnamed one.
    private func crawl(sinks names: [String]?) async throws -> [[String]] {
        var configuration = EngineConfiguration()
        configuration.politeness.delayMs = 0
        let engine = try Engine(configuration: configuration)
        var shop = Shop()
        shop.options.sinks = names
        try engine.register(shop)
        let sinks = [ListSink(), ListSink(), ListSink()]
        try engine.add(sinks[0], named: "lists")
        try engine.add(sinks[1], named: "details")
        try engine.add(sinks[2])
        _ = try await engine.run(downloader: FunctionDownloader { _ in OwnedAnswer(status: 200) })
        return sinks.map(\.items)
    }

    @Test("a step that names its own sinks sends items there instead of to its module's sinks")
    func stepOverridesItsModule() async throws {
        let (index, detail) = (#"{"step":"index"}"#, #"{"step":"detail"}"#)
        #expect(try await crawl(sinks: ["lists"]) == [[index], [detail], [index, detail]])
        #expect(try await crawl(sinks: nil) == [[index], [index, detail], [index, detail]])
    }

    @Test(
        "a module that names an unknown sink, or an empty list of sinks, is refused",
        arguments: [(["list"], "only details, lists"), ([], "an empty list")])
    func wrongRouteIsRefused(names: [String], reason: String) async {
        let error = await #expect(throws: EngineError.self) { try await crawl(sinks: names) }
        #expect(error?.description.contains(reason) == true)
    }

    @Test("a second sink with the same name is refused")
    func nameIsUnique() throws {
        let engine = try Engine()
        try engine.add(ListSink(), named: "lists")
        #expect(throws: EngineError.self) { try engine.add(ListSink(), named: "lists") }
    }
}
