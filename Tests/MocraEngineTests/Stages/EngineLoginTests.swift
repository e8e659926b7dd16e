// Tests logins: sharing one between pages, renewing expired sessions, and wrong passwords.

import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A server that requires a session, and expires each session after a number of pages.
private final class Members: Sendable {
    struct State {
        var logins = 0
        /// The number of pages left for each session.
        var sessions: [String: Int] = [:]
        var refused = 0
        var running = 0
        var loginsAtOnce = 0
    }

    let state = Mutex(State())
    let pages: Int
    let pagesPerSession: Int
    let takesToken: Bool
    let forbidden: @Sendable (Int) -> Bool

    init(
        pages: Int, pagesPerSession: Int, takesToken: Bool = false,
        forbidden: @escaping @Sendable (Int) -> Bool = { _ in false }
    ) {
        (self.pages, self.pagesPerSession, self.takesToken) = (pages, pagesPerSession, takesToken)
        self.forbidden = forbidden
    }

    var downloader: FunctionDownloader {
        FunctionDownloader(lanes: 2) { [self] request throws(FetchError) in
            func header(_ name: String) -> String? {
                request.headers.first { $0.name.lowercased() == name }?.value
            }
            let path = request.url.path
            if path == "/robots.txt" { return OwnedAnswer(status: 404) }
            if path == "/login" {
                state.withLock { state in
                    state.running += 1
                    state.loginsAtOnce = max(state.loginsAtOnce, state.running)
                }
                for _ in 0..<50 { await Task.yield() }
                let right = request.body == Array("pw=right".utf8)
                return state.withLock { state in
                    state.running -= 1
                    state.logins += 1
                    guard right else { return OwnedAnswer(status: 403) }
                    let session = "s\(state.logins)"
                    state.sessions[session] = pagesPerSession
                    if takesToken { return OwnedAnswer(status: 200, body: Array(session.utf8)) }
                    return OwnedAnswer(
                        status: 302,
                        headers: [
                            HeaderField("Set-Cookie", "sid=\(session); Path=/"),
                            HeaderField("Location", "/in"),
                        ])
                }
            }
            let session =
                takesToken
                ? header("authorization").map { String($0.dropFirst(7)) }
                : header("cookie")?.split(separator: "=").last.map { String($0) }
            if let page = Int(path.dropFirst()), forbidden(page) { return OwnedAnswer(status: 401) }
            return state.withLock { state in
                guard let session, let left = state.sessions[session], left > 0 else {
                    state.refused += 1
                    return OwnedAnswer(status: 401)
                }
                if path != "/in" { state.sessions[session] = left - 1 }
                let links = (0..<pages).map { "<a href=/\($0)>x</a>" }.joined()
                return OwnedAnswer(
                    status: 200, headers: [HeaderField("Content-Type", "text/html")],
                    body: Array((path == "/" ? links : String(path)).utf8))
            }
        }
    }
}

private struct Reader: Spider {
    static let name = "reader"
    var password = "right"
    var usesToken = false
    var hangs = false
    var start: [Request] { ["http://forum.test/"] }
    var login: (any MocraEngine.Login)? { Login(password: password, usesToken: usesToken, hangs: hangs) }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        output.emit(String(page.url.path))
        output.follow(page.links())
    }

    struct Refused: Error {}

    struct Login: MocraEngine.Login {
        let password: String
        let usesToken: Bool
        let hangs: Bool

        func signIn(_ client: LoginClient) async throws -> [HeaderField] {
            while hangs, !Task.isCancelled { await Task.yield() }
            var request: Request = "http://forum.test/login"
            (request.method, request.body) = ("POST", Array("pw=\(password)".utf8))
            let answer = try await client.fetch(request)
            guard answer.isSuccess else { throw Refused() }
            return usesToken ? [HeaderField("Authorization", "Bearer \(answer.text())")] : []
        }
    }
}

@Suite("Modules that sign in", .timeLimit(.minutes(3)))
struct EngineLoginTests {
    private func engine(_ reader: Reader) throws -> (Engine, KeepingSink) {
        let engine = try Engine(
            configuration: quickConfiguration { $0.crawler.moduleTurnMs = reader.hangs ? 1_000 : 60_000 })
        try engine.register(reader)
        let sink = KeepingSink()
        try engine.add(sink)
        return (engine, sink)
    }

