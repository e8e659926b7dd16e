import MocraClient
import TestSupport
import Testing

@Suite("Client: large transfers and long runs", .timeLimit(.minutes(30)))
struct ClientEnduranceTests {
    private func startBulk(_ arguments: String...) async throws -> (process: RunningProcess, port: UInt16) {
        let script = TestData.packageRoot + "/Tests/ClientTests/support/bulk.py"
        let process = try RunningProcess("/usr/bin/python3", [script] + arguments)
        try #require(try await eventually { process.standardOutput.hasSuffix("\n") })
        return (process, try #require(UInt16(process.standardOutput.dropLast())))
    }

    private func startFront(_ name: String, before port: UInt16) throws -> (
        server: any Sendable, port: UInt16
    ) {
        let certificate = try TestCertificates.shared().certificate()
        if name == "nginx" {
            let directives = """
                client_max_body_size 0; proxy_request_buffering off; proxy_buffering off;
                location / { proxy_pass http://127.0.0.1:\(port); }
                """
            let nginx = try NginxServer([
                NginxSite(.directives(directives), certificate: certificate, http2: true)
            ])
            return (nginx, nginx.ports[0])
        }
        let directory = try TemporaryDirectory()
        let pair = try readText(certificate.certificatePath) + readText(certificate.keyPath)
        var site = HAProxySite(server: port)
        site.bindOptions = "ssl crt \(try directory.write("pair.pem", pair)) alpn h2"
        let haproxy = try withExtendedLifetime(directory) { try HAProxyServer([site]) }
        return (haproxy, haproxy.ports[0])
    }

    @Test("a large body goes up and comes back over HTTP/2, with latency", arguments: ["nginx", "HAProxy"])
    func transfers(name: String) async throws {
        let backend = try await startBulk()
        defer { backend.process.terminate(graceMs: 100) }
        let front = try await onThread { try startFront(name, before: backend.port) }
        let relay = try await startBulk("\(front.port)")
        defer { relay.process.terminate(graceMs: 100) }
        let chunks = Array(repeating: noise(1 << 20), count: TestSize.pick(2, full: 1_024))
        let request = try FetchClient.Request(
            "https://127.0.0.1:\(relay.port)/", method: "POST",
            body: .stream(length: chunks.count << 20) { sequence(chunks) }, timeout: .seconds(1_500))
        let stream = try await makeTLSClient().stream(request)
        #expect(stream.isHTTP2)
        #expect(try await stream.body.reduce(0) { $0 + $1.count } == chunks.count << 20)
        withExtendedLifetime(front) {}
    }

    @Test("no call fails or is sent twice while connections end, addresses change and the CA file is renewed")
    func soak() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let sick = try ScriptedOrigin(
            address: "127.0.0.2", port: FreePort.next(), onConnect: { _ in [.close] },
            answer: { _ in [.close] })
        let directives = """
            listen 127.0.0.3:\(sick.port) ssl http2; listen 127.0.0.4:\(sick.port) ssl http2;
            keepalive_requests 20; location / { proxy_pass http://127.0.0.1:\(origin.port); }
            """
        let authority = try await onThread { try TestAuthority() }
        let nginx = try await onThread {
            let certificate = try authority.certificate("a", names: "DNS:a.test")
            return try NginxServer([NginxSite(.directives(directives), certificate: certificate)])
        }
        let addresses = Locked<[String]>([])
        let server = try ScriptedDNS { _ in .addresses(addresses.value, ttl: 0) }
        let client = try makeClient {
            $0.network.caFile = try authority.join("ca", [authority.rootPath])
            $0.network.dnsServers = [server.address]
            $0.network.usesSearchDomains = false
        }
        var random = SeededRandom(seed: 1)
        let rounds = TestSize.pick(20, full: 1_000)
        for round in 0..<rounds {
            let healthy = Int.random(in: 3...4, using: &random)
            addresses.set([2, healthy, 5].shuffled(using: &random).map { "127.0.0.\($0)" })
            try await withThrowingDiscardingTaskGroup { group in
                for call in 0..<8 {
                    let request = try FetchClient.Request(
                        "https://a.test:\(sick.port)/\(round)/\(call)", method: call < 4 ? "GET" : "POST")
                    group.addTask { try await client.send(request).requireSuccess() }
                }
                _ = try authority.join("ca", [authority.rootPath])
            }
        }
        #expect(origin.requests.count { $0.method == "POST" } == 4 * rounds)
        withExtendedLifetime((nginx, server)) {}
    }
}
