// Tests stopping a crawl early with signals and limits.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("Stopping a crawl", .sharesMachine)
struct StoppingTests {
    /// Serves a seed page at once, and holds the responses for its links until `opened` returns true.
    private func gatedOrigin(opened: @escaping @Sendable () -> Bool) throws -> ScriptedOrigin {
        let start = "<title>start</title>" + (0..<50).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined()
        return try ScriptedOrigin { request in
            switch request.target {
            case "/": .html(start)
            case let path where path.hasPrefix("/page/"):
                [.awaitCondition(opened)] + .html("<title>\(path)</title>")
            default: .html("", status: 404)
            }
        }
    }

    private func arguments(_ url: String, _ file: String, delayMs: Int) -> [String] {
        ["crawl", url, "--allow-private", "-o", file, "--delay", "\(delayMs)", "--concurrency", "4"]
    }

    @Test(
        "SIGINT or SIGTERM finishes the fetches in flight and starts no others",
        arguments: [SIGINT, SIGTERM])
    func signalDrains(signal: Int32) async throws {
        let isOpen = PlainLock(false)
        let origin = try gatedOrigin { isOpen.withLock { $0 } }
        let directory = try TemporaryDirectory()
        let file = directory.file("items.jsonl")
        let process = try Mocra.start(arguments(origin.url("/"), file, delayMs: 100))
        #expect(try await eventually { origin.requests.contains { $0.target == "/page/1" } })
        process.kill(signal)
        #expect(try await eventually { process.standardError.contains("stopping") })
        #expect(process.isRunning, "it waits for what is under way")
        isOpen.withLock { $0 = true }
        #expect(try await process.ended(withinMs: 60_000) == .exited(ExitCode.interrupted))
        let text = try readText(file)
        #expect(text.hasSuffix("\n"))
        let items = try Mocra.items(text)
        #expect(items.contains { $0.url == origin.url("/page/1") && $0.status == 200 }, "it was under way")
        #expect(items.count < 10, "no more than what ran when the signal came")
        let fetched = origin.requests.map(\.target).filter { $0 != "/robots.txt" }
        #expect(Set(items.map { String($0.url.dropFirst(origin.url("").count)) }) == Set(fetched))
        #expect(process.standardError.contains("pages"), "the summary: \(process.standardError)")
    }

    @Test("a second SIGINT ends a crawl without waiting for fetches in flight")
    func secondSignalForces() async throws {
        let origin = try ScriptedOrigin(["/hang": [.hold]])
        let directory = try TemporaryDirectory()
        let file = directory.file("items.jsonl")
        let process = try Mocra.start(arguments(origin.url("/hang"), file, delayMs: 0))
        #expect(try await eventually { origin.requests.contains { $0.target == "/hang" } })
        let before = process.standardError
        process.kill(SIGINT)
        // Simultaneous signals are merged, so the test waits until mocra has reacted to the first.
        #expect(try await eventually { process.standardError != before })
        #expect(process.isRunning)
        process.kill(SIGINT)
        // The deadline is shorter than the grace period of the first signal.
        #expect(try await process.ended(withinMs: 20_000) == .exited(ExitCode.forced))
        if FileManager.default.fileExists(atPath: file) {
            let text = try readText(file)
            #expect(text.isEmpty || text.hasSuffix("\n"))
        }
    }

    @Test(
        "--max-pages fetches exactly that many pages, with any number of I/O threads", arguments: [1, 2, 4])
    func pageLimit(loops: Int) async throws {
        let origin = try linkedPages(200)
        let run = try await Mocra.crawl(
            [origin.url("/")], ["--max-pages", "37", "--loops", "\(loops)", "--quiet"])
        expectEnded(run.process, ExitCode.limited)
        #expect(run.items.count == 37)
        #expect(run.pages.count == 37)
        #expect(origin.requests.count { $0.target != "/robots.txt" } == 37)
    }

    @Test("a crawl with fewer pages than --max-pages completes normally")
    func pageLimitAboveAll() async throws {
        let origin = try linkedPages(10)
        let run = try await Mocra.crawl([origin.url("/")], ["--max-pages", "500", "--quiet"])
        expectEnded(run.process, ExitCode.done)
        #expect(run.pages.count == 11)
    }

    @Test("--max-time ends a crawl that would take longer")
    func timeLimit() async throws {
        let origin = try linkedPages(500)
        let run = try await Mocra.crawl([origin.url("/")], ["--max-time", "5s", "--quiet"], delayMs: 100)
        expectEnded(run.process, ExitCode.limited)
        #expect(run.process.durationMs >= 4_900)
        // At this delay, 100 pages would take twice the time limit.
        #expect((5..<100).contains(run.pages.count), "\(run.pages.count)")
    }

    @Test("a crawl fetches no page deeper than --depth", arguments: [0, 1, 3])
    func depthLimit(depth: Int) async throws {
        let origin = try ScriptedOrigin { request in
            guard let number = Int(request.target.dropFirst()) else { return .html("", status: 404) }
            // Each page also links to the seed and to itself. Those links add no depth.
            return .html("<a href=\"/\(number + 1)\">on</a><a href=/0>back</a><a href=/\(number)>self</a>")
        }
        let run = try await Mocra.crawl([origin.url("/0")], ["--depth", "\(depth)", "--quiet"])
        expectEnded(run.process, ExitCode.done)
        #expect(run.pages == Set((0...depth).map { origin.url("/\($0)") }))
        for item in run.items {
            #expect(item.url == origin.url("/\(item.depth ?? -1)"))
        }
    }
}
