// Repeatedly kills a workflow with every kind of join, conditions and a loop. Its items must equal those of
// an uninterrupted run.
import Foundation
import Glibc
import TestSupport
import Testing

/// A shop's API, with lists of IDs, and a product and reviews for each ID.
private struct Shop {
    static let products = 60
    /// A whole crawl makes more requests than this.
    static let requestsBeforeGate = 220
    let origin: ScriptedOrigin

    init(gate: OriginGate) throws {
        origin = try ScriptedOrigin { request in
            let parts = request.target.split(separator: "/")
            let id = parts.count > 1 ? Int(parts[1]) ?? 0 : 0
            let text =
                switch parts.first {
                case "list":
                    "{\"ids\":[\(Self.page(id))]"
                        + (id < 5 ? ",\"next\":\"/list/\(id + 1)\"}" : "}")
                case "product": "{\"id\":\(id),\"price\":\(id * 7 % 100),\"bucket\":\(id % 6),\"n\":0}"
                case "review": "{\"id\":\(id),\"stars\":\(id % 5)}"
                case "offer": "{\"id\":\(id),\"n\":\((Int(parts[2]) ?? 0) + 1)}"
                case "robots.txt": ""
                default: "{\"fine\":true}"
                }
            let headers = [("Content-Type", "application/json")]
            return gate.steps(for: request) + .response(200, headers: headers, body: Array(text.utf8))
        }
    }

    private static func page(_ number: Int) -> String {
        (number * 10..<number * 10 + 10).map { "{\"id\":\($0)}" }.joined(separator: ",")
    }

    var module: String {
        let site = origin.url("")
        func node(_ key: String, _ path: String, _ fields: String, _ more: String = "") -> String {
            """
            [[modules.nodes]]
            key = "\(key)"
            request = { url = "\(site)\(path)" }
            fields = { kind = { value = "\(key)" }, \(fields) }
            \(more)

            """
        }
        func edge(_ from: String, _ to: String, _ more: String = "") -> String {
            "[[modules.edges]]\nfrom = \"\(from)\"\nto = \"\(to)\"\n\(more)\n"
        }
        let key = "id = { value = \"{{input.key}}\" }"
        return """
            [[modules]]
            name = "shop"
            start = ["\(site)/list/0"]
            [[modules.nodes]]
            key = "list"
            each = { json = "$.ids[*]" }
            fields = { id = "json:$.id" }
            paginate = { json = "$.next" }
            emit = false

            """
                + node(
                    "product", "/product/{{input.id}}",
                    "id = \"json:$.id\", price = \"json:$.price\", "
                        + "bucket = \"json:$.bucket\", n = \"json:$.n\""
                )
                + node("review", "/review/{{input.id}}", "id = \"json:$.id\", stars = \"json:$.stars\"")
                + node("both", "/both/{{input.key}}", key, "merge = { mode = \"all\" }")
                + node("first", "/first/{{input.key}}", key, "merge = { mode = \"any\" }")
                + node("three", "/three/{{input.key}}", key, "merge = { mode = \"count\", n = 3 }")
                + node(
                    "offer", "/offer/{{input.id}}/{{input.n}}", "id = \"json:$.id\", n = \"json:$.n\"",
                    "loop = { max = 5 }")
                + node("end", "/end", key, "merge = { mode = \"end\" }")
                + edge("list", "product") + edge("list", "review")
                + edge("product", "both", "key = \"{{input.id}}\"")
                + edge("review", "both", "key = \"{{input.id}}\"")
                + edge("product", "first", "key = \"{{input.bucket}}\"")
                + edge("product", "three", "key = \"{{input.bucket}}\"")
                + edge("product", "offer", "when = { field = \"price\", op = \"less\", value = 30 }")
                + edge("offer", "offer", "when = { field = \"n\", op = \"less\", value = 3 }")
                + edge("both", "end", "key = \"all\"")
    }

    /// The kind and ID of each expected item.
    static var expected: [String] {
        var items = ["end all"]
        for id in 0..<products {
            items += ["product \(id)", "review \(id)", "both \(id)"]
            if id * 7 % 100 < 30 { items += (1...3).map { "offer \(id) \($0)" } }
        }
        for bucket in 0..<6 { items += ["first \(bucket)", "three \(bucket)"] }
        return items.sorted()
    }
}

@Suite("A workflow that is killed", .sharesMachine, .timeLimit(.minutes(10)))
struct WorkflowCrashTests {
    private struct Item: Decodable {
        var kind: String
        var id: ID
        var n: Int?

        /// A numeric ID from the API, or the key of a join.
        enum ID: Decodable, CustomStringConvertible {
            case number(Int)
            case text(String)

            init(from decoder: any Decoder) throws {
                let container = try decoder.singleValueContainer()
                if let number = try? container.decode(Int.self) {
                    self = .number(number)
                } else {
                    self = .text(try container.decode(String.self))
                }
            }

            var description: String {
                switch self {
                case .number(let number): "\(number)"
                case .text(let text): text
                }
            }
        }
    }

    private func items(_ path: String) throws -> [String] {
        guard FileManager.default.fileExists(atPath: path) else { return [] }
        return try readText(path).split(separator: "\n").map { line in
            let item = try JSONDecoder().decode(Item.self, from: Data(line.utf8))
            return "\(item.kind) \(item.id)" + (item.kind == "offer" ? " \(item.n ?? 0)" : "")
        }.sorted()
    }

    @Test(
        "a repeatedly killed workflow yields the same items as an uninterrupted one",
        arguments: TestSize.pick([15], full: [0, 15]))
    func killed(kills: Int) async throws {
        let gate = OriginGate(after: Shop.requestsBeforeGate)
        let shop = try Shop(gate: gate)
        let folder = try TemporaryDirectory(prefix: "mocra-workflow")
        let arguments = [
            "crawl", "--module", try folder.write("shop.toml", shop.module), "-o", folder.file("items.jsonl"),
            "--resume", folder.file("state"), "--allow-private", "--delay", "3", "--quiet",
        ]
        let seed = TestSize.pick(1, full: UInt64.random(in: 1...1_000_000))
        var random = SeededRandom(seed: seed)
        for number in 0..<kills {
            let process = try Mocra.start(arguments)
            // Every third kill hits the process's start-up. The others are spread over the crawl.
            let isEarly = number % 3 == 0
            let requests = isEarly ? 0 : Shop.requestsBeforeGate * number / kills
            #expect(try await eventually { shop.origin.requests.count >= requests })
            _ = try await process.ended(withinMs: Int.random(in: 0...(isEarly ? 300 : 20), using: &random))
            process.kill(SIGKILL)
            #expect(try await process.ended(withinMs: 60_000) == .signalled(SIGKILL), "kill \(number)")
        }
        gate.open()
        let result = try await Mocra.run(arguments, withinMs: 120_000)
        expectEnded(result, ExitCode.done)
        #expect(try items(folder.file("items.jsonl")) == Shop.expected, "seed \(seed)")
    }
}