    @Test(arguments: [false, true], [false, true])
    func `an expired session causes a single new login, which all waiting pages share`(
        token: Bool, isKept: Bool
    ) async throws {
        let forum = Members(pages: 60, pagesPerSession: 25, takesToken: token)
        let (engine, sink) = try engine(Reader(usesToken: token))
        let summary = try await engine.run(
            RunOptions(), downloader: forum.downloader, store: isKept ? MemoryStore() : nil)
        #expect(summary.outcome == .completed && summary.items == 61 && summary.pages == 61)
        #expect(sink.lines.count == 61 && summary.ledger.isBalanced)
        forum.state.withLock { state in
            // 61 pages at 25 per session need three logins.
            #expect(state.logins == 3 && state.loginsAtOnce == 1)
        }
    }

    @Test func `a wrong password ends the run, and a resume with the right one completes`() async throws {
        let store = MemoryStore()
        let forum = Members(pages: 5, pagesPerSession: 100)
        let (first, _) = try engine(Reader(password: "wrong"))
        await #expect {
            _ = try await first.run(
                RunOptions(), downloader: forum.downloader, store: Reopened(store))
        } throws: { error in
            guard case .moduleStep(module: "reader", step: "login", _) = error as? EngineError else {
                return false
            }
            return true
        }
        #expect(forum.state.withLock { $0.logins } == 1, "a wrong password is not tried again")
        let (second, _) = try engine(Reader())
        let summary = try await second.run(
            RunOptions(), downloader: forum.downloader, store: Reopened(store))
        #expect(summary.outcome == .completed && summary.ledger.done == 6 && summary.ledger.dead == 0)
    }

    @Test func `a resumed run logs in again`() async throws {
        let store = MemoryStore()
        let forum = Members(pages: 30, pagesPerSession: 1_000)
        let (first, _) = try engine(Reader())
        let stopper = Task {
            while await first.progress().counters.pages < 5 { await Task.yield() }
            first.stop()
        }
        let begun = try await first.run(
            RunOptions(), downloader: forum.downloader, store: Reopened(store))
        await stopper.value
        let (second, _) = try engine(Reader())
        let summary = try await second.run(
            RunOptions(), downloader: forum.downloader, store: Reopened(store))
        // On a busy machine the first run may have fetched every page.
        let logins = begun.ledger.done == 31 ? 1 : 2
        #expect(summary.ledger.done == 31 && forum.state.withLock { $0.logins } == logins)
    }

    @Test func `a login that hangs ends the run`() async throws {
        let forum = Members(pages: 5, pagesPerSession: 100)
        let (engine, _) = try engine(Reader(hangs: true))
        await #expect(throws: EngineError.self) {
            try await engine.run(RunOptions(), downloader: forum.downloader, store: nil)
        }
    }

    /// Every third page is forbidden even with a valid session.
    @Test
    func `pages that are forbidden even with a valid session do not each cause a new login`() async throws {
        let forum = Members(pages: 90, pagesPerSession: 1_000, forbidden: { $0 % 3 == 0 })
        let (engine, sink) = try engine(Reader())
        let summary = try await engine.run(RunOptions(), downloader: forum.downloader, store: nil)
        #expect(summary.outcome == .completed && sink.lines.count == 61 && summary.pages == 91)
        #expect(forum.state.withLock { $0.logins } <= 10)
    }

    @Test("pages that need a new login are dead-lettered once the limit on logins is reached")
    func pagesRefusedAtTheLoginLimitBecomeDeadLetters() async throws {
        let forum = Members(pages: 300, pagesPerSession: 25)
        let (engine, sink) = try engine(Reader())
        let summary = try await engine.run(RunOptions(), downloader: forum.downloader, store: MemoryStore())
        #expect(summary.ledger.dead > 0 && summary.ledger.isBalanced)
        #expect(sink.lines.count + summary.ledger.dead == 301)
    }

    @Test func `a login that succeeds but unlocks no page is repeated at most once`() async throws {
        let forum = Members(pages: 5, pagesPerSession: 0, takesToken: true)
        let (engine, _) = try engine(Reader(usesToken: true))
        let summary = try await engine.run(RunOptions(), downloader: forum.downloader, store: nil)
        #expect(summary.outcome == .completed && summary.statusClasses[4] == 1)
        #expect(forum.state.withLock { $0.logins } <= 2)
    }
}
