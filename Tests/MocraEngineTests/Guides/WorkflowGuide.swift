// Compiles the Swift code of the workflow guide. A test compares it with the guide.

import MocraEngine
import MocraFastPath
import TestSupport
import Testing

private enum WorkflowGuide {
    struct Shop: Module {
        static let name = "shop"
        var workflow: Workflow { Workflow { Categories() --> [Details(), Reviews()] --> Product() } }
    }

    struct ProductID: Codable, Sendable { var value: String }

    struct Categories: Node {
        static let key: NodeKey = "categories"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["https://shop.example/"]
        }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            for id in page.css(".product::attr(data-id)").texts {
                // Goes to Details and Reviews, because both accept a ProductID.
                output.next(ProductID(value: id))
            }
            output.follow(contentsOf: page.links().map { Request($0.url) })
            return output
        }
    }

    struct Details: Node {
        static let key: NodeKey = "details"

        func generate(_ input: ProductID, _ context: GenerateContext) async throws -> [Request] {
            var request = try Request("https://shop.example/\(input.value)")
            request.meta["id"] = input.value
            return [request]
        }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            output.join(
                Product.self, .price(try page.css(".price::text").first()), key: page.meta["id"] ?? "")
            return output
        }
    }

    struct Reviews: Node {
        static let key: NodeKey = "reviews"

        func generate(_ input: ProductID, _ context: GenerateContext) async throws -> [Request] {
            var request = try Request("https://shop.example/\(input.value)/reviews")
            request.meta["id"] = input.value
            return [request]
        }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            output.join(Product.self, .stars(page.css(".star").count), key: page.meta["id"] ?? "")
            return output
        }
    }

    struct Product: JoiningNode {
        static let key: NodeKey = "product"
        static let opens = JoinRule.all
        enum Part: Codable, Sendable { case price(String), stars(Int) }

        func generate(_ input: Joined<Part>, _ context: GenerateContext) async throws -> [Request] {
            guard input.isComplete else { return [] }
            return [try Request("https://shop.example/stock/\(input.key)")]
        }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items([page.text()])
        }
    }

    struct Offer: Codable, Sendable { var title: String }

    struct Order: Node {
        static let key: NodeKey = "order"

        func generate(_ input: Offer, _ context: GenerateContext) async throws -> [Request] { [] }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            NodeOutput()
        }
    }

    struct Catalogue: StreamingNode {
        static let key: NodeKey = "catalogue"

        func generate(_ input: NoInput, _ context: GenerateContext, into outlet: RequestOutlet) async throws {
            for id in 0..<5_000_000 { try await outlet.send(Request("https://shop.example/items/\(id)")) }
        }

        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items([page.title ?? ""])
        }
    }

    static func ask(_ offer: Offer) -> NodeOutput {
        var output = NodeOutput()
        output.next(
            Order.self, offer,
            after: Approval("Order it?", facts: ["title": offer.title], timeout: .seconds(86_400)))
        return output
    }
}

@Suite("Guide: workflows")
struct WorkflowGuideTests {
    @Test func `the workflow guide's examples match compiled code, and its module is valid`() throws {
        let folder = TestData.packageRoot
        let code = try readText(folder + "/Tests/MocraEngineTests/Guides/WorkflowGuide.swift").replacing(
            "\n    ", with: "\n")
        let text = try readText(folder + "/docs/guides/workflows.md")
        let blocks = text.split(separator: "\n```swift\n").dropFirst().map { $0.split(separator: "\n```")[0] }
        try #require(blocks.count == 5)
        for block in blocks {
            let inFunction = "    " + block.replacing("\n", with: "\n    ")
            #expect(code.contains(block) || code.contains(inFunction), "not compiled: \(block)")
        }
        try Engine().register(WorkflowGuide.Shop())
    }
}
