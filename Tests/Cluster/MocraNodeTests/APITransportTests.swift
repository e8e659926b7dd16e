// Tests the API's TLS, CORS and separate metrics port.
import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraNode

@Suite("API transport")
struct APITransportTests {
    private static let module = """
        [[modules]]
        name = "titles"
        start = ["http://127.0.0.1:1/"]
        [[modules.nodes]]
        key = "page"
        fields = { title = "css:h1" }

        """

    @Test("the API requires client certificates, and reloads its server certificate without a restart")
    func tls() async throws {
        let folder = try TemporaryDirectory()
        let (old, new) = (
            try TestCertificates.shared().certificate(), try TestCertificates.shared().selfSigned()
        )
        func install(_ certificate: TestCertificate) throws {
            try folder.write("tls.pem", try readText(certificate.certificatePath))
            try folder.write("tls.key", try readText(certificate.keyPath))
        }
        try install(old)
        let authority = try TestAuthority()
        let own = try authority.certificate("caller", names: nil)
        let node = try await TestNode(
            Self.module, in: folder,
            environment: [
                "MOCRA_API__TLS_CERT": folder.file("tls.pem"), "MOCRA_API__TLS_KEY": folder.file("tls.key"),
                "MOCRA_API__TLS_CLIENT_CA": authority.rootPath,
                "MOCRA_API__REQUIRE_CLIENT_CERT": "true",
            ],
            tls: .init(authority: try TestCertificates.shared().caPath, own: own))
        #expect(try await node.ask("/modules").status == 200)

        let stranger = try Fetcher(try Self.stranger())
        let refused = await Self.status(of: node.base + "/live", by: stranger)
        #expect(refused == nil, "a caller without a certificate got \(String(describing: refused))")
        await stranger.shutdown()

        try install(new)
        #expect(try await node.ask("/control/reload", method: "POST").status == 200)
        // A new connection gets the new certificate, which the old CA did not sign.
        var configuration = try Self.stranger()
        configuration.clientCert = own.certificatePath
        configuration.clientKey = own.keyPath
        let caller = try Fetcher(configuration)
        #expect(await Self.status(of: node.base + "/live", by: caller) == nil)
        await caller.shutdown()
        configuration.caFile = new.certificatePath
        let informed = try Fetcher(configuration)
        #expect(await Self.status(of: node.base + "/live", by: informed) == 200)
        await informed.shutdown()
        try await node.stop()
    }

    private static func stranger() throws -> FetchConfiguration {
        var configuration = FetchConfiguration()
        configuration.addressPolicy = .any
        configuration.caFile = try TestCertificates.shared().caPath
        return configuration
    }

    /// Returns nil if the fetch fails.
    private static func status(of url: String, by fetcher: Fetcher) async -> Int? {
        guard let url = try? WebURL(url), let response = try? await fetcher.fetch(FetchRequest(url)) else {
            return nil
        }
        return response.status
    }

    @Test("an incomplete set of the API's TLS settings is refused")
    func halfTLS() throws {
        for (key, value) in [("TLS_CERT", "cert.pem"), ("TLS_KEY", "key.pem"), ("TLS_CLIENT_CA", "ca.pem")] {
            #expect(throws: NodeError.self) {
                _ = try APICertificate(
                    {
                        var layers = ConfigurationLayers()
                        layers.read(environment: ["MOCRA_API__\(key)": value])
                        return try layers.finish().api
                    }())
            }
        }
    }

    @Test("CORS allows only the configured origins")
    func cors() async throws {
        let node = try await TestNode(
            Self.module, in: TemporaryDirectory(),
            environment: ["MOCRA_API__CORS_ORIGINS": "https://ops.test https://b.test"])
        let asked = [
            HeaderField("Origin", "https://ops.test"), HeaderField("Access-Control-Request-Method", "PATCH"),
        ]
        let preflight = try await node.ask("/runs", method: "OPTIONS", key: nil, headers: asked)
        #expect(preflight.status == 204)
        #expect(preflight.headers["access-control-allow-origin"] == "https://ops.test")
        #expect(preflight.headers["access-control-allow-methods"]?.contains("PATCH") == true)
        let answer = try await node.ask("/runs", headers: [HeaderField("Origin", "https://b.test")])
        #expect(answer.headers["access-control-allow-origin"] == "https://b.test")
        let other = try await node.ask("/runs", headers: [HeaderField("Origin", "https://evil.test")])
        #expect(other.status == 200 && other.headers["access-control-allow-origin"] == nil)
        #expect(other.headers["vary"] == "Origin")
        #expect(
            try await node.ask(
                "/runs", method: "OPTIONS", key: nil, headers: [HeaderField("Origin", "https://evil.test")]
            ).status == 405)
        try await node.stop()
    }

    @Test("the metrics port serves metrics and health checks, but not the API")
    func metricsPort() async throws {
        let node = try await TestNode(
            Self.module, in: TemporaryDirectory(),
            environment: ["MOCRA_TELEMETRY__METRICS_BIND": "127.0.0.1:0"])
        let mark = "metrics are at "
        let line = try #require(node.log.value.first { $0.contains(mark) })
        let url = try #require(line.components(separatedBy: mark).last?.trimmingCharacters(in: .newlines))
        let fetcher = try Fetcher(try Self.stranger())
        #expect(await Self.status(of: url, by: fetcher) == 200)
        #expect(await Self.status(of: url.replacing("/metrics", with: "/ready"), by: fetcher) == 200)
        #expect(await Self.status(of: url.replacing("/metrics", with: "/runs"), by: fetcher) == 404)
        await fetcher.shutdown()
        try await node.stop()
    }
}
