// Tests session pools, named downloaders and a module's concurrency limit.

import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A server that gives each new visitor a cookie, and rejects that visitor after `patience` pages.
private final class Wary: Sendable {
    struct State {
        var made = 0
        /// The number of pages left for each visitor.
        var left: [String: Int] = [:]
        var pages: [String: Int] = [:]
        var refused = 0
        /// The number of requests from visitors that were already rejected.
        var stubborn = 0
    }

    let state = Mutex(State())
    let patience: Int

    init(patience: Int) { self.patience = patience }

    var downloader: FunctionDownloader {
        FunctionDownloader(lanes: 2) { [self] request throws(FetchError) in
            let path = String(request.url.path)
            let cookie = request.headers.first { $0.name == "Cookie" }?.value
            return state.withLock { state in
                var headers = [HeaderField("Content-Type", "text/html")]
                var visitor = cookie
                if visitor == nil {
                    state.made += 1
                    visitor = "v=\(state.made)"
                    state.left[visitor ?? ""] = patience
                    headers.append(HeaderField("Set-Cookie", visitor ?? ""))
                }
                guard let visitor, let left = state.left[visitor], left > 0 else {
                    state.refused += 1
                    if state.left[visitor ?? ""] == -1 { state.stubborn += 1 }
                    state.left[visitor ?? ""] = -1
                    return OwnedAnswer(status: 403)
                }
                state.left[visitor] = left - 1
                state.pages[path, default: 0] += 1
                let links = path == "/0" ? (1..<60).map { "<a href=/\($0)>x</a>" }.joined() : ""
                return OwnedAnswer(status: 200, headers: headers, body: Array(links.utf8))
            }
        }
    }
}

private struct Visitor: Spider {
    static let name = "visitor"
    var options: ModuleOptions
    var start: [Request] { ["http://shop.test/0"] }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        output.emit("\(page.url.path) \(page.request.session ?? "-")")
        output.follow(page.links())
    }
}

@Suite("Pools of sessions, other downloaders", .timeLimit(.minutes(3)))
struct EngineSessionPoolTests {
    private func engine(_ options: ModuleOptions) throws -> (Engine, KeepingSink) {
        let engine = try Engine(
            configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(Visitor(options: options))
        let sink = KeepingSink()
        try engine.add(sink)
        return (engine, sink)
    }

    @Test(arguments: [false, true])
    func `a pooled session that a site blocks is dropped, and its page is retried with another`(isKept: Bool)
        async throws
    {
        let site = Wary(patience: 7)
        let (engine, sink) = try engine(ModuleOptions(sessionPool: SessionPool(size: 4)))
        let summary = try await engine.run(
            RunOptions(), downloader: site.downloader, store: isKept ? MemoryStore() : nil)
        #expect(summary.outcome == .completed && summary.items == 60 && summary.ledger.dead == 0)
        #expect(sink.lines.count == 60)
        let seen = site.state.withLock { $0 }
        #expect(seen.pages.count == 60 && seen.pages.values.allSatisfy { $0 == 1 })
        // Sixty pages at seven per session need nine sessions. A refused session may already have another
        // request in flight.
        #expect(seen.made >= 9 && seen.refused >= 5 && seen.stubborn <= seen.refused)
    }

    @Test("a page that blocks every session is retried with at most three other sessions")
    func aPageIsRetriedWithAtMostThreeOtherSessions() async throws {
        let site = Wary(patience: 0)
        let (engine, _) = try engine(ModuleOptions(sessionPool: SessionPool(size: 1)))
        let summary = try await engine.run(downloader: site.downloader)
        #expect(summary.items == 0 && summary.ledger.isBalanced)
        #expect(site.state.withLock { [$0.made, $0.refused] } == [4, 4])
    }

    @Test func `a pooled session is replaced when it reaches its page limit`() async throws {
        let site = Wary(patience: 12)
        let (engine, sink) = try engine(
            ModuleOptions(maxInflight: 1, sessionPool: SessionPool(size: 3, pagesMax: 10)))
        let summary = try await engine.run(downloader: site.downloader)
        #expect(summary.items == 60 && site.state.withLock { $0.refused } == 0)
        let sessions = Set(sink.lines.map { $0.split(separator: " ").last })
        #expect(sessions.count == 6 || sessions.count == 7, "\(sessions)")
    }

    @Test func `a session pool rotates its sessions, and retires one only after its last fetch has ended`() {
        var machine = SessionPoolMachine(SessionPool(size: 2, pagesMax: 2))
        func take(_ wanted: Int? = nil) -> Int { machine.take(wants: wanted) }
        func end(_ number: Int, isPage: Bool = true, isRefused: Bool = false) -> Bool {
            machine.ended(number, isPage: isPage, isRefused: isRefused)
        }
        let first = [take(), take(), take(), take(2)]
        #expect(first == [1, 2, 1, 2])
        let isGone = end(1, isRefused: true)
        #expect(!isGone, "its cookies went while it was on its way")
        let third = take(1)
        #expect(third == 3, "one that is over was given out")
        let ends = [end(1, isPage: false), end(2, isPage: false), end(2)]
        #expect(ends == [true, false, false])
        let others = [take(9), take(1)]
        #expect(others == [9, 2], "one of the process before this was not taken up")
        let isOver = end(2)
        #expect(isOver, "it had its pages")
        var resumed = SessionPoolMachine(SessionPool(size: 2, pagesMax: 2), known: [41, 42])
        let numbers = [resumed.take(), resumed.take(), resumed.take(wants: 41)].sorted()
        #expect(numbers == [41, 41, 42], "sessions with cookies were left for new ones")
    }

    @Test
    func `a redirect that only sets a cookie does not count against a pooled session's page limit`()
        async throws
    {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(Gated())
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.run(
            downloader: FunctionDownloader { request in
                let cookie = request.headers.first { $0.name == "Cookie" }
                return cookie == nil
                    ? OwnedAnswer(
                        status: 302,
                        headers: [
                            HeaderField("Location", request.url.href), HeaderField("Set-Cookie", "a=1"),
                        ])
                    : OwnedAnswer(status: 200, body: Array("in".utf8))
            })
        #expect(sink.lines.count == 5 && summary.errors.isEmpty, "\(summary.text())")
    }

    private struct Gated: Spider {
        static let name = "gated"
        let options = ModuleOptions(sessionPool: SessionPool(size: 2, pagesMax: 1))
        var start: [Request] {
            ["http://a.test/1", "http://a.test/2", "http://a.test/3", "http://a.test/4", "http://a.test/5"]
        }
        func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
            output.emit(page.text())
        }
    }

