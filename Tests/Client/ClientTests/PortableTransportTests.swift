#if Portable
import Dispatch
import TestSupport
import Testing

@testable import MocraClient

@Suite("Client: the portable transport", .timeLimit(.minutes(5)))
struct PortableTransportTests {
    @Test("a setting that the transport cannot honour is refused by its name")
    func refusals() async throws {
        let changes: [String: (inout FetchClient.Configuration) throws -> Void] = [
            "loops": { $0.loops = 2 },
            "acceptEncoding": { $0.network.acceptEncoding = "gzip, br;q=0.5" },
            "crlFile": { $0.network.crlFile = "list.pem" },
            "dnsServers": { $0.network.dnsServers = ["127.0.0.1"] },
            "dnsTimeoutMs": { $0.network.dnsTimeoutMs = 100 },
            "dnsTries": { $0.network.dnsTries = 1 },
            "hostsFile": { $0.network.hostsFile = "hosts" },
            "http2StreamsPerConnection": { $0.network.http2StreamsPerConnection = 1 },
            "maxHeaderSizeBytes": { $0.network.maxHeaderSizeBytes = 1_024 },
            "minRateBytesPerS": { $0.network.minRateBytesPerS = 1 },
            "poolSize": { $0.network.poolSize = 1 },
            "receiveBuffers": { $0.network.receiveBuffers = 1 },
            "window": { $0.network.window = FetchWindow() },
            "proxy": { $0.network.proxy = .init(try FetchProxy("socks5://a:b@127.0.0.1")) },
            "resolve": { $0.network.resolve = ["a.test:*:b.test"] },
            "caFile": { $0.network.caFile = "missing.pem" },
            "poolPerHost": { $0.network.poolPerHost = 0 },
        ]
        let manual = try readText(TestData.packageRoot + "/docs/http-client.md")
        for (name, change) in changes {
            var configuration = FetchClient.Configuration.untrustedURLs
            try change(&configuration)
            let error = try await failure { try PortableTransport(configuration) }
            #expect(error.kind == .config && error.message.contains(name), "\(error)")
            #expect(manual.contains("`\(name)`") || manual.contains(".\(name)`"), "\(name)")
        }
    }

    @Test("a client for untrusted URLs refuses a transport that was made for any address")
    func mismatch() async throws {
        let open = try PortableTransport(.internalServices)
        #expect(try await failure { try FetchClient(.untrustedURLs, transport: open) }.kind == .config)
    }

    @Test("each DNS answer is checked, and only its public addresses are used")
    func changingAnswers() async throws {
        var network = FetchConfiguration()
        network.dnsCacheMax = 0
        let answer = Locked(["10.0.0.1", "192.0.0.9", "::1"])
        let resolver = try PortableResolver(network) { _, _ in answer.value }
        let url = try WebURL("http://a.test/")
        let exchange = PortableExchange(
            try PortableRequest(FetchRequest(url), PortableSettings(.untrustedURLs)))
        func addresses() async throws -> [String] {
            try await resolver.addresses(of: url) { exchange.timer(ms: 60_000, .lookupTimeout) }
        }
        #expect(try await addresses() == ["192.0.0.9"])
        answer.set(["127.0.0.1"])
        #expect(try await failure(addresses).code == "ADDRESS_BLOCKED")
    }

