import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct SessionDecisionTests {
    private static let form =
        "<title>Log in</title><form action=/login><input name=user><input type=password name=word>"

    private func url(_ path: String) throws -> WebURL { try WebURL(path, base: try WebURL("http://a.test/")) }

    /// The rows form one crawl, so the detector learns about the site from the earlier ones.
    @Test("session expiry detection tells responses that demand a login from ordinary ones")
    func signsOfAnExpiredSession() throws {
        let module = try CompiledModule(SpiderModule(spider: OneStepSpider()))
        let watch = LoginWatch([module], hasSession: [false], marks: RunMarks([]) { _ in })
        func row(
            _ path: String, from source: String? = nil, _ status: Int, _ content: String,
            _ expected: SessionInspector.Sign,
            _ change: (inout PendingRequest) -> Void = { _ in }
        ) throws {
            var page = PendingRequest(
                request: Request(try url(path)), moduleIndex: 0, nodeIndex: 0, parent: try url("/"))
            page.request.headers = [HeaderField("Authorization", "Bearer 1")]
            page.redirectChain = try source.map { [try url($0)] } ?? []
            change(&page)
            let field =
                status == 200 ? HeaderField("Content-Type", "text/html") : HeaderField("Location", content)
            let answer = OwnedAnswer(status: status, headers: [field], body: Array(content.utf8))
            let response = Response(Download(answer), pending: page, depth: 1, fetchMs: 0, fetchedAt: .now())
            let sign = SessionInspector(watch: watch, page: page, scope: .any, login: nil).sign(of: response)
            #expect(sign == expected, "\(path)")
        }
        try row("/page", 200, "<p>Text", .ordinary)
        try row("/moved", 301, "/new", .ordinary)
        try row("/first", 302, "/target", .probe([]))
        try row("/second", 302, "/target", .probe([.loginProbe, .duplicate]))
        try row("/target", from: "/second", 200, "<p>Text", .duplicate) {
            $0.request.work = RequestWork(.duplicate)
        }
        try row("/third", 302, "/target", .ordinary)
        try row("/expired", 302, "/login", .probe(.loginProbe))
        try row("/login", from: "/expired", 200, Self.form, .reachedLogin)
        try row("/later", 302, "/login", .loggedOut)
        try row("/in-place", 200, Self.form, .loggedOut)
        try row("/refresh", 200, "<meta http-equiv=refresh content='0;url=/login'>", .loggedOut)
        try row("/logout", 302, "/login", .ordinary)
        try row("/guest", 302, "/login", .ordinary) { $0.request.headers = [] }
        try row("/seed", 302, "/login", .ordinary) { $0.parent = nil }
        try row("/second-seed", 302, "/login", .loggedOut) { $0.parent = nil }
        try row("/basic", 302, "/login", .ordinary) { $0.request.headers[0].value = "Basic YTpi" }
        for (content, sign) in [(Self.form, SessionInspector.Sign.rejected), ("<p>Hello", .signedIn)] {
            try row("/login", 200, content, sign) {
                ($0.request.method, $0.request.work) = ("POST", RequestWork(.login))
            }
        }
    }

    @Test("a page that needs a login is retried after a new login, unless recent logins did not help")
    func refusalsUnderALogin() {
        func row(_ name: Comment, _ expected: AccessMachine.Action, _ change: (inout AccessMachine) -> Void) {
            var machine = AccessMachine(
                isOwnLogin: false, wasLoginUsed: false, refusals: 0, isLoggedOut: true, hasErrorStatus: false,
                isRepeatable: true)
            change(&machine)
            #expect(machine.action(isRenewed: !machine.isLastAttempt) == expected, name)
        }
        row("an old login", .retry) { _ in }
        row("a page of a search", .loginRequired) { $0.isRepeatable = false }
        row("its own, unused login", .loginRequired) { $0.isOwnLogin = true }
        row("its own login, used up by others", .retry) { ($0.isOwnLogin, $0.wasLoginUsed) = (true, true) }
        row("too often", .loginRequired) { $0.refusals = 3 }
        row("401 after its own login", .forbidden) {
            ($0.isOwnLogin, $0.wasLoginUsed, $0.isLoggedOut, $0.hasErrorStatus) = (true, true, false, true)
        }
        row("401 after others' logins", .undecided) {
            ($0.refusals, $0.isLoggedOut, $0.hasErrorStatus) = (3, false, true)
        }
        row("the module's check", .stillLoggedOut) { ($0.isOwnLogin, $0.isLoggedOut) = (true, false) }
    }

    @Test("only links that continue a site search stay tied to that search's session")
    func requestsThatContinueASearch() throws {
        let modules = [try CompiledModule(SpiderModule(spider: OneStepSpider()))]
        let flow = SearchFlow(modules, RequestOwnership(modules, hasSession: [true], isEnabled: true))
        let table:
            [(page: String, traits: RequestWork.Traits, link: String, continues: Bool, repeats: Bool)] = [
                ("/results", .holdsSession, "/results?page=2", true, false),
                ("/results", .holdsSession, "/show?row=3", true, false),
                ("/wait", .holdsSession, "/results", true, false),
                ("/results", .holdsSession, "/product/oats", false, false),
                ("/results", .holdsSession, "http://b.test/results?page=2", false, false),
                ("/results", [.holdsSession, .login], "/results?page=2", false, false),
                ("/find?q=oats", .search, "/find?q=oats&page=2", false, false),
                ("/find?q=oats", .search, "/find?page=2", true, true),
                ("/find?q=oats", [.search, .uncached], "/find?page=2", true, false),
                ("/find?q=oats", [], "/find?page=2", false, false),
            ]
        for row in table {
            var request = Request(try url(row.page))
            request.work = RequestWork(salt: 7, row.traits)
            var output = NodeOutput.requests([Request(try url(row.link))])
            flow.pass(
                on: Response(try FixturePage(request.url.href, html: "<p>"), request), to: &output, module: 0,
                node: 0)
            #expect(output.requests[0].has(.holdsSession) == row.continues, "\(row)")
            #expect(output.notes[flag: .continuesSharedSearch] == row.repeats, "\(row)")
        }
    }
}
