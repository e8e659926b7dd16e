// `mocra crawl --from` with a list that is long enough to be streamed.
import Foundation
import TestSupport
import Testing

@Suite("Large seed lists", .sharesMachine)
struct LargeSeedListTests {
    /// 12,000 rows with 12 distinct URLs.
    private func list(_ origin: ScriptedOrigin, _ prefix: String) -> String {
        (0..<12_000).map { origin.url("\(prefix)\($0 / 1_000)") + "\n" }.joined()
    }

    private func copies(_ crawl: KeptCrawl) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: crawl.state).filter { $0.contains("seed-copy") }
    }

    @Test("a crawl of a large seed list resumes with no list, the same list or a changed one")
    func resumes() async throws {
        let origin = try ScriptedOrigin { .html("<title>\($0.target)</title>") }
        let crawl = try KeptCrawl()
        let text = list(origin, "/a") + "ftp://127.0.0.1/\n"
        let first = try await Mocra.run(
            crawl.begin(["--from", "-"], ["--max-pages", "1"]), input: .text(text))
        expectEnded(first, ExitCode.limited)
        #expect(first.standardError.contains("standard input, line 12001"))

        expectEnded(try await Mocra.run(crawl.resume(["--max-pages", "99"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == Set((0..<12).map { origin.url("/a\($0)") }))
        for (content, count) in [(text, 1), (list(origin, "/b"), 2)] {
            let path = try crawl.directory.write("seeds.txt", content)
            expectEnded(try await Mocra.run(crawl.resume(["--from", path])), ExitCode.done)
            #expect(try copies(crawl).count == count && crawl.urlsOnce().count == 12 * count)
        }

        let copy = crawl.state + "/" + (try #require(try copies(crawl).first))
        try Data("http://127.0.0.1:1/\n".utf8).write(to: URL(fileURLWithPath: copy))
        let damaged = try await Mocra.run(crawl.resume())
        expectEnded(damaged, ExitCode.disk)
        expectOneClearLine(damaged, mentions: [copy, "damaged", "--fresh"])
        expectEnded(try await Mocra.run(crawl.begin([origin.url()], ["--fresh"])), ExitCode.done)
        #expect(try copies(crawl) == [])
    }

    @Test("the summary and mocra why say when a crawl has not read its whole seed list")
    func unreadSeeds() async throws {
        let origin = try ScriptedOrigin { .html("<title>\($0.target)</title>") }
        let crawl = try KeptCrawl()
        let path = try crawl.directory.write("seeds.txt", list(origin, "/a"))
        let first = try await Mocra.run(crawl.begin(["--from", path], ["--max-time", "1ms", "--json"]))
        expectEnded(first, ExitCode.limited)
        let resume = "mocra crawl --resume \(crawl.state)"
        #expect(first.standardOutput.contains("\"seeds_unread\":"))
        #expect(first.standardError.contains("seeds_unread") && first.standardError.contains(resume))
        let why = ["why", origin.url("/other"), "--state", crawl.state]
        expectOneClearLine(try await Mocra.run(why), mentions: ["not read its whole seed list", resume])

        let last = try await Mocra.run(crawl.resume(["--json"]))
        expectEnded(last, ExitCode.done)
        #expect(!last.standardOutput.contains("seeds_unread"))
        expectOneClearLine(try await Mocra.run(why), mentions: ["never found"])
    }

    @Test("--cookie is sent to the last host of a seed list, even with --no-state")
    func cookieInMemory() async throws {
        let origin = try ScriptedOrigin { .html("<title>\($0.target)</title>") }
        let last = try ScriptedOrigin(address: "127.0.0.2", ["/": .html("<title>last</title>")])
        let result = try await Mocra.run(
            [
                "crawl", "--from", "-", "--no-state", "--cookie", "a=1", "--allow-private", "--delay", "0",
                "--robots", "ignore", "--quiet",
            ], input: .text(list(origin, "/") + last.url()))
        expectEnded(result, ExitCode.done)
        #expect(try Mocra.items(result.standardOutput).count == 13)
        #expect(last.requests.map { $0.header("cookie") } == ["a=1"])
    }
}
