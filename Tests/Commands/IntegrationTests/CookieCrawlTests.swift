// Tests cookies with `mocra crawl`: flags, cookie files, and a crawl that is killed.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("Cookies of a crawl", .sharesMachine)
struct CookieCrawlTests {
    /// A site that requires a cookie, which gives each visitor a number.
    private func guardedSite(_ pages: Int, hold: OriginGate? = nil) throws -> ScriptedOrigin {
        try ScriptedOrigin { request in
            if request.target == "/gate" {
                return .response(302, headers: [("Location", "/"), ("Set-Cookie", "sid=7; HttpOnly")])
            }
            guard request.header("cookie")?.contains("sid=7") == true else {
                return .redirect(302, to: "/gate")
            }
            let links = (0..<pages).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined()
            let held: Script = hold?.steps(for: request) ?? []
            return held + .html(request.target == "/" ? links : "<title>inside</title>")
        }
    }

    @Test("A site that requires a cookie is crawled with or without --cookies", arguments: [true, false])
    func gate(hasCookies: Bool) async throws {
        let origin = try guardedSite(10)
        let run = try await Mocra.crawl(
            [origin.url("/")], ["--quiet", "--robots", "ignore"] + (hasCookies ? ["--cookies"] : []))
        #expect(run.pages.count == 11)
        expectEnded(run.process, ExitCode.done)
    }

    @Test("cookies from --cookie and --cookie-file are sent from the first request on")
    func given() async throws {
        let origin = try linkedPages(2)
        let directory = try TemporaryDirectory()
        let file = try directory.write(
            "cookies.txt",
            """
            # Netscape HTTP Cookie File
            127.0.0.1\tFALSE\t/page\tFALSE\t0\tdeep\t1
            127.0.0.1\tFALSE\t/\tFALSE\t1000000000\told\t1
            elsewhere.example\tFALSE\t/\tFALSE\t0\tother\t1

            """)
        let run = try await Mocra.crawl(
            [origin.url("/")],
            ["--robots", "ignore", "--cookie", "a=1; b=2", "--cookie", "c=x=y", "--cookie-file", file])
        expectEnded(run.process, ExitCode.done)
        #expect(run.process.standardError.contains("1 of 3 cookies have expired"))
        let sent = Dictionary(
            origin.requests.map { ($0.target, $0.header("cookie")) }, uniquingKeysWith: { first, _ in first })
        #expect(sent["/"] == "a=1; b=2; c=x=y")
        #expect(sent["/page/1"] == "deep=1; a=1; b=2; c=x=y")
    }

    @Test("an invalid cookie is reported without its value")
    func wrongUse() async throws {
        let directory = try TemporaryDirectory()
        let file = try directory.write("cookies.txt", "\na.example\tsecret\n")
        for (options, words) in [
            (["--cookie", "secret"], ["--cookie", "name=value"]),
            (["--cookie-file", file], ["--cookie-file \(file)", "line 2"]),
            (["--cookie-file", "/nonexistent"], ["/nonexistent"]),
            (["--cookie", "a=\u{1}secret"], ["\"a\"", "control character"]),
        ] {
            let result = try await Mocra.run(["crawl", "http://127.0.0.1:1/"] + options)
            expectEnded(result, ExitCode.wrongUse)
            expectOneClearLine(result, mentions: words)
            #expect(!result.standardError.contains("secret"))
        }
    }

    @Test("a killed crawl resumes with its cookies")
    func killed() async throws {
        let hold = OriginGate(after: 50)
        let origin = try guardedSite(60, hold: hold)
        let crawl = try KeptCrawl()
        let options = ["--cookies", "--robots", "ignore", "--concurrency", "1", "--delay", "20"]
        let process = try Mocra.start(crawl.begin([origin.url("/")], options))
        let isUnderWay = try await eventually { origin.requests.count > 15 }
        #expect(isUnderWay)
        process.kill(SIGKILL)
        _ = try await process.ended(withinMs: 60_000)
        hold.open()
        expectEnded(try await Mocra.run(crawl.resume()), ExitCode.done)
        #expect(try crawl.items().count { $0.title == "inside" } == 60)
        #expect(origin.requests.count { $0.target == "/gate" } == 1, "it had to pass the gate again")
    }
}
