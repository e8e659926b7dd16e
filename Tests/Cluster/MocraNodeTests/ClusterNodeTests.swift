// Cluster members in one process, which lets sanitizers see them. Tests/Process/Cluster injects faults
// between real processes.
import Foundation
import TestSupport
import Testing

@testable import MocraNode

struct ClusterNodeTests {
    private static func site() throws -> ScriptedOrigin {
        try ScriptedOrigin {
            $0.target == "/" ? .html("<h1>Start</h1><a href=/1>x</a>") : .html("<h1>Page</h1>")
        }
    }

    private static func raft(_ name: String, port: UInt16, peer: UInt16? = nil) -> String {
        """
        [crawler]
        node_id = "\(name)"
        [raft]
        addr = "127.0.0.1:\(port)"
        peers = [\(peer.map { "\"127.0.0.1:\($0)\"" } ?? "")]
        election_timeout_ms = 3000

        """
    }

    private static func waitUntilReady(_ node: TestNode) async throws {
        let isReady = try await eventually(withinMs: 60_000) { try await node.ask("/ready").status == 200 }
        try #require(isReady, "\(node.log.value.joined())")
    }

    @Test("a standalone node that starts a new cluster keeps its runs, settings and pauses")
    func standaloneNodeFoundsAClusterWithItsRunsSettingsAndPauses() async throws {
        let (origin, folder) = (try Self.site(), try TemporaryDirectory())
        let module = TestNode.titles(origin.url())
        let single = try await TestNode(module, in: folder)
        let finished = try await single.crawl()
        _ = try await single.ask("/config/accounts/shop", method: "PUT", body: "{}")
        _ = try await single.ask("/control/pause", method: "POST", body: #"{"scope": "module:titles"}"#)
        let queued = try await single.dispatch(#"{"module": "titles", "idempotency_key": "k"}"#)
        try await single.stop()

        let ports = [try FreePort.next(), try FreePort.next()]
        let first = try await TestNode(Self.raft("a", port: ports[0]) + module, in: folder)
        let second = try await TestNode(
            Self.raft("b", port: ports[1], peer: ports[0]) + module, in: TemporaryDirectory())
        try await Self.waitUntilReady(second)
        #expect(
            try await eventually(withinMs: 30_000) {
                try await second.ask("/runs").value(TestNode.Runs.self).runs.count == 2
            })
        #expect(try await second.run(finished.id).figures == finished.figures)
        #expect(try await second.ask("/config/accounts/shop").status == 200)
        #expect(try await second.dispatch(#"{"module": "titles", "idempotency_key": "k"}"#) == queued)
        #expect(try await second.run(queued).state == .queued)
        _ = try await second.ask("/control/resume", method: "POST", body: #"{"scope": "module:titles"}"#)
        #expect(try await second.run(queued, reaches: .completed).node == "a")
        #expect(try first.items(queued).count == 2)
        #expect(try await second.ask("/runs/\(queued)/logs").text.contains(origin.url("/1")))
        let guide = try readText(TestData.packageRoot + "/docs/guides/monitoring.md")
        let documented = Set(guide.matches(of: /`(mocra_(?:raft|cluster)_[a-z_]+)/).map(\.output.1))
        let metrics = try await second.ask("/metrics").text
        #expect(
            Set(metrics.matches(of: /# TYPE (mocra_(?:raft|cluster)_[a-z_]+)/).map(\.output.1)) == documented)
        try await second.stop()
        try await first.stop()
    }

    @Test("a run dispatched through the API with seed URLs crawls those instead of the module's own")
    func dispatchWithSeedsReplacesTheModulesOwn() async throws {
        let origin = try Self.site()
        let node = try await TestNode(TestNode.titles(), in: TemporaryDirectory())
        let id = try await node.dispatch(#"{"module": "titles", "seeds": ["\#(origin.url("/1"))"]}"#)
        #expect(try await node.run(id, reaches: .completed).figures.items == 1)
        for (fields, status) in [(#""seeds": []"#, 400), (#""seeds": ["x"]"#, 409), (#""step": "no""#, 409)] {
            let body = #"{"module": "titles", \#(fields)}"#
            #expect(
                try await node.ask("/tasks/dispatch", method: "POST", body: body).status == status, "\(body)")
        }
        try await node.stop()
    }
}
