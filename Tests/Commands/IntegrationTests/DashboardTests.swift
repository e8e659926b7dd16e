// The dashboard in a real browser, on a node that crawls.
import Foundation
import TestSupport
import Testing

@Suite("The dashboard", .sharesMachine)
struct DashboardTests {
    /// The directory for screenshots. Without it, none are saved.
    private static let pictures = ProcessInfo.processInfo.environment["MOCRA_PICTURES"]

    @Test("the dashboard shows a node's activity in Chromium, and requeues failed pages")
    func browser() async throws {
        let isBroken = Locked(true)
        let origin = try ScriptedOrigin { request in
            if request.target == "/17", isBroken.value { return .html("<p>Nothing here") }
            if request.target == "/app" { return .html("<div id=app></div><script src=/app.js></script>") }
            if request.target.hasPrefix("/shop") {
                let links = (1...9).map { "<a href=\(request.target)/\($0)>x</a>" }.joined()
                // This crawl has no end. At full speed it would take a core from the browser.
                return Script([.pause(ms: 100)] + Script.html("<h1>Shop</h1>" + links).steps)
            }
            let outOfScope = "<a href=http://127.0.0.2:1/catalogue>x</a>"
            let links = (1...60).map { "<a href=/\($0)>x</a>" }.joined() + outOfScope
            return .html("<h1>Page \(request.target)</h1>" + (request.target == "/" ? links : ""))
        }
        let folder = try TemporaryDirectory(prefix: "mocra-dashboard")
        let file = try folder.write(
            "mocra.toml",
            NodeProcess.file(
                data: folder.file("data"),
                "[frontier]\ntrap_guard = false\n" + NodeProcess.givesUp
                    + NodeProcess.module(origin.url(), isRequired: true)
                    + NodeProcess.module(origin.url("/shop"), name: "shop")
                    + NodeProcess.module(origin.url("/app"), name: "app")))
        let node = try await NodeProcess(file, key: folder.write("key", "lab-key\n"))
        let run = try await node.dispatch("titles")
        #expect(try await node.completes(run), "\(node.process.standardError)")
        let summary = try await node.mocra("runs", run).standardOutput
        for text in ["1 dead letter\n", "note     out_of_scope (1)"] {
            #expect(summary.contains(text), "\(summary)")
        }
        #expect(node.process.standardError.contains("warning run \(run): out_of_scope"))
        isBroken.set(false)
        // This run is incomplete, because its page needs JavaScript.
        let incomplete = try await node.dispatch("app")
        #expect(try await node.completes(incomplete), "\(node.process.standardError)")
        // Endless, so that the dashboard always has activity to show.
        _ = try await node.dispatch("shop")

        let script = TestData.packageRoot + "/Tests/Commands/IntegrationTests/support/dashboard.py"
        let result = try await TestSupport.run(
            "/usr/bin/python3", [script, node.api, "lab-key"] + (Self.pictures.map { [$0] } ?? []),
            withinMs: 180_000)
        try #require(result.ending == .exited(0), "\(result.standardOutput)\(result.standardError)")
        #expect(
            try await eventually {
                try await node.mocra("runs", run).standardOutput.contains("done 61, queued 0")
            })
        try await node.stop()
    }
}