    @Test("lookups that hang take threads of their own, and no more than 64")
    func hangingLookups() async throws {
        let (begun, gate): (Locked<Int>, DispatchSemaphore) = (Locked(0), DispatchSemaphore(value: 0))
        var network: FetchConfiguration = FetchConfiguration()
        network.connectTimeoutMs = 120_000
        let resolver: PortableResolver = try PortableResolver(network) { _, _ in
            begun.update { $0 += 1 }
            _ = gate.wait(timeout: .now() + 30)
            return ["192.0.0.9"]
        }
        let exchange: PortableExchange = PortableExchange(
            try PortableRequest(FetchRequest(WebURL("http://a.test/")), PortableSettings(.untrustedURLs)))
        let waiting: Locked<Int> = Locked(0)
        let calls: [Task<[String], any Error>] = (0..<100).map { number in
            Task {
                try await resolver.addresses(of: WebURL("http://a\(number).test/")) {
                    waiting.update { $0 += 1 }
                    return exchange.timer(ms: 120_000, .lookupTimeout)
                }
            }
        }
        #expect(try await eventually { waiting.value == 100 && begun.value >= 64 })
        #expect(begun.value == 64)
        for _ in calls { gate.signal() }
        for call in calls { #expect(try await call.value == ["192.0.0.9"]) }
    }

    @Test("a stream goes on after its route is evicted, and dropping the client closes all connections")
    func manyOrigins() async throws {
        let isReleased = Locked(false)
        let head = ScriptStep.send(Script.head(200, [("Content-Length", "1")]))
        let origin = try ScriptedOrigin {
            $0.index == 0 ? [head, .awaitCondition { isReleased.value }, .text("a")] : .response()
        }
        var client: FetchClient? = try makeClient()
        var stream = try await client?.stream(origin.url())
        for number in 0..<140 { _ = try await client?.get("http://\(number)a.localhost:\(origin.port)/") }
        #expect(try await eventually { origin.counts.open <= 129 })
        client = nil
        isReleased.set(true)
        #expect(try await stream?.body.collect(upTo: 1) == bytes("a"))
        stream = nil
        #expect(try await eventually { origin.counts.open == 0 })
    }

    @Test("a renewed CA file is used once the connections have reached their age")
    func renewal() async throws {
        let nginx = try await http2Front(of: ScriptedOrigin([:]), directives: "return 204;")
        let (authority, shared) = try await onThread {
            (try TestAuthority(), try TestCertificates.shared().caPath)
        }
        let client = try makeClient {
            $0.network.caFile = try authority.join("ca", [authority.rootPath])
            $0.network.poolMaxAgeMs = 100
        }
        #expect(try await failure { try await client.get(nginx.url()) }.code == "TLS_UNTRUSTED")
        _ = try authority.join("ca", [shared])
        #expect(try await eventually { (try? await client.get(nginx.url()))?.status == 204 })
    }

    @Test("a body with two content codings is an error, and never half decoded")
    func twoCodings() async throws {
        let twice = try await onThread { try Gzip.compress(Gzip.compress(bytes("a"))) }
        let origin = try ScriptedOrigin { _ in
            .response(headers: [("Content-Encoding", "gzip, gzip")], body: twice)
        }
        #expect(try await failure { try await makeClient().get(origin.url()) }.code == "DECODE_UNKNOWN")
    }

    @Test("gzip that waits in the HTTP/2 window is decoded only as it is read")
    func bufferedBomb() async throws {
        func residentMiB() throws -> Int {
            let line: Substring? = try readText("/proc/self/status").split(separator: "\n").first {
                $0.hasPrefix("VmRSS:")
            }
            return try #require(line.flatMap { Int($0.filter(\.isNumber)) }) >> 10
        }
        let directory: TemporaryDirectory = try TemporaryDirectory()
        let script: String = TestData.packageRoot + "/Tests/Client/ClientTests/support/bomb.py"
        try #require(
            try await run("/usr/bin/python3", [script, directory.file("bomb"), "768"]).exitCode == 0)
        let bomb: [UInt8] = try readBytes(directory.file("bomb"))
        let origin: ScriptedOrigin = try ScriptedOrigin { _ in
            .response(headers: [("Content-Encoding", "gzip")], body: bomb)
        }
        let nginx: NginxServer = try await http2Front(
            of: origin, directives: "location /after { return 204; }")
        let client: FetchClient = try await makeTLSClient {
            $0.network.maxDecompressionRatio =
                FetchClient.Configuration.untrustedURLs.network.maxDecompressionRatio
        }
        let before: Int = try residentMiB()
        let stream: FetchClient.Stream = try await client.stream(nginx.url())
        #expect(try await eventually { try nginx.accessLog().count == 1 })
        // This response follows the whole bomb on the same connection.
        #expect(try await client.get(nginx.url() + "/after").status == 204)
        // The margin is for the tests that run beside this one.
        #expect(try residentMiB() - before < 384)
        var sizes: [Int] = []
        for try await chunk in stream.body.prefix(3) { sizes.append(chunk.count) }
        #expect(sizes.count == 3)
        #expect(sizes.allSatisfy { $0 <= 5 << 20 })
        withExtendedLifetime((nginx, directory)) {}
    }

    @Test("a body of many slices and pieces is decoded whole", arguments: ["gzip", "deflate"])
    func pieces(coding: String) async throws {
        let plain: [UInt8] = noise(50_000) + [UInt8](repeating: 48, count: 600_000) + noise(70_000)
        let encoded: [UInt8] = try await onThread {
            try coding == "gzip" ? Gzip.compress(plain) : Gzip.deflate(plain)
        }
        let origin: ScriptedOrigin = try ScriptedOrigin { _ in
            .response(headers: [("Content-Encoding", coding)], body: encoded)
        }
        #expect(isSame(try await makeClient().get(origin.url()).body, plain))
    }

    @Test("gzip beyond the decompression ratio is refused")
    func bomb() async throws {
        let zeros = try await onThread { try Gzip.compress([UInt8](repeating: 48, count: 3 << 20)) }
        let origin = try ScriptedOrigin { _ in .response(headers: [("Content-Encoding", "gzip")], body: zeros)
        }
        #expect(
            try await makeClient { $0.network.maxDecompressionRatio = 1_100 }.get(origin.url()).body.count
                == 3 << 20)
        let strict = try makeClient { $0.network.maxDecompressionRatio = 200 }
        #expect(try await failure { try await strict.get(origin.url()) }.kind == .bomb)
    }
}
#endif
