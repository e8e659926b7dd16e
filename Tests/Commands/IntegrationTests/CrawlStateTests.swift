// Tests resuming, replacing and locking a crawl's state directory, and the related errors.
import Foundation
import Glibc
import TestSupport
import Testing

/// A persistent crawl in its own directory, which a test can run and resume repeatedly.
struct KeptCrawl: Sendable {
    let directory: TemporaryDirectory
    /// The directory that holds the state and the output.
    let place: String

    var state: String { place + "/state" }
    var output: String { place + "/items.jsonl" }
    var store: String { state + "/store" }

    /// Uses `disk` if one is given, and a temporary directory otherwise.
    init(on disk: SmallDisk? = nil) throws {
        directory = try TemporaryDirectory(prefix: "mocra-kept")
        place = disk?.path ?? directory.path
    }

    /// The arguments for the crawl's first run, without a politeness delay.
    func begin(_ urls: [String], _ options: [String] = []) -> [String] {
        ["crawl"] + urls + [
            "-o", output, "--state", state, "--allow-private", "--delay", "0", "--concurrency", "8",
            "--quiet",
        ] + options
    }

    func resume(_ options: [String] = []) -> [String] { ["crawl", "--resume", state, "--quiet"] + options }

    func items() throws -> [CrawlItem] { try Mocra.items(try readText(output)) }

    /// The output's URLs. A duplicate fails the test.
    func urlsOnce(sourceLocation: SourceLocation = #_sourceLocation) throws -> Set<String> {
        let urls = try items().map(\.url)
        #expect(Set(urls).count == urls.count, "an item came twice", sourceLocation: sourceLocation)
        return Set(urls)
    }

    /// The store's files whose names satisfy the condition, sorted by name.
    func storeFiles(_ isWanted: (String) -> Bool) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: store).filter(isWanted).sorted()
    }
}

/// The URLs that `linkedPages(count)` serves.
func linkedURLs(_ origin: ScriptedOrigin, _ count: Int) -> Set<String> {
    Set((0..<count).map { origin.url("/page/\($0)") } + [origin.url("/")])
}