    private struct Stuck: Spider {
        static let name = "stuck"
        var start: [Request] {
            var request: Request = "http://a.test/"
            request.downloader = "browser"
            request.timeoutMs = 200
            request.maxRetries = 0
            return [request]
        }
        func parse(_ page: borrowing Response, into output: inout Output<String>) throws {}
    }

    @Test
    func `a fetch times out if a custom downloader never returns and ignores cancellation`() async throws {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(Stuck())
        // This downloader also ignores cancellation.
        try engine.use(
            { _ in
                unsafe await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
                return OwnedAnswer(status: 200)
            }, named: "browser")
        let summary = try await engine.run(downloader: FakeDownloader(FakeSite([:])))
        #expect(summary.errors == [.timeoutTotal: 1], "\(summary.text())")
    }

    @Test func `invalid session pool and maxInflight options are refused`() throws {
        for options in [
            ModuleOptions(sessionPool: SessionPool(size: 0)),
            ModuleOptions(session: false, sessionPool: SessionPool()),
        ] {
            #expect(throws: EngineError.module(.sessionPool(module: "visitor"))) { _ = try engine(options) }
        }
        #expect(throws: EngineError.module(.maxInflight(module: "visitor", found: 0))) {
            _ = try engine(ModuleOptions(maxInflight: 0))
        }
    }

    @Test func `maxInflight limits a module's concurrent fetches across hosts`() async throws {
        let hosts = (0..<20).map { "http://h\($0).test/" }
        let site = FakeSite(["http://shop.test/0": .page(hosts)])
        for host in hosts {
            var answer = FakeAnswer.page()
            answer.delayMs = 5
            site.set(host, answer)
        }
        let (engine, _) = try engine(ModuleOptions(scope: .any, maxInflight: 3))
        let summary = try await engine.run(downloader: FakeDownloader(site, lanes: 2))
        #expect(summary.items == 21 && site.busiest <= 3, "\(site.busiest)")
    }

    private struct Mixed: Spider {
        static let name = "mixed"
        var start: [Request] {
            ["plain", "browser", "missing"].map { name in
                var request = Request(stringLiteral: "http://a.test/\(name)")
                request.downloader = name == "plain" ? nil : name
                return request
            }
        }

        func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
            output.emit("\(page.url.path) \(page.text())")
        }
    }

    @Test(arguments: [false, true])
    func `a request is fetched by the downloader that it names`(isKept: Bool) async throws {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(Mixed())
        let sink = KeepingSink()
        try engine.add(sink)
        try engine.use(
            { _ in OwnedAnswer(status: 200, body: Array("rendered".utf8)) }, named: "browser")
        let site = FakeSite(["http://a.test/plain": .text("fetched"), "http://a.test/browser": .text("no")])
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site), store: isKept ? MemoryStore() : nil)
        #expect(sink.lines.sorted() == ["\"/browser rendered\"", "\"/plain fetched\""])
        #expect(summary.notices.contains { $0.message.contains("no downloader is named \"missing\"") })
        #expect(site.count("http://a.test/browser") == 0)
    }
}
