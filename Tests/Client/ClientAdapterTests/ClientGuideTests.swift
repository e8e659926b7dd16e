// Compiles the Swift examples of docs/http-client.md.
import Foundation
import MocraClientFoundation
import MocraFastPathTesting
import TestSupport
import Testing

@Suite("Guides: HTTP client")
struct ClientGuideTests {
    private struct Item: Codable {}

    private struct Grant: Decodable {
        let token: String
        let seconds: Int
    }

    private func configure(token: String) throws -> FetchClient {
        var configuration = FetchClient.Configuration.internalServices
        configuration.headers = [.bearer(token)]
        configuration.cookies = FetchCookieJar()
        configuration.network.caFile = "ca.pem"
        configuration.network.proxy = try FetchProxy.fromEnvironment()
        let client = try FetchClient(configuration)
        return client
    }

    private func authenticate(_ configuration: inout FetchClient.Configuration, credentials: FetchClient.Body)
        throws
    {
        let login = try FetchClient(.internalServices)
        let tokens = try BearerAuthentication(origin: "https://api.example.org") {
            let response = try await login.post("https://login.example.org/token", body: credentials)
            let grant = try response.requireSuccess().json(Grant.self)
            return .init(grant.token, lifetime: .seconds(grant.seconds))
        }
        configuration.middleware = [tokens]
    }

    private func call(_ client: FetchClient, url: URL, path: String) async throws {
        let found = try await client.get("http://catalogue/items", query: ["q": "tea"])
        let items = try found.requireSuccess().json([Item].self)
        _ = try await client.post(url, body: .json(items))
        _ = try await client.post(url, body: .form(["q": "tea"]))
        _ = try await client.post(url, body: .multipart([.field("name", "tea"), .file("photo", path: path)]))
        _ = try await client.put(url, body: .file(path), timeout: .seconds(600))

        let archive = try await client.stream(url).requireSuccess()
        for try await chunk in archive.body { print(chunk.count) }
        print(archive.trailers ?? [])

        for try await event in try client.events(.init(url), reconnectsMax: 5) {
            print(event.type, try event.json(Item.self))
        }

        let saved = try await client.download(url, to: path, bytesMax: 1 << 30)
        print(saved.bytes)

        var request = try FetchClient.Request("http://sidecar/health")
        request.unixSocket = "sidecar.sock"
        print(try await client.send(request).status)
    }

    @Test("the client guide's mock example passes")
    func mocking() async throws {
        let mock = MockFetcher()
        try mock.on("http://catalogue/items", .failure(.reset), .redirect(to: "/v2/items"))
        try mock.on("http://catalogue/v2/items", .text("[]"))
        var configuration = FetchClient.Configuration.internalServices
        configuration.retry.schedule = .none
        let client = try FetchClient(mock: mock, configuration)
        #expect(try await client.get("http://catalogue/items").json([Item].self).isEmpty)
        #expect(mock.requests.count == 3)
    }

    @Test("the client guide's examples match code that is compiled")
    func isCompiled() throws {
        let service = TestData.packageRoot + "/examples/link-service/Sources/link-service/Main.swift"
        let middleware = TestData.packageRoot + "/Tests/Client/ClientTests/ClientMiddlewareTests.swift"
        let limiter = TestData.packageRoot + "/Tests/Client/ClientTests/OriginLimiterTests.swift"
        let files = [#filePath, service, middleware, limiter]
        let code = try files.map(readText).joined().filter { !$0.isWhitespace }
        let text = try readText(TestData.packageRoot + "/docs/http-client.md")
        let blocks = text.components(separatedBy: "```swift\n").dropFirst()
        try #require(!blocks.isEmpty)
        for block in blocks where !block.hasPrefix("// swift-tools-version") {
            let example = block.components(separatedBy: "```")[0]
            #expect(code.contains(example.filter { !$0.isWhitespace }), "not compiled: \(example)")
        }
    }
}
