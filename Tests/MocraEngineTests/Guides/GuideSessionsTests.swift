// Compiles the code of docs/guides/sessions.md, and runs it against a site with a login.

import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

struct Forum: Spider {
    static let name = "forum"
    struct Thread: Codable, Sendable { let title: String }
    struct LoginFailed: Error {}

    let login: WebURL
    let user: String
    let password: String

    var options: ModuleOptions { ModuleOptions(session: true) }
    var start: [Request] { [Request(login)] }

    func parse(_ page: borrowing Response, into output: inout Output<Thread>) throws {
        if !page.css("#login").isEmpty {
            // The site shows the form again if the password is wrong.
            guard page.request.method == "GET" else { throw LoginFailed() }
            return try output.follow(page.form("#login", ["user": user, "password": password]))
        }
        for title in page.css("h1::text").texts { try output.emit(Thread(title: title)) }
        output.followLinks(of: page)
    }
}

struct Token: Login {
    let secret: String

    func signIn(_ client: LoginClient) async throws -> [HeaderField] {
        var request: Request = "https://api.example/token"
        request.method = "POST"
        request.headers = [HeaderField("X-Client-Secret", secret)]
        let response = try await client.fetch(request)
        return [HeaderField("Authorization", "Bearer " + (try response.json("$.token").first()))]
    }

    func isNeeded(after page: borrowing Response) -> Bool { page.status == 401 }
}

@Suite("Guide: sessions", .timeLimit(.minutes(5)))
struct GuideSessionsTests {
    /// A forum that shows its threads only to logged-in users.
    private func forum() throws -> ScriptedOrigin {
        let isOpen = Locked(false)
        return try ScriptedOrigin { request in
            let form =
                "<form id=login method=post><input name=csrf type=hidden value='a+b&c'><input name=user>"
                + "<input name=password type=password><button>Sign in</button></form>"
            switch (request.method, request.target) {
            case ("GET", "/login"): return .html(form, headers: [("Set-Cookie", "visit=1")])
            case ("POST", "/login"):
                let isRight =
                    String(decoding: request.body, as: UTF8.self)
                    == "csrf=a%2Bb%26c&user=ann&password=s%C3%A9+cret%2B"
                guard isRight, request.header("cookie") == "visit=1" else { return .html(form) }
                isOpen.set(true)
                let fields = [("Location", "/threads"), ("Set-Cookie", "sid=7; HttpOnly; Path=/")]
                return .response(303, headers: fields)
            case ("GET", "/logout"):
                isOpen.set(false)
                return .html("bye")
            default:
                let isMember = isOpen.value && request.header("cookie") == "visit=1; sid=7"
                guard isMember else { return .html("no", status: 403) }
                let links = "<a href=/logout>x</a><a href=/1>1</a><a href=/2>2</a>"
                return .html("<h1>\(request.target)</h1>" + (request.target == "/threads" ? links : ""))
            }
        }
    }

    private func crawl(password: String) async throws -> (summary: RunSummary, lines: [String]) {
        let origin = try forum()
        var configuration = EngineConfiguration()
        configuration.politeness.delayMs = 0
        configuration.politeness.robots = .ignore
        configuration.crawler.requestMaxRetries = 0
        configuration.download.fetch.addressPolicy = .any
        let engine = try Engine(configuration: configuration)
        try engine.register(
            Forum(login: try WebURL(origin.url("/login")), user: "ann", password: password))
        let sink = KeepingSink()
        try engine.add(sink)
        return (try await engine.run(), sink.lines)
    }

    @Test func `the sessions guide's spider logs in and crawls members-only pages`() async throws {
        let crawled = try await crawl(password: "sé cret+")
        #expect(crawled.summary.outcome == .completed)
        #expect(
            crawled.lines.sorted() == [#"{"title":"/1"}"#, #"{"title":"/2"}"#, #"{"title":"/threads"}"#])
    }

    @Test func `a wrong password is reported as a failed login`() async throws {
        let crawled = try await crawl(password: "wrong")
        #expect(crawled.lines.isEmpty)
        #expect(crawled.summary.notices.contains { $0.message.contains("LoginFailed") })
    }

    @Test func `the sessions guide matches the code compiled in this file`() throws {
        func lines(_ text: String) -> [String] { text.split(separator: "\n").map(String.init) }
        let guide = try readText(TestData.packageRoot + "/docs/guides/sessions.md")
        let source = lines(try readText(#filePath))
        let blocks = guide.components(separatedBy: "```swift\n").dropFirst()
        #expect(blocks.count == 2)
        for block in blocks {
            let code = lines(block.components(separatedBy: "\n```")[0])
            #expect(source.indices.contains { source[$0...].starts(with: code) }, "it differs: \(code[0])")
        }
    }
}
