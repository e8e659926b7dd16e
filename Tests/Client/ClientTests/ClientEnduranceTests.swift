import MocraClient
import TestSupport
import Testing

@Suite("Client: large transfers", .timeLimit(.minutes(30)))
struct ClientEnduranceTests {
    private func startBulk(_ arguments: String...) async throws -> (process: RunningProcess, port: UInt16) {
        let script = TestData.packageRoot + "/Tests/Client/ClientTests/support/bulk.py"
        return try await start("/usr/bin/python3", [script] + arguments)
    }

    private func start(_ program: String, _ arguments: [String]) async throws -> (
        process: RunningProcess, port: UInt16
    ) {
        let process = try RunningProcess(program, arguments)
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

    @Test(
        "a large body is uploaded and downloaded over HTTP/2 through a proxy, with added latency",
        arguments: ["nginx", "HAProxy"])
    func transfers(name: String) async throws {
        let backend = try await startBulk()
        defer { backend.process.terminate(graceMs: 100) }
        let front = try await onThread { try startFront(name, before: backend.port) }
        try await transfer(port: front.port)
        withExtendedLifetime(front) {}
    }

    @Test(
        "a large body is uploaded to a Go server and downloaded again",
        .enabled(if: TestSize.isFull, "make test-full installs Go"))
    func transfersWithGo() async throws {
        let directory = try TemporaryDirectory()
        let source = TestData.packageRoot + "/Tests/Client/ClientTests/support/mirror.go"
        let build = try await run(
            "/usr/bin/go", ["build", "-o", directory.file("mirror"), source],
            environment: ["GOCACHE": directory.file("cache")], withinMs: 600_000)
        try #require(build.exitCode == 0, "\(build.standardError)")
        let certificate = try await onThread { try TestCertificates.shared().certificate() }
        let server = try await start(
            directory.file("mirror"), [certificate.certificatePath, certificate.keyPath])
        defer { server.process.terminate(graceMs: 100) }
        try await transfer(port: server.port)
        withExtendedLifetime(directory) {}
    }

    private func transfer(port: UInt16) async throws {
        let relay = try await startBulk("\(port)")
        defer { relay.process.terminate(graceMs: 100) }
        let chunks = Array(repeating: noise(1 << 20), count: TestSize.pick(2, full: 1_024))
        let request = try FetchClient.Request(
            "https://127.0.0.1:\(relay.port)/", method: "POST",
            body: .stream(length: chunks.count << 20) { sequence(chunks) }, timeout: .seconds(1_500))
        let stream = try await makeTLSClient().stream(request)
        #expect(stream.isHTTP2)
        #expect(try await stream.body.reduce(0) { $0 + $1.count } == chunks.count << 20)
    }
}
