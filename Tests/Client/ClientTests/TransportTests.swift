import MocraFastPathTesting
import TestSupport
import Testing

@testable import MocraClient

/// A user's transport that sends each response in chunks of one byte.
private struct BytewiseTransport: FetchTransport {
    private struct Body: BodySource {
        let rest: Locked<[UInt8]>
        var ending: TransferEnding { TransferEnding() }

        func next() -> [UInt8]? {
            let bytes = rest.value
            rest.set(Array(bytes.dropFirst()))
            return bytes.first.map { [$0] }
        }

        func cancel() { rest.set([]) }
    }

    let mock: MockFetcher
    var addressPolicy = AddressPolicy.any

    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        var request = request
        request.bodyBytesMax = nil
        var head = try await mock.response(for: request)
        let body = Body(rest: Locked(exchange(&head.body, with: [])))
        return OpenedResponse(head: head, isDecoded: false, source: body)
    }

    func shutdown() {}
}

@Suite("Client: what every transport does", .timeLimit(.minutes(5)))
struct TransportTests {
    @Test("a user's transport streams, and gets the client's redirects, retries and size limit")
    func own() async throws {
        let (mock, url) = (MockFetcher(), "https://a.test/")
        try mock.on(url, .failure(.reset), .redirect(to: "/"), .text("12345"), .text("ab"), .text("123456"))
        var configuration = FetchClient.Configuration.internalServices
        configuration.bodyBytesMax = 5
        configuration.retry.schedule = .none
        let client = try FetchClient(configuration, transport: BytewiseTransport(mock: mock))
        #expect(try await client.get(url).text == "12345")
        #expect(try await client.stream(url).body.reduce([]) { $0 + [$1] } == [[97], [98]])
        #expect(try await failure { try await client.get(url) }.kind == .tooLarge)
    }

    @Test("the preset for untrusted URLs takes only a transport that declares an address guard")
    func declaredGuard() async throws {
        var transport = BytewiseTransport(mock: MockFetcher())
        let error = try await failure { try FetchClient(.untrustedURLs, transport: transport) }
        #expect(error.kind == .config && error.message.contains("addressPolicy"))
        transport.addressPolicy = .publicOnly
        #expect(throws: Never.self) { try FetchClient(.untrustedURLs, transport: transport) }
    }

    @Test(
        "a private address gets no connection, however the URL names it",
        arguments: ["localhost", "a.localhost.", "a.test", "0x7f.1", "[::ffff:127.0.0.1]"])
    func privateHosts(host: String) async throws {
        let inside = try ScriptedOrigin { _ in .html("private") }
        var configuration = FetchClient.Configuration.untrustedURLs
        configuration.network.resolve = ["a.test:*:127.0.0.1"]
        let error = try await failure {
            try await FetchClient(configuration).get("http://\(host):\(inside.port)/")
        }
        #expect(error.code == "ADDRESS_BLOCKED")
        #expect(inside.counts.accepted == 0)
    }

    @Test(
        "a host is reached at the address that was looked up, under its own name",
        arguments: ["a.test", "a.test.", "xn--bcher-kva.test", "a_b.test"])
    func names(host: String) async throws {
        let origin = try ScriptedOrigin { .html($0.header("host") ?? "") }
        let client = try makeClient { $0.network.resolve = ["\(host):*:127.0.0.2,127.0.0.1"] }
        #expect(try await client.post("http://\(host):\(origin.port)/").text == "\(host):\(origin.port)")
    }

    @Test("a target keeps its escapes beside characters that only the URL Standard allows")
    func targets() async throws {
        let origin = try ScriptedOrigin { .html($0.target) }
        let sent = try await makeClient().get(origin.url("//a%2Fb|c?q[]=%20%")).text
        #expect(sent == (isNative ? "//a%2Fb|c?q[]=%20%" : "//a%2Fb%7Cc?q%5B%5D=%20%25"))
    }

    @Test("a response without a body may name a content coding", arguments: [("HEAD", 200), ("GET", 304)])
    func emptyEncoded(method: String, status: Int) async throws {
        let head = Script.head(status, [("Content-Encoding", "gzip"), ("Content-Length", "9")])
        let origin = try ScriptedOrigin { _ in [.send(head)] }
        let response = try await makeClient().send(.init(origin.url(), method: method))
        #expect(response.body.isEmpty && response.header("content-length") == "9")
    }

    @Test("a call waits for a busy pool for longer than the connect timeout")
    func busyPool() async throws {
        let origin = try ScriptedOrigin { [.pause(ms: $0.index == 0 ? 2_500 : 0)] + .html("done") }
        let client = try makeClient {
            $0.network.poolPerHost = 1
            $0.network.connectTimeoutMs = 2_000
            $0.retry = .never
        }
        async let first = client.get(origin.url())
        #expect(try await eventually { origin.requests.count == 1 })
        #expect(try await [client.get(origin.url()), first].map(\.text) == ["done", "done"])
        #expect(origin.counts.accepted == 1)
    }

    @Test(
        "calls that time out behind a busy pool do not make it larger", arguments: [false, true])
    func timeoutInPool(atFirstByte: Bool) async throws {
        let origin: ScriptedOrigin = try ScriptedOrigin { _ in [.hold] }
        let client: FetchClient = try makeClient {
            $0.network.poolPerHost = 1
            $0.retry = .never
        }
        let first: Task<FetchClient.Response, any Error> = Task { try await client.get(origin.url()) }
        defer { first.cancel() }
        #expect(try await eventually { origin.requests.count == 1 })
        var request: FetchClient.Request = try FetchClient.Request(origin.url(), timeout: .milliseconds(500))
        if atFirstByte { request.firstByteTimeout = .milliseconds(250) }
        for _ in 0..<3 { _ = try await failure { [request] in try await client.send(request) } }
        #expect(origin.counts.accepted == 1)
    }

