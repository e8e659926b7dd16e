import MocraClient
import MocraFastPathTesting
import TestSupport
import Testing

/// A middleware that sends an attempt twice.
struct BearerTokens: FetchMiddleware {
    /// Returns the cached token, or a new one if that is the rejected one.
    let token: @Sendable (_ rejected: String?) async throws -> String

    func intercept(_ attempt: FetchClient.Attempt) async throws -> FetchClient.Reply {
        func send(with token: String) async throws -> FetchClient.Reply {
            var attempt = attempt
            attempt.headers.append(.bearer(token))
            return try await attempt.send()
        }
        let cached = try await token(nil)
        let reply = try await send(with: cached)
        return reply.status == 401 ? try await send(with: token(cached)) : reply
    }
}

// The example of docs/http-client.md.
struct Signatures: FetchMiddleware {
    let sign: @Sendable (_ head: String, _ body: [UInt8]?) -> String

    func intercept(_ attempt: FetchClient.Attempt) async throws -> FetchClient.Reply {
        var attempt = attempt
        let signature = sign("\(attempt.method) \(attempt.target)", attempt.body)
        attempt.headers.append(HeaderField("X-Signature", signature))
        return try await attempt.send()
    }
}

@Suite("Client: middleware and transports", .timeLimit(.minutes(5)))
struct ClientMiddlewareTests {
    private let url = "https://a.test/"
    private let mock = MockFetcher()
    private let tokens = BearerTokens { $0 == nil ? "old" : "new" }

    private func client(_ middleware: any FetchMiddleware...) throws -> FetchClient {
        var configuration = FetchClient.Configuration.internalServices
        configuration.retry.schedule = .none
        configuration.middleware = middleware
        return try FetchClient(mock: mock, configuration)
    }

    @Test(
        "after a 401, the bearer token is refreshed and the request is resent with its body",
        arguments: [false, true])
    func refresh(streams: Bool) async throws {
        let origin = try ScriptedOrigin {
            .response($0.header("authorization") == "Bearer new" ? 200 : 401, body: $0.body)
        }
        let client = try makeClient { $0.middleware = [tokens] }
        let request = try FetchClient.Request(
            origin.url(), method: "POST", body: .once(sequence([[1], [2]]), length: 2))
        let body =
            try await streams ? client.stream(request).body.collect(upTo: 9) : client.send(request).body
        #expect(body == [1, 2])
        #expect(origin.requests.map { $0.header("authorization") } == ["Bearer old", "Bearer new"])
    }

    @Test("signing middleware signs each retry and redirect, until a redirect leaves the origin")
    func signing() async throws {
        try mock.on(url, method: "PUT", .failure(.reset), .redirect(to: "/b?c"), .response(200))
        try mock.on(url + "b?c", method: "PUT", .redirect(to: "https://b.test/"))
        try mock.on("https://b.test/", method: "PUT", .redirect(to: url))
        _ = try await client(tokens, Signatures { "\($0) \($1 ?? [])" }).put(url, body: .bytes([7]))
        let signatures = ["PUT / [7]", "PUT / [7]", "PUT /b?c [7]", nil, nil]
        #expect(mock.requests.map { $0.header("x-signature") } == signatures)
        #expect(mock.requests.map { $0.header("authorization") == nil } == signatures.map { $0 == nil })
    }

    @Test("the client neither retries a middleware's own error nor resends a consumed body")
    func failures() async throws {
        try mock.on(url, method: "POST", .response(401), .response(401))
        let refused = FetchError(kind: .connect, code: "CONNECT_REFUSED", message: "no", isRetryable: true)
        let failing = BearerTokens { if $0 == nil { "old" } else { throw refused } }
        let error = try await failure { try await client(failing).post(url, retry: .anyMethod) }
        #expect(error.code == "MIDDLEWARE")
        #expect(error.isRetryable)
        #expect(error.underlying as? FetchError == refused)
        let large = FetchClient.Body.once(sequence([noise(2 << 20)]))
        #expect(try await failure { try await client(tokens).post(url, body: large) }.code == "MIDDLEWARE")
        #expect(mock.requests.count == 2)
    }

    @Test("a client with middleware still blocks requests to private addresses")
    func guarded() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let client = try makeClient {
            $0.network.addressPolicy = .publicOnly
            $0.middleware = [tokens]
        }
        #expect(try await failure { try await client.get(origin.url()) }.kind == .blocked)
        #expect(origin.counts.accepted == 0)
    }

    @Test("a client with a custom transport handles redirects and size limits, but refuses an IP policy")
    func transport() async throws {
        var configuration = FetchClient.Configuration.internalServices
        configuration.bodyBytesMax = 5
        let client = try FetchClient(configuration, transport: mock)
        try mock.on(url, .redirect(to: "/"), .text("whole"), .text("piece"), .text("larger"))
        #expect(try await client.get(url).text == "whole")
        #expect(try await client.stream(url).body.collect(upTo: 9) == bytes("piece"))
        #expect(try await failure { try await client.stream(url) }.kind == .tooLarge)
        await client.shutdown()
        #expect(try await failure { try await client.get(url) }.code == "CLOSED")
        #expect(try await failure { try FetchClient(.untrustedURLs, transport: mock) }.kind == .config)
    }
}
