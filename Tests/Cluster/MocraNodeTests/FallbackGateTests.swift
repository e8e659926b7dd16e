// Tests the routes that list and reset a Swift module's fallback gates.
import MocraEngine
import MocraNode
import TestSupport
import Testing

@Suite("Fallback gates")
struct FallbackGateTests {
    private struct List: Node {
        static let key: NodeKey = "list"
        let url: String

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            [try Request(url)]
        }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            output.next(1)
            return output
        }
    }

    private struct Detail: Node {
        struct Stale: Error {}
        static let key: NodeKey = "detail"

        func generate(_ input: Int, _ context: GenerateContext) async throws -> [Request] { throw Stale() }
        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            NodeOutput()
        }
    }

    private struct Shop: Module {
        static let name = "shop"
        let url: String
        var workflow: Workflow { Workflow { List(url: url) --> Detail() } }
    }

    @Test("the API lists and resets the record of steps that already had a parent page refetched")
    func reset() async throws {
        let origin = try ScriptedOrigin { _ in .html("") }
        let node = try await TestNode(
            "[[policy.overrides]]\nkind = \"generate\"\nretryable = false\n" + TestNode.titles(),
            in: TemporaryDirectory(), linked: [NodeModule(Shop(url: origin.url()))])
        var runs: [String] = []
        for _ in 0..<2 {
            runs.append(try await node.run(node.dispatch("{\"module\": \"shop\"}"), reaches: .completed).id)
        }
        func gates(_ method: String, _ body: String? = nil) async throws -> [String: [String: Int]]? {
            try await node.ask("/control/fallback-gates/shop", method: method, body: body)
                .value([String: [String: [String: Int]]].self)["runs"]
        }
        #expect(try await gates("GET")?.count == 2)
        #expect(try await gates("PUT", "{\"run\": \"\(runs[0])\"}") == [runs[0]: ["detail": 1]])
        #expect(try await gates("DELETE") == [runs[1]: ["detail": 1]])
        #expect(try await gates("GET") == [:])
        #expect(try await node.ask("/control/fallback-gates/shap").status == 404)
        try await node.stop()
    }
}
