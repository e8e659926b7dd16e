import MocraClient
import MocraFastPathTesting
import TestSupport
import Testing

@Suite("Client: redirects and cookies", .timeLimit(.minutes(5)))
struct ClientRedirectTests {
    @Test(
        "a redirect keeps the request method or changes it to GET, as a browser would",
        arguments: [
            (301, "POST", "GET"), (302, "POST", "GET"), (302, "PUT", "PUT"), (303, "PUT", "GET"),
            (307, "POST", "POST"), (308, "PATCH", "PATCH"),
        ])
    func methods(status: Int, method: String, next: String) async throws {
        let origin = try ScriptedOrigin([
            "/a/b": .redirect(status, to: "c?z=1&y=%7e"), "/a/c?z=1&y=%7e": .html("c"),
        ])
        let response = try await makeClient().send(
            .init(origin.url("/a/b"), method: method, body: .text("body")))
        #expect(
            response.text == "c" && response.redirects.map(\.path) == ["/a/b"] && response.url.path == "/a/c")
        let last = origin.requests[1]
        #expect(last.method == next && last.body == (next == "GET" ? [] : bytes("body")))
        #expect((last.header("content-type") == nil) == (next == "GET"))
    }

    @Test(
        "the client drops credentials at a cross-origin redirect, even if a later one leads back",
        arguments: [false, true])
    func credentials(streams: Bool) async throws {
        let home = Locked("")
        let other = try ScriptedOrigin { _ in .redirect(to: home.value) }
        let origin = try ScriptedOrigin([
            "/": .redirect(to: "/same"),
            "/same": .redirect(to: "http://in:location@127.0.0.1:\(other.port)/"),
            "/back": .html("done"),
        ])
        home.set(origin.url("/back"))
        let client = try makeClient {
            $0.headers = [HeaderField("X-API-Key", "k"), HeaderField("X-Trace", "client's")]
            $0.redirects = .follow(privateHeaders: ["x-tenant"])
        }
        let request = try FetchClient.Request(
            "http://us%40er:p%3Aw@127.0.0.1:\(origin.port)/",
            headers: [
                HeaderField("Cookie", "a=1"), HeaderField("X-Tenant", "t"), HeaderField("x-trace", "own"),
            ])
        let redirects =
            streams ? try await client.stream(request).redirects : try await client.send(request).redirects
        #expect(redirects.count == 3 && !redirects.contains(where: \.hasCredentials))
        let seen = (origin.requests + other.requests).map { request in
            ["authorization", "x-api-key", "cookie", "x-tenant", "x-trace"].compactMap(request.header)
        }
        let all = ["Basic dXNAZXI6cDp3", "k", "a=1", "t", "own"]
        #expect(seen == [all, all, ["own"], ["own"]])
    }

    @Test("the client blocks private addresses, both in the first request and after a redirect")
    func addressPolicy() async throws {
        let inside = try ScriptedOrigin { _ in .html("private") }
        #expect(try await failure { try await FetchClient.shared.get(inside.url()) }.kind == .blocked)
        await FetchClient.shared.shutdown()
        #expect(try await failure { try await FetchClient.shared.stream(inside.url()) }.kind == .blocked)
        // A proxy on loopback stands in for the public site.
        let site = try ScriptedOrigin {
            $0.method == "CONNECT" ? [.send(Script.head(200, []))] : .redirect(to: inside.url())
        }
        var configuration = FetchClient.Configuration.untrustedURLs
        configuration.network.proxy = .init(
            try FetchProxy(site.url(""), isTrusted: true), exceptions: "127.0.0.1")
        let error = try await failure { try await FetchClient(configuration).get("http://public.test/") }
        #expect(
            error.code == "ADDRESS_BLOCKED"
                && error.message.hasSuffix("(redirected from http://public.test/)"))
        #expect(site.requests.count { $0.method == "GET" } == 1 && inside.counts.accepted == 0)
    }

    @Test("the client does not follow redirect loops, unsafe targets or redirects that its policy forbids")
    func refusals() async throws {
        let mock = MockFetcher()
        let targets = [
            "loop": "/loop", "down": "http://a.test/end", "file": "file:///a", "away": "//b.test/",
        ]
        for (path, target) in targets { try mock.always("https://a.test/\(path)", .redirect(to: target)) }
        try mock.on("https://a.test/nowhere", .response(302))
        try mock.on("http://a.test/end", .text("end"))
        let client = try FetchClient(mock: mock)
        let loop = try await failure {
            try await client.get("https://a.test/loop", redirects: .follow(max: 3))
        }
        #expect(loop.code == "REDIRECT_LIMIT" && mock.requests.count == 4)
        #expect(try await failure { try await client.get("https://a.test/down") }.code == "REDIRECT_INSECURE")
        #expect(try await failure { try await client.get("https://a.test/file") }.code == "REDIRECT_INVALID")
        #expect(
            try await client.get("https://a.test/down", redirects: .follow(allowsDowngrade: true)).text
                == "end")
        #expect(try await client.get("https://a.test/loop", redirects: .manual).status == 302)
        #expect(try await client.get("https://a.test/away", redirects: .sameOrigin).status == 302)
        #expect(try await client.get("https://a.test/nowhere").status == 302)
        #expect(mock.unexpectedRequests.isEmpty)
    }

    @Test("the cookie jar stores cookies from every redirect, and sends each only to its own site")
    func cookies() async throws {
        func setting(_ cookies: [String], to location: String) -> MockAnswer {
            .response(
                302,
                headers: cookies.map { HeaderField("Set-Cookie", $0) } + [HeaderField("Location", location)])
        }
        let (mock, jar) = (MockFetcher(), FetchCookieJar())
        try mock.always(
            "https://a.test/in", setting(["id=1; Secure", "planted=1; Domain=b.test"], to: "/home"))
        try mock.always("https://a.test/home", setting(["old=; Max-Age=0"], to: "https://b.test/"))
        try mock.always("https://b.test/", .response())
        try jar.set("old=0", from: "https://a.test/")
        var configuration = FetchClient.Configuration.untrustedURLs
        configuration.cookies = jar
        _ = try await FetchClient(mock: mock, configuration).get(
            "https://a.test/in", headers: [HeaderField("Cookie", "own=2")])
        #expect(mock.requests.map { $0.header("cookie") } == ["own=2; old=0", "own=2; old=0; id=1", nil])
        #expect(try jar.header(for: "https://a.test/") == "id=1")
        #expect(try jar.header(for: "http://a.test/") == nil)
        _ = try await FetchClient(mock: mock).get("https://a.test/in")
        #expect(mock.requests.dropFirst(3).map { $0.header("cookie") } == [nil, nil, nil])
        #expect(throws: FetchError.self) { try jar.set("a=1; Secure", from: "http://a.test/") }
        jar.removeAll()
        #expect(try jar.header(for: "https://a.test/") == nil)
    }

    @Test("only requests configured for a Unix socket use it, and their redirects are not followed")
    func unixSockets() async throws {
        let directory = try TemporaryDirectory()
        let paths = [directory.file("a.sock"), directory.file("b.sock")]
        let nginx = try await onThread {
            let directives = """
                listen unix:\(paths[0]); listen unix:\(paths[1]);
                location / { return 200 "$server_addr $host"; } location /moved { return 302 /; }
                """
            return try NginxServer([NginxSite(.directives(directives))])
        }
        let client = try makeClient { $0.network.window = isNative ? FetchWindow() : nil }
        var request = try FetchClient.Request(nginx.url())
        for path in [paths[0], nil, paths[1], paths[0]] {
            request.unixSocket = path
            #expect(
                try await client.send(request).text == (path.map { "unix:\($0)" } ?? "127.0.0.1")
                    + " 127.0.0.1")
        }
        let guarded = try makeClient { ($0.network.addressPolicy, $0.unixSocket) = (.publicOnly, paths[0]) }
        #expect(try await guarded.get("http://sidecar.test/").text == "unix:\(paths[0]) sidecar.test")
        #expect(try await guarded.get("http://sidecar.test/moved").status == 302)
        request.unixSocket = directory.file("missing.sock")
        let missing = try await failure { try await client.send(request) }
        #expect(missing.code == "CONNECT_REFUSED" && missing.message.contains("missing.sock"))
        request.unixSocket = directory.file(String(repeating: "x", count: 108))
        #expect(try await failure { try await client.send(request) }.kind == .config)
        withExtendedLifetime(nginx) {}
    }
}
