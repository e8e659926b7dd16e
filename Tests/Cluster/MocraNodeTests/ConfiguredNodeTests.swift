// Tests that a node's configuration keys have their documented effects.
import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraNode

@Suite("A node's configuration keys")
struct ConfiguredNodeTests {
    @Test("frontier.canonicalize merges equivalent links, but leaves redirect targets alone")
    func canonicalization() async throws {
        let origin = try ScriptedOrigin { request in
            switch request.target {
            case "/": .html("<a href='/p?b=1&a=2&utm_source=x'></a><a href='/p?a=2&b=1'></a><a href=/d/></a>")
            case "/d": .redirect(to: "/d/")
            default: .html("<h1>Page</h1>")
            }
        }
        let node = try await TestNode(
            TestNode.titles(origin.url()), in: TemporaryDirectory(),
            environment: ["MOCRA_FRONTIER__CANONICALIZE": "query_order tracking_parameters trailing_slash"])
        _ = try await node.crawl()
        #expect(origin.requests.map(\.target).sorted() == ["/", "/d", "/d/", "/p?a=2&b=1"])
        #expect(try await node.ask("/why?url=\(origin.url("/p"))%3Fb=1%26a=2").status == 200)
        try await node.stop()
    }

    @Test("a page is dead-lettered if one of its items exceeds the account's size limit")
    func itemSize() async throws {
        let origin = try ScriptedOrigin { request in
            .html(
                "<h1>\(String(repeating: "x", count: request.target == "/" ? 1 : 2_000))</h1><a href=/a></a>")
        }
        // At this rate the second page would come after 1,000 s.
        let module = TestNode.titles(origin.url(), "options = { rate_limit = 0.001 }")
        let node = try await TestNode(
            "[[limits.accounts]]\nmatch = \"free\"\nitem_bytes_max = \"1kB\"\n" + module,
            in: TemporaryDirectory(), environment: ["MOCRA_DOWNLOAD_CONFIG__ENABLE_RATE_LIMIT": "false"])
        let (free, paid) = (try await node.crawl(account: "free"), try await node.crawl(account: "paid"))
        #expect(free.figures.items == 1 && free.deadLetters == 1)
        #expect(paid.figures.items == 2 && paid.deadLetters == 0)
        #expect(try await node.ask("/dlq/messages").text.contains("item_bytes_max"))
        try await node.stop()
    }

    @Test("an /events subscriber beyond the limit of event_bus.concurrency gets 429")
    func readers() async throws {
        let node = try await TestNode(
            "[event_bus]\nconcurrency = 1\n" + TestNode.titles(), in: TemporaryDirectory())
        var configuration = FetchConfiguration()
        configuration.addressPolicy = .any
        let fetcher = try Fetcher(configuration)
        do {
            var stream = try await fetcher.stream(
                FetchRequest(
                    try WebURL(node.base + "/events"), headers: [HeaderField("X-API-Key", TestNode.key)]))
            #expect(try await node.ask("/events").status == 429)
            _ = try await stream.next()
        }
        await fetcher.shutdown()
        try await node.stop()
    }

    @Test("the log falls back to the console when its file cannot be written")
    func logFile() async throws {
        let folder = try TemporaryDirectory()
        let path = folder.file("node.log")
        let output = "[[logger.outputs]]\ntype = \"file\"\npath = \"\(path)\"\nrotation = \"never\"\n"
        let node = try await TestNode(output + TestNode.titles(), in: folder)
        #expect(try await eventually { try readText(path).contains("is ready") })
        #expect(node.log.value.isEmpty)
        try FileManager.default.removeItem(atPath: path)
        try FileManager.default.createSymbolicLink(atPath: path, withDestinationPath: "/dev/full")
        _ = try await node.ask("/control/pause", method: "POST", body: "{\"scope\": \"node\"}")
        try await node.stop()
        #expect(node.log.value.count { $0.contains("No space left") } == 1)
        #expect(node.log.value.contains { $0.contains("paused: node") })
    }

    @Test("daily log rotation deletes old log files and no others")
    func rotation() throws {
        let folder = try TemporaryDirectory()
        let file = LogFile(path: folder.file("a.log"), rotation: .daily, keep: 2)
        try folder.write("a.log.0-notes", "not the node's")
        for hours in [0, 24, 48, 60, 72] {
            let now = WallClockInstant(milliseconds: Int64(hours) * 3_600_000)
            #expect(file.append(Array("\(hours) ".utf8), at: now) == nil)
            try FileManager.default.setAttributes(
                [.modificationDate: Date(timeIntervalSince1970: Double(hours) * 3_600)],
                ofItemAtPath: file.path)
        }
        let names = try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
        #expect(names == ["a.log", "a.log.0-notes", "a.log.1970-01-02", "a.log.1970-01-03"])
        #expect(try readText(file.path + ".1970-01-03") == "48 60 " && readText(file.path) == "72 ")
    }
}
