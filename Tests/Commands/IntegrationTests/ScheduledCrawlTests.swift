// Tests the output, shutdown and resumption of `mocra crawl --every`.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("A crawl that comes again", .sharesMachine)
struct ScheduledCrawlTests {
    private static let common = ["--allow-private", "--delay", "0", "--concurrency", "8", "--loops", "1"]

    private func files(_ folder: TemporaryDirectory) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: folder.path).filter { $0.hasPrefix("run-") }
            .sorted()
    }

    @Test(
        "--every writes one file per run, and exits at once on a signal between runs",
        arguments: [SIGINT, SIGTERM])
    func filesApart(signal: Int32) async throws {
        let origin = try linkedPages(5)
        let folder = try TemporaryDirectory()
        let process = try Mocra.start(
            ["crawl", origin.url(), "--every", "*/2 * * * * *", "--time-zone", "Asia/Tokyo"] + Self.common + [
                "-o", folder.file("run-{time}.jsonl"), "--state", folder.file("state"),
            ])
        #expect(try await eventually(withinMs: 60_000) { try self.files(folder).count >= 3 })
        #expect(try await eventually(withinMs: 60_000) { process.standardError.hasSuffix(" s\n") })
        process.kill(signal)
        let ending = try await process.ended(withinMs: 10_000)
        #expect(ending == .exited(ExitCode.done) || ending == .exited(ExitCode.interrupted))
        #expect(process.standardError.contains("mocra: the next run is at 20"))
        #expect(process.standardError.contains("+09:00, in "))
        for name in try files(folder).dropLast() {
            let urls = try Mocra.items(try readText(folder.file(name))).map(\.url)
            #expect(Set(urls) == linkedURLs(origin, 5) && urls.count == 6, "\(name)")
        }
    }

    @Test("--every appends to an output with a fixed name, and resumes a killed run")
    func killed() async throws {
        let holdsLastPage = Locked(false)
        let isHeld = Locked(false)
        let links = (0..<60).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined()
        let origin = try ScriptedOrigin { request in
            if request.target == "/" { return .html(links) }
            guard request.target == "/page/59", holdsLastPage.value else { return .html("page") }
            isHeld.set(true)
            return [.hold]
        }
        let folder = try TemporaryDirectory()
        let output = folder.file("pages.jsonl")
        let arguments =
            ["crawl", origin.url(), "--every", "@every 1s", "-o", output, "--state", folder.file("state")]
            + Self.common
        // The last line may be incomplete while the crawl writes it.
        let lineCount = { @Sendable in
            FileManager.default.contents(atPath: output)?.count { $0 == UInt8(ascii: "\n") } ?? 0
        }
        let first = try Mocra.start(arguments)
        #expect(try await eventually(withinMs: 60_000) { lineCount() >= 61 })
        // A later run cannot end without its last page.
        holdsLastPage.set(true)
        #expect(try await eventually { isHeld.value })
        first.kill(SIGKILL)
        _ = try await first.ended(withinMs: 60_000)
        holdsLastPage.set(false)
        let second = try Mocra.start(arguments)
        #expect(try await eventually(withinMs: 60_000) { second.standardError.contains(" resumes\n") })
        let runs = { @Sendable in
            second.standardError.split(separator: "\n").count { $0.hasSuffix(" begins") }
        }
        #expect(try await eventually(withinMs: 60_000) { runs() >= 1 })
        second.kill(SIGTERM)
        _ = try await second.ended(withinMs: 40_000)
        // Every run that ended has every page once.
        let urls = Dictionary(try Mocra.items(try readText(output)).map { ($0.url, 1) }, uniquingKeysWith: +)
        let times = urls[origin.url()] ?? 0
        #expect(times >= 2)
        for url in linkedURLs(origin, 60) {
            #expect((times - 1...times).contains(urls[url] ?? 0), "\(url): \(urls[url] ?? 0) of \(times)")
        }
    }

    @Test(
        "invalid scheduling options are refused before the first run is due",
        arguments: [
            (["--every", "0 25 * * *"], ["--every", "column 3", "hour 25 is out of range"]),
            (["--every", "0 3 30 2 *"], ["never matches"]), (["--time-zone", "UTC"], ["--every"]),
            (["--every", "@daily", "--time-zone", "Mars/Base"], ["--time-zone", "Mars/Base"]),
            (["--every", "@daily", "--no-state"], ["--no-state"]),
            (["--every", "@daily", "--from", "-"], ["--from"]),
            (["--every", "@daily", "--depth", "x"], ["--depth"]),
        ])
    func refuses(_ options: [String], _ words: [String]) async throws {
        let folder = try TemporaryDirectory()
        let state = options.contains("--no-state") ? [] : ["--state", folder.file("state")]
        let result = try await Mocra.run(
            ["crawl", "http://127.0.0.1:1/"] + options + state)
        expectEnded(result, ExitCode.wrongUse)
        expectOneClearLine(result, mentions: words)
        #expect(!FileManager.default.fileExists(atPath: folder.file("state")))
    }
}