    @Test("a request has only the caller's headers and the defaults", arguments: [false, true])
    func sentHeaders(isHTTP2: Bool) async throws {
        let origin: ScriptedOrigin = try ScriptedOrigin { _ in .response() }
        let nginx: NginxServer? = isHTTP2 ? try await http2Front(of: origin) : nil
        _ = try await makeTLSClient().get(nginx?.url() ?? origin.url(), headers: [HeaderField("X-A", "1")])
        let lines: ArraySlice<Substring> = origin.requests[0].head.split(whereSeparator: \.isNewline)
            .dropFirst()
        let names: Set<String> = Set(lines.map { line in line.prefix { $0 != ":" }.lowercased() })
        #expect(
            names.subtracting(["connection"]) == ["host", "user-agent", "accept", "accept-encoding", "x-a"])
        withExtendedLifetime(nginx) {}
    }

    @Test("a certificate must come from a trusted authority, and name the host")
    func certificates() async throws {
        let nginx = try await http2Front(of: ScriptedOrigin([:]), directives: "return 204;")
        #expect(try await failure { try await makeClient().get(nginx.url()) }.code == "TLS_UNTRUSTED")
        #expect(try await makeClient { $0.network.verifyTLS = false }.get(nginx.url()).status == 204)
        let (authority, other) = try await onThread {
            let authority = try TestAuthority()
            let own = try authority.certificate("own", names: "DNS:a.test")
            return (authority, try NginxServer([NginxSite(.directives("return 204;"), certificate: own)]))
        }
        let client = try makeClient {
            $0.network.caFile = authority.rootPath
            $0.network.resolve = ["a.test:*:127.0.0.1", "b.test:*:127.0.0.1"]
        }
        #expect(try await client.get(other.url(host: "a.test")).status == 204)
        #expect(try await failure { try await client.get(other.url(host: "b.test")) }.code == "TLS_NAME")
        withExtendedLifetime((nginx, authority)) {}
    }

    @Test("a call goes through an HTTP or SOCKS proxy", arguments: [false, true])
    func proxies(socks: Bool) async throws {
        let nginx = try await http2Front(of: ScriptedOrigin([:]), directives: "return 204;")
        let proxy = try await onThread {
            try socks ? ProxyServer(.microsocks) : ProxyServer(.tinyproxy, username: "a", password: "b")
        }
        let rules = FetchProxyRules(
            try FetchProxy((socks ? "socks5://" : "a:b@") + "127.0.0.1:\(proxy.port)"))
        #expect(try await makeTLSClient { $0.network.proxy = rules }.get(nginx.url()).status == 204)
        try await onThread { proxy.stop() }
        let error = try await failure {
            try await makeTLSClient { $0.network.proxy = rules }.get(nginx.url())
        }
        #expect(error.code == "PROXY_CONNECT")
        withExtendedLifetime(nginx) {}
    }

    @Test(
        "a cookie's domain may be its site, but no public suffix",
        arguments: [
            ("a.shop.co.uk", "shop.co.uk", true), ("a.shop.co.uk", "co.uk", false),
            ("a.b.test", "test", false),
            ("a.github.io", "github.io", false), ("a.b.ck", "b.ck", false), ("a.www.ck", "www.ck", true),
            ("a.b.xn--55qx5d.cn", "xn--55qx5d.cn", false), ("a.b.test", "b.test", true),
        ])
    func suffixes(host: String, domain: String, isShared: Bool) throws {
        let jar = FetchCookieJar()
        try? jar.set("a=1; Domain=\(domain)", from: "https://\(host)/")
        #expect(try jar.header(for: "https://other.\(domain)/") == (isShared ? "a=1" : nil))
    }

    @Test(
        "Basic credentials are padded",
        arguments: [("", "YTo="), ("b", "YTpi"), ("b\u{FF}", "YTpiw78="), ("bc", "YTpiYw==")])
    func basic(password: String, encoded: String) {
        #expect(HeaderField.basic(user: "a", password: password).value == "Basic " + encoded)
    }

    #if Client && os(Linux)
    @Test("both transports take the same addresses for public")
    func sameAddresses() throws {
        // Every prefix of 16 bits, since only the C core may have a range, and each bit of each known range.
        var addresses: [[UInt8]] = (0..<65_536).flatMap { prefix in
            let start = [UInt8(prefix >> 8), UInt8(prefix & 255)]
            let isSampled = prefix % 61 == 0 || TestSize.isFull
            return isSampled ? [start + [0, 1], start + repeatElement(1, count: 14)] : []
        }
        for text in PublicAddresses.special + PublicAddresses.exceptions
            + PublicAddresses.embedding.map(\.range)
        {
            let start = try #require(AddressRange(text)).bytes
            addresses.append(start)
            for bit in 0..<(8 * start.count) {
                addresses.append(start)
                addresses[addresses.count - 1][bit / 8] ^= 0x80 >> (bit % 8)
            }
        }
        let texts: [String] = addresses.map { bytes in
            guard bytes.count == 16 else { return bytes.map { String($0) }.joined(separator: ".") }
            return (0..<8).map { Array(bytes[(2 * $0)...][..<(2 * $0 + 2)]).hexadecimal }.joined(
                separator: ":")
        }
        #expect(texts.filter { InternetAddress($0)?.isPublic != PublicAddresses.contain($0) } == [])
    }
    #endif
}
