// Tests dispatching, pausing, scheduling and cancelling runs, and requeuing their dead letters.
import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraNode

@Suite("A node")
struct NodeTests {
    private static func module(_ url: String, _ more: String = "") -> String {
        """
        [[modules]]
        name = "titles"
        \(more)
        start = ["\(url)"]
        [[modules.nodes]]
        key = "page"
        fields = { title = { css = "h1", required = true } }
        follow = ["css:a"]

        """
    }

    /// A site whose home page has `count` links.
    private static func site(_ count: Int, _ page: @escaping @Sendable (String) -> Script) throws
        -> ScriptedOrigin
    {
        try ScriptedOrigin { request in
            request.target == "/"
                ? .html("<h1>Start</h1>" + (1...count).map { "<a href=/\($0)>x</a>" }.joined())
                : page(request.target)
        }
    }

    @Test("a run dispatched twice with one idempotency key runs once, and the API reports its results")
    func run() async throws {
        let origin = try Self.site(20) { .html("<h1>Page \($0)</h1>") }
        let node = try await TestNode(Self.module(origin.url()), in: TemporaryDirectory())
        let id = try await node.dispatch(
            "{\"module\": \"titles\", \"idempotency_key\": \"one\", \"meta\": {\"a\": 1}}")
        #expect(try await node.dispatch("{\"module\": [\"titles\"], \"idempotency_key\": \"one\"}") == id)
        let run = try await node.run(id, reaches: .completed)
        #expect(run.figures.pages == 21 && run.figures.items == 21 && run.meta == ["a": "1"])
        #expect(run.figures.ledger.done == 21 && run.figures.ledger.discovered == 21)
        #expect(try node.items(id).count == 21)
        #expect(try await node.ask("/runs").value(TestNode.Runs.self).runs.map(\.id) == [id])
        let metrics = try await node.ask("/metrics", key: nil).text
        #expect(
            metrics.contains(
                "_requests_total{status_class=\"2xx\",protocol=\"http/1.1\",module=\"titles\"} 21\n"
            ))
        #expect(metrics.contains("mocra_runs{state=\"completed\"} 1\n"))
        let why = try await node.ask("/why?url=\(origin.url("/7"))")
        #expect(why.status == 200 && why.text.contains("\"fate\":\"done\""), "\(why.text)")
        #expect(
            try await node.ask("/runs/\(id)/logs?limit=5").text.components(separatedBy: "\"url\"").count == 6)
        try await node.stop()
    }

    @Test("a paused run stays paused across a restart, and completes after a resume")
    func pause() async throws {
        let folder = try TemporaryDirectory()
        let isSlow = Locked(true)
        let origin = try Self.site(200) { path in
            let page = Script.html("<h1>Page \(path)</h1>")
            return isSlow.value ? Script([.pause(ms: 20)] + page.steps) : page
        }
        let text = Self.module(origin.url())
        var node = try await TestNode(text, in: folder)
        let id = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await eventually { origin.requests.count > 10 })
        #expect(
            try await node.ask("/control/pause", method: "POST", body: "{\"scope\": \"module:titles\"}")
                .status == 200)
        let resting = try await node.run(id, reaches: .queued)
        #expect(resting.figures.pages < 201)
        try await node.stop()

        node = try await TestNode(text, in: folder)
        let still = try await node.ask("/runs/\(id)")
        #expect(still.text.contains("\"paused\":\"module:titles\""), "\(still.text)")
        let before = origin.requests.count
        isSlow.set(false)
        let ready = try await node.ask("/ready", key: nil)
        #expect(ready.status == 200, "one module's pause is not the node's: \(ready.text)")
        #expect(origin.requests.count == before)
        _ = try await node.ask("/control/resume", method: "POST", body: "{\"scope\": \"module:titles\"}")
        let run = try await node.run(id, reaches: .completed)
        #expect(run.starts == 2 && run.figures.items == 201)
        #expect(Set(try node.items(id)).count == 201)
        try await node.stop()
    }

    @Test("a dead letter can be requeued exactly once, during or after its run")
    func letters() async throws {
        let isBroken = Locked(true)
        let holds = Locked(true)
        let origin = try Self.site(2) { path in
            if path == "/2" {
                return Script([.awaitCondition { !holds.value }] + Script.html("<h1>Two</h1>").steps)
            }
            return .html(isBroken.value ? "<p>nothing</p>" : "<h1>Page \(path)</h1>")
        }
        let node = try await TestNode(Self.module(origin.url()), in: TemporaryDirectory())
        let id = try await node.dispatch("{\"module\": \"titles\"}")
        struct Page: Decodable {
            struct Letter: Decodable {
                var id: String
                var run: String
                var kind: String
                var url: String?
            }
            var messages: [Letter]
        }
        // The other page is still in flight, which keeps the run open.
        #expect(
            try await eventually { try await !node.ask("/dlq/messages").value(Page.self).messages.isEmpty })
        var letter = try #require(
            try await node.ask("/dlq/messages?kind=parse").value(Page.self).messages.first)
        #expect(letter.run == id && letter.kind == "parse" && letter.url == origin.url("/1"))
        #expect(try await node.run(id).state == .running)
        #expect(try await node.ask("/dlq/messages/\(letter.id)").text.contains(letter.id))
        let requeue = "/dlq/messages/\(letter.id)/requeue"
        #expect(try await node.ask(requeue, method: "POST").status == 200)
        #expect(try await node.ask(requeue, method: "POST").status == 409)
        // The page fails again, and becomes a new dead letter.
        #expect(try await eventually { origin.requests.count { $0.target == "/1" } == 2 })
        holds.set(false)
        let ended = try await node.run(id, reaches: .completed)
        #expect(ended.deadLetters == 1, "it failed again")

        isBroken.set(false)
        letter = try #require(try await node.ask("/dlq/messages").value(Page.self).messages.first)
        #expect(
            try await node.ask("/dlq/requeue", method: "POST", body: "{\"kind\": \"parse\"}").text
                == "{\"done\":1,\"gone\":0}")
        let whole = try await node.run(id, reaches: .completed)
        #expect(whole.deadLetters == 0 && whole.figures.items == 3 && whole.figures.ledger.dead == 0)
        #expect(try await node.ask("/dlq/messages/\(letter.id)").status == 404)
        #expect(try await node.ask("/dlq/stats").text == "{\"kinds\":{}}")
        try await node.stop()
    }

    @Test("a node runs a module with a cron schedule repeatedly, without any API request")
    func schedule() async throws {
        let origin = try Self.site(1) { .html("<h1>Page \($0)</h1>") }
        let node = try await TestNode(
            Self.module(origin.url(), "cron = \"@every 1s\""), in: TemporaryDirectory())
        #expect(
            try await eventually {
                try await node.ask("/runs?state=completed").value(TestNode.Runs.self).runs.count > 1
            })
        let runs = try await node.ask("/runs").value(TestNode.Runs.self).runs
        #expect(runs.allSatisfy { $0.origin == .schedule })
        #expect(try await node.ask("/schedules").text.contains("\"id\":\"titles\""))
        #expect(try await node.ask("/schedules/tiles/fire", method: "POST").status == 404)
        try await node.stop()
    }

    @Test("cancelling ends a running crawl, and a second cancel gets 409")
    func cancel() async throws {
        let origin = try Self.site(500) { _ in
            Script([.pause(ms: 20)] + Script.html("<h1>Page</h1>").steps)
        }
        let node = try await TestNode(Self.module(origin.url()), in: TemporaryDirectory())
        let id = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await eventually { origin.requests.count > 5 })
        #expect(try await node.ask("/runs/\(id)/cancel", method: "POST").status == 200)
        _ = try await node.run(id, reaches: .cancelled)
        #expect(try await node.ask("/runs/\(id)/cancel", method: "POST").status == 409)
        try await node.stop()
    }

    @Test("a cancelled run's dead letters can be listed and deleted, but not requeued")
    func cancelledDeadLetters() async throws {
        let origin = try Self.site(300) { path in
            Script([.pause(ms: 20)] + Script.html(path == "/1" ? "<p>nothing" : "<h1>Page</h1>").steps)
        }
        let node = try await TestNode(Self.module(origin.url()), in: TemporaryDirectory())
        let id = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await eventually { try await node.ask("/dlq/stats").text == "{\"kinds\":{\"parse\":1}}" })
        #expect(try await node.ask("/runs/\(id)/cancel", method: "POST").status == 200)
        _ = try await node.run(id, reaches: .cancelled)
        let all = try await node.ask("/dlq/requeue", method: "POST", body: "{}")
        #expect(all.text == "{\"done\":0,\"gone\":0}")
        let list = try await node.ask("/dlq/messages").text
        let letter = try #require(list.components(separatedBy: "\"id\":\"").last?.prefix(36))
        #expect(try await node.ask("/dlq/messages/\(letter)/requeue", method: "POST").status == 409)
        #expect(try await node.ask("/dlq/stats").text == "{\"kinds\":{\"parse\":1}}")
        #expect(try await node.ask("/dlq/messages/\(letter)", method: "DELETE").status == 200)
        #expect(try await node.run(id).state == .cancelled)
        try await node.stop()
    }
}
