import MocraEngine
import TestSupport
import Testing

@Suite("The cache routes")
struct CacheRouteTests {
    @Test func `values and counters set through the cache API survive a node's restart`() async throws {
        let folder = try TemporaryDirectory()
        var node = try await TestNode(TestNode.titles(), in: folder)
        let long = String(repeating: "é", count: 100_000)
        let steps: [(method: String, path: String, body: String?, status: Int, text: String)] = [
            ("GET", "a%2Fb", nil, 404, "no_key"),
            ("PUT", "a%2Fb", #"{"value": "one", "ttl_secs": 0}"#, 200, ""),
            ("POST", "a%2Fb/compare-and-set", #"{"value": "two"}"#, 200, #""swapped":false"#),
            (
                "POST", "a%2Fb/compare-and-set", #"{"expected": "one", "value": "two"}"#, 200,
                #""swapped":true"#
            ),
            ("POST", "a%2Fb/increment", nil, 409, "not a decimal integer"),
            ("POST", "n/increment", nil, 200, #"{"value":1}"#),
            ("POST", "n/increment", #"{"by": -5}"#, 200, #"{"value":-4}"#),
            ("PUT", "long", #"{"value": "\#(long)"}"#, 200, ""),
            ("GET", "long", nil, 200, long),
            ("DELETE", "long", nil, 200, #""deleted":true"#),
            ("DELETE", "long", nil, 200, #""deleted":false"#),
            ("PUT", "x", "{}", 400, "value: missing"),
            ("PUT", "x", #"{"value": "", "ttl_secs": -1}"#, 400, "ttl_secs"),
            ("PUT", "x", #"{"value": "\#(String(repeating: "x", count: 1 << 20))"}"#, 413, "body_size"),
            ("PUT", String(repeating: "k", count: 513), #"{"value": ""}"#, 400, "1 to 512 bytes"),
        ]
        for step in steps {
            let answer = try await node.ask("/cache/" + step.path, method: step.method, body: step.body)
            let isExpected =
                answer.status == step.status && (step.text.isEmpty || answer.text.contains(step.text))
            #expect(isExpected, "\(step.method) \(step.path): \(answer.status) \(answer.text.prefix(200))")
        }
        #expect(try await node.ask("/cache/n", method: "DELETE", key: TestNode.readKey).status == 403)
        try await node.stop()

        node = try await TestNode(TestNode.titles(), in: folder)
        #expect(try await node.ask("/cache/a%2Fb", key: TestNode.readKey).text == #"{"value":"two"}"#)
        #expect(try await node.ask("/cache/n").text == #"{"value":"-4"}"#)
        #expect(try await node.ask("/cache/long").status == 404)
        _ = try await node.ask("/cache/n", method: "PUT", body: #"{"value": "1", "ttl_secs": 1}"#)
        let restarted = node
        let hasExpired = try await eventually(withinMs: 30_000) {
            try await restarted.ask("/cache/n").status == 404
        }
        #expect(hasExpired)
        try await node.stop()
        #expect(SharedCache.verify(dataDirectory: folder.file("data")) == [])
    }
}
