import Foundation
import MocraEngine
import MocraFastPath
import MocraNode
import TestSupport
import Testing

@Suite("Many runs on one node", .timeLimit(.minutes(10)))
struct ManyRunsTests {
    private struct Status: Decodable {
        var running, waiting: Int
    }

    private struct Compiled: Spider {
        static let name = "compiled"
        let start: [Request]

        func parse(_ page: borrowing Response, into output: inout Output<String>) throws {}
    }

    private static func module(_ name: String, _ origin: ScriptedOrigin) -> String {
        TestNode.titles(origin.url()).replacing("titles", with: name)
    }

    @Test func `small runs finish beside an endless run, and cancelling one run affects no other`()
        async throws
    {
        // Every page links to two new ones, so this run always wants more than the whole pool.
        let endless = try ScriptedOrigin { request in
            let page = Int(request.target.dropFirst()) ?? 1
            return [.pause(ms: 100)]
                + .html("<h1>\(page)</h1><a href=/\(2 * page)>x</a><a href=/\(2 * page + 1)>x</a>")
        }
        let stuck = try ScriptedOrigin(address: "127.0.0.2") { _ in Script([.pause(ms: 600_000)]) }
        let small = try ScriptedOrigin(address: "127.0.0.3") { _ in .html("<h1>Small</h1>") }
        let node = try await TestNode(
            Self.module("huge", endless) + Self.module("stuck", stuck) + Self.module("titles", small),
            in: TemporaryDirectory(),
            environment: [
                "MOCRA_DOWNLOAD_CONFIG__POOL_SIZE": "8", "MOCRA_POLITENESS__PER_HOST_CONCURRENCY": "16",
                "MOCRA_DOWNLOAD_CONFIG__FIRST_BYTE_TIMEOUT_MS": "600000",
                "MOCRA_DOWNLOAD_CONFIG__TIMEOUT": "600",
                "MOCRA_CRAWLER__TASK_CONCURRENCY": "2000", "MOCRA_FRONTIER__TRAP_GUARD": "false",
            ])
        let huge = try await node.dispatch("{\"module\": \"huge\"}")
        let cancelled = try await node.dispatch("{\"module\": \"stuck\"}")
        try #require(
            try await eventually(withinMs: 60_000) {
                endless.requests.count > 30 && stuck.requests.count == 1
            })
        let before = endless.requests.count
        let runsPerCaller = TestSize.pick(20, full: 100)
        let ids = try await withThrowingTaskGroup(of: [String].self) { group in
            for caller in 0..<10 {
                group.addTask {
                    var ids: [String] = []
                    for index in 0..<runsPerCaller {
                        ids.append(try await node.dispatch("{\"module\": \"titles\"}"))
                        if caller == 0, index == runsPerCaller / 2 {
                            _ = try await node.ask("/runs/\(cancelled)/cancel", method: "POST")
                        }
                    }
                    return ids
                }
            }
            return try await group.reduce([], +)
        }
        _ = try await node.run(cancelled, reaches: .cancelled)
        try #require(try await eventually(withinMs: 300_000) { small.requests.count >= ids.count })
        try #require(
            try await eventually(withinMs: 120_000) {
                try await node.ask("/status").value(Status.self).running == 1
            })
        #expect(small.requests.count == 10 * runsPerCaller && endless.requests.count > before + 30)
        #expect(try ids.allSatisfy { try node.items($0) == ["{\"title\":\"Small\"}"] })
        #expect(try await node.run(huge).state == .running)

        let last = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await node.ask("/runs/\(huge)/cancel", method: "POST").status < 300)
        #expect(try await node.run(huge, reaches: .cancelled).figures.errors.isEmpty)
        #expect(try await node.run(last, reaches: .completed).figures.items == 1)
        try await node.stop()
    }

    @Test(arguments: [false, true])
    func `a Swift module shares I/O threads and connections with other runs only if it opts in`(optsIn: Bool)
        async throws
    {
        let stuck = try ScriptedOrigin(address: "127.0.0.2") { _ in Script([.pause(ms: 600_000)]) }
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1>") }
        let module = NodeModule(Compiled(start: [Request(try WebURL(origin.url()))]))
        let node = try await TestNode(
            Self.module("stuck", stuck) + Self.module("titles", origin), in: TemporaryDirectory(),
            environment: ["MOCRA_DOWNLOAD_CONFIG__MAX_BANDWIDTH": TestNode.uniqueBandwidth()],
            linked: [optsIn ? module.sharingLoops() : module])
        // This run keeps the shared loops in use, since idle ones would be lent to any run.
        let holder = try await node.dispatch("{\"module\": \"stuck\"}")
        try #require(try await eventually { stuck.requests.count == 1 })
        _ = try await node.crawl()
        _ = try await node.run(try await node.dispatch("{\"module\": \"compiled\"}"), reaches: .completed)
        #expect(origin.counts.accepted == (optsIn ? 1 : 2))
        _ = try await node.ask("/runs/\(holder)/cancel", method: "POST")
        try await node.stop()
    }
}