@Suite("A crawl that is kept", .sharesMachine)
struct CrawlStateTests {
    @Test("--resume alone restores a crawl's seed URLs, flags and output")
    func resumeKeepsThePlan() async throws {
        let other = try ScriptedOrigin(address: "127.0.0.2", ["/": .html("<title>other</title>")])
        let links = (0..<60).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined()
        let origin = try ScriptedOrigin { request in
            request.target == "/"
                ? .html(links + "<a href=\"\(other.url())\">other</a>")
                : .html("<a href=/deeper>deeper</a>")
        }
        let crawl = try KeptCrawl()
        let flags = [
            "--depth", "1", "--header", "X-Kept: one", "--user-agent", "probe/7", "--allow-host", "127.0.0.2",
            "--max-pages", "20",
        ]
        let first = try await Mocra.run(crawl.begin([origin.url()], flags).filter { $0 != "--quiet" })
        expectEnded(first, ExitCode.limited)
        #expect(
            first.standardError.contains("resume with: mocra crawl --resume \(crawl.state) --max-pages 40\n")
        )
        #expect(try crawl.items().count == 20)
        // A resume without a higher limit fetches nothing more.
        expectEnded(try await Mocra.run(crawl.resume()), ExitCode.limited)
        #expect(try crawl.items().count == 20)
        let whole = try await Mocra.run(crawl.resume(["--max-pages", "1000"]))
        expectEnded(whole, ExitCode.done)
        #expect(whole.standardError == "")
        let wanted = linkedURLs(origin, 60).union([other.url()])
        expectSame(try crawl.urlsOnce(), wanted, "URLs")
        for request in origin.requests + other.requests where request.target != "/robots.txt" {
            #expect(request.header("x-kept") == "one" && request.header("user-agent") == "probe/7")
        }
        #expect(!origin.requests.contains { $0.target == "/deeper" })
        for url in wanted {
            let asked = (origin.requests + other.requests).count {
                url == origin.url($0.target) || url == other.url($0.target)
            }
            #expect(asked >= 1)
        }
    }

    @Test("--resume with a seed URL starts a crawl in a new directory")
    func resumeBegins() async throws {
        let origin = try linkedPages(5)
        let crawl = try KeptCrawl()
        let arguments = crawl.begin([origin.url()]).map { $0 == "--state" ? "--resume" : $0 }
        for _ in 0..<2 {
            // The second run repeats the seed URL, but has nothing left to fetch.
            expectEnded(try await Mocra.run(arguments), ExitCode.done)
            #expect(try crawl.urlsOnce() == linkedURLs(origin, 5))
        }
        for path in linkedURLs(origin, 5) {
            #expect(origin.requests.count { origin.url($0.target) == path } == 1, "\(path)")
        }
        let nothing = try await Mocra.run(["crawl", "--resume", crawl.directory.file("other")])
        expectEnded(nothing, ExitCode.wrongUse)
        expectOneClearLine(nothing, mentions: ["no crawl is stored in"])
        #expect(!FileManager.default.fileExists(atPath: crawl.directory.file("other")))
    }

    @Test("a new crawl replaces a finished crawl's state, but not an unfinished one's")
    func secondCrawl() async throws {
        let origin = try linkedPages(30)
        let crawl = try KeptCrawl()
        expectEnded(
            try await Mocra.run(crawl.begin([origin.url()], ["--max-pages", "10"])), ExitCode.limited)
        let refused = try await Mocra.run(crawl.begin([origin.url()]))
        expectEnded(refused, ExitCode.wrongUse)
        expectOneClearLine(refused, mentions: ["mocra crawl --resume \(crawl.state)", "--fresh", "--state"])
        #expect(try crawl.items().count == 10, "a refused start leaves the output as it was")
        expectEnded(try await Mocra.run(crawl.resume(["--max-pages", "99"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == linkedURLs(origin, 30))
        // A new crawl now reuses the directory and the output file.
        let before = origin.requests.count { $0.target == "/page/7" }
        expectEnded(try await Mocra.run(crawl.begin([origin.url()])), ExitCode.done)
        #expect(try crawl.urlsOnce() == linkedURLs(origin, 30))
        #expect(origin.requests.count { $0.target == "/page/7" } == before + 1)
    }

    @Test("--fresh discards a stored crawl, finished or not")
    func fresh() async throws {
        let origin = try linkedPages(30)
        let crawl = try KeptCrawl()
        let urls = [origin.url()]
        expectEnded(try await Mocra.run(crawl.begin(urls, ["--max-pages", "10"])), ExitCode.limited)
        expectEnded(try await Mocra.run(crawl.begin(urls, ["--fresh"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == linkedURLs(origin, 30))
        expectEnded(try await Mocra.run(crawl.begin(urls, ["--fresh", "--depth", "0"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == [origin.url()])
    }

    @Test("a second process is refused a state directory in use, and the first is unharmed")
    func twoProcesses() async throws {
        let isOpen = PlainLock(false)
        let links = (0..<20).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined()
        let origin = try ScriptedOrigin { request in
            guard request.target.hasPrefix("/page/") else { return .html(links) }
            return [.awaitCondition { isOpen.withLock { $0 } }] + .html("")
        }
        let crawl = try KeptCrawl()
        let first = try Mocra.start(crawl.begin([origin.url()]))
        #expect(try await eventually { origin.requests.contains { $0.target.hasPrefix("/page/") } })
        for arguments in [
            crawl.resume(), crawl.begin([origin.url()]), crawl.begin([origin.url()], ["--fresh"]),
        ] {
            let second = try await Mocra.run(arguments)
            expectEnded(second, ExitCode.wrongUse)
            expectOneClearLine(second, mentions: [crawl.state, "in use by another mocra", "--state"])
        }
        #expect(first.isRunning)
        isOpen.withLock { $0 = true }
        #expect(try await first.ended(withinMs: 60_000) == .exited(ExitCode.done))
        #expect(try crawl.urlsOnce() == linkedURLs(origin, 20))
    }

    @Test("a usage error creates no state directory")
    func wrongUseLeavesNothing() async throws {
        let crawl = try KeptCrawl()
        for wrong in [["--delay", "x"], ["--max-pages", "0"], ["--no-state"], ["--json", "-o", "-"]] {
            let result = try await Mocra.run(crawl.begin(["http://127.0.0.1:1/"], wrong))
            expectEnded(result, ExitCode.wrongUse)
            #expect(!FileManager.default.fileExists(atPath: crawl.state), "\(wrong)")
        }
    }

    @Test("an unwritable state directory gives exit code 5, its path and a remedy")
    func cannotBeWritten() async throws {
        let origin = try linkedPages(1)
        let directory = try TemporaryDirectory()
        let file = try directory.write("file", "")
        for state in [file, file + "/below", "/proc/mocra"] {
            let result = try await Mocra.run([
                "crawl", origin.url(), "--allow-private", "--state", state, "-o", "/dev/null",
            ])
            expectEnded(result, ExitCode.disk)
            expectOneClearLine(result, mentions: [state, "--state DIR"])
            #expect(!result.standardError.contains("NSCocoa"), "\(result.standardError)")
        }
        #expect(origin.requests.isEmpty)
    }

    @Test("a resume refuses a truncated or extended output file until it is restored")
    func outputWasCut() async throws {
        let origin = try linkedPages(40)
        let crawl = try KeptCrawl()
        expectEnded(
            try await Mocra.run(crawl.begin([origin.url()], ["--max-pages", "10"])), ExitCode.limited)
        let whole = try readBytes(crawl.output)
        for cut in [Array(whole.dropLast(1)), []] {
            try Data(cut).write(to: URL(fileURLWithPath: crawl.output))
            let result = try await Mocra.run(crawl.resume(["--max-pages", "99"]))
            expectEnded(result, ExitCode.failed)
            expectOneClearLine(result, mentions: [crawl.output, "restore it"])
            #expect(try readBytes(crawl.output) == cut, "it is left as it was found")
        }
        // No item is pending after a stop, so someone else has written these bytes.
        let longer = whole + Array("{\"url\":\"http://other".utf8)
        try Data(longer).write(to: URL(fileURLWithPath: crawl.output))
        expectEnded(try await Mocra.run(crawl.resume(["--max-pages", "99"])), ExitCode.failed)
        #expect(try readBytes(crawl.output) == longer)
        try Data(whole).write(to: URL(fileURLWithPath: crawl.output))
        expectEnded(try await Mocra.run(crawl.resume(["--max-pages", "99"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == linkedURLs(origin, 40))
    }

    @Test("a resumed crawl writes only the remaining items to standard output")
    func pipe() async throws {
        let origin = try linkedPages(40)
        let crawl = try KeptCrawl()
        let arguments = crawl.begin([origin.url()], ["--max-pages", "10"])
            .map { $0 == crawl.output ? "-" : $0 }
        let first = try await Mocra.run(arguments)
        expectEnded(first, ExitCode.limited)
        let rest = try await Mocra.run(crawl.resume(["--max-pages", "99"]))
        expectEnded(rest, ExitCode.done)
        let urls = try Mocra.items(first.standardOutput + rest.standardOutput).map(\.url)
        #expect(urls.count == 41 && Set(urls) == linkedURLs(origin, 40))
    }

    @Test("SIGTERM stops a crawl early, and a resume fetches each remaining page once")
    func stopAndComplete() async throws {
        let pages = 400
        let origin = try linkedPages(pages)
        let crawl = try KeptCrawl()
        let arguments = crawl.begin([origin.url()], ["--delay", "50"])
        let process = try Mocra.start(arguments)
        #expect(try await eventually { origin.requests.count > 20 })
        process.kill(SIGTERM)
        // Twenty seconds of work are queued, but the stop waits only for fetches in flight.
        #expect(try await process.ended(withinMs: 60_000) == .exited(ExitCode.interrupted))
        let before = try crawl.urlsOnce()
        #expect((1..<pages).contains(before.count))
        expectEnded(try await Mocra.run(crawl.resume(["--delay", "0"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == linkedURLs(origin, pages))
        for url in linkedURLs(origin, pages) {
            #expect(origin.requests.count { origin.url($0.target) == url } == 1, "\(url)")
        }
    }

    @Test("a crawl stops at frontier.max_bytes, and mocra log lists what it fetched")
    func settingsAndLog() async throws {
        let links = (0..<30).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined()
        let origin = try ScriptedOrigin { request in
            request.target == "/missing"
                ? .html("", status: 404)
                : .html(links + "<a href=/missing>x</a>" + String(repeating: " ", count: 10_000))
        }
        let crawl = try KeptCrawl()
        let first = try await Mocra.run(crawl.begin([origin.url()], ["--set", "frontier.max_bytes=100kB"]))
        expectEnded(first, ExitCode.limited)
        // Fetches that were in flight when the budget ran out still finish.
        #expect((9...20).contains(try crawl.items().count))
        let fetched = try crawl.items().count
        expectEnded(try await Mocra.run(crawl.resume()), ExitCode.limited)
        #expect(try crawl.items().count == fetched, "a budget that is used up stays so")
        expectEnded(try await Mocra.run(crawl.resume(["--set", "frontier.max_bytes=-"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == linkedURLs(origin, 30).union([origin.url("/missing")]))

        let log = try await Mocra.run(["log", "--state", crawl.state])
        expectEnded(log, ExitCode.done)
        #expect(log.standardOutput.split(separator: "\n").count == 32)
        #expect(log.standardOutput.split(separator: "\n")[0].hasSuffix(" " + origin.url()))
        let failed = try await Mocra.run(["log", "--state", crawl.state, "--failed", "--json"])
        #expect(failed.standardOutput.split(separator: "\n").count == 1)
        #expect(failed.standardOutput.contains("\"url\":\"\(origin.url("/missing"))\""))
        let last = try await Mocra.run(["log", "--state", crawl.state, "--last", "3", "--host", "127.0.0.1"])
        #expect(
            last.standardOutput
                == log.standardOutput.split(separator: "\n").suffix(3).map { $0 + "\n" }.joined())

        for (setting, words) in [
            ("frontier.max_byte=1", ["frontier.max_bytes"]), ("frontier.max_bytes", ["KEY=VALUE"]),
            ("politeness.delay_ms=soon", ["politeness.delay_ms", "0 to 3600000"]),
            ("node.data_dir=/tmp/x", ["--state"]),
        ] {
            let wrong = try await Mocra.run(crawl.begin([origin.url()], ["--set", setting]))
            expectEnded(wrong, ExitCode.wrongUse)
            expectOneClearLine(wrong, mentions: ["--set"] + words)
        }
    }

    @Test("a resume with a larger --depth warns that it applies only to new URLs")
    func widerLimit() async throws {
        let origin = try ScriptedOrigin { _ in .html("<a href=/deep>x</a>") }
        let crawl = try KeptCrawl()
        expectEnded(try await Mocra.run(crawl.begin([origin.url()], ["--depth", "0"])), ExitCode.done)
        let same = try await Mocra.run(["crawl", "--resume", crawl.state])
        #expect(!same.standardError.contains("--fresh"))
        let wider = try await Mocra.run(["crawl", "--resume", crawl.state, "--depth", "3"])
        #expect(wider.standardError.contains("--depth applies only to URLs found from now on"))
    }
}
