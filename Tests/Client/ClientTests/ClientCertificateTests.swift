import MocraClient
import TestSupport
import Testing

@Suite("Client: certificates", .timeLimit(.minutes(5)))
struct ClientCertificateTests {
    private let authority: TestAuthority
    private let old: TestCertificate
    private let new: TestCertificate
    /// Responds with the client's subject, and closes each connection.
    private let nginx: NginxServer

    init() async throws {
        (authority, old, new, nginx) = try await onThread {
            let authority = try TestAuthority()
            let directives = """
                ssl_client_certificate \(authority.rootPath); ssl_verify_client optional; keepalive_timeout 0;
                return 200 [$ssl_client_s_dn];
                """
            let own = try authority.certificate(
                "own", names: "IP:127.0.0.1", issuer: .intermediate, serial: 7)
            return (
                authority, try authority.certificate("old", names: nil),
                try authority.certificate("new", names: nil, issuer: .intermediate),
                try NginxServer([NginxSite(.directives(directives), certificate: own)])
            )
        }
    }

    /// The response's text, or the error's code.
    private func outcome(_ client: FetchClient) async -> String {
        do { return try await client.get(nginx.url()).text } catch { return error.code }
    }

    @Test("a renewed client certificate is used, and a half-written one blocks no call", .native("TLS"))
    func renewal() async throws {
        let client = try makeClient {
            $0.network.caFile = try authority.join("ca", [authority.rootPath])
            $0.network.clientCert = try authority.join("certificate", [old.certificatePath])
            $0.network.clientKey = try authority.join("key", [old.keyPath])
        }
        #expect(await outcome(client) == "[CN=old]")
        #expect(try await client.get(nginx.url()).tls?.isResumed == true)
        _ = try authority.join("certificate", [new.certificatePath])
        _ = try authority.join("ca", [try await onThread { try TestCertificates.shared().caPath }])
        #expect(try await eventually { await outcome(client) == "TLS_UNTRUSTED" })
        _ = try authority.join("ca", [authority.rootPath])
        #expect(try await eventually { await outcome(client) == "[CN=old]" })
        _ = try authority.join("ca", [])
        _ = try authority.join("key", [new.keyPath])
        #expect(try await eventually { await outcome(client) == "[CN=new]" })
    }

    @Test("a client certificate from memory is presented, and its key is never shown")
    func fromMemory() async throws {
        func client(key: String) throws -> FetchClient {
            try makeClient {
                $0.network.caFile = authority.rootPath
                $0.network.keepsSystemRoots = true
                $0.network.clientIdentity = try TLSIdentity(
                    certificatePEM: readText(new.certificatePath), keyPEM: readText(key))
            }
        }
        let working = try client(key: new.keyPath)
        #expect(await outcome(working) == "[CN=new]")
        var shown = "\(working.configuration)"
        dump(working.configuration, to: &shown)
        #expect(!shown.contains("PRIVATE"))
        let error = try await failure { try client(key: old.keyPath) }
        let reason = isNative ? "keyPEM is not the key of certificatePEM" : "failedToLoadPrivateKey"
        #expect(error.message.hasSuffix(reason))
    }

    @Test(
        "a trusted intermediate CA verifies a server only if it allows serverAuth", .native("TLS"),
        arguments: ["serverAuth", "clientAuth"])
    func purpose(_ usage: String) async throws {
        let (root, middle) = (authority.rootPath.dropLast(4), authority.intermediatePath.dropLast(4))
        _ = try await run(
            "/usr/bin/openssl",
            [
                "req", "-x509", "-key", "\(middle).key", "-subj", "/CN=intermediate", "-CA", "\(root).pem",
                "-CAkey", "\(root).key", "-addext", "extendedKeyUsage=\(usage)", "-out", "\(middle).limited",
            ])
        let result = await outcome(try makeClient { $0.network.caFile = "\(middle).limited" })
        #expect(usage == "serverAuth" ? result == "[]" : result.hasPrefix("TLS"), "\(result)")
    }

    @Test("an intermediate in the CA file is trusted, and revocation still applies", .native("TLS"))
    func intermediate() async throws {
        let rows: [(authorities: [String], issuer: TestAuthority.Issuer, revoked: Int, outcome: String)] = [
            ([authority.intermediatePath], .intermediate, 8, "[]"),
            ([authority.intermediatePath], .intermediate, 7, "TLS_REVOKED"),
            ([authority.intermediatePath, authority.rootPath], .root, 2, "TLS_REVOKED"),
        ]
        for row in rows {
            let list = try await onThread {
                try authority.revocationList("list", issuer: row.issuer, revoked: [row.revoked])
            }
            let client = try makeClient {
                $0.network.caFile = try authority.join("ca", row.authorities)
                $0.network.crlFile = list
            }
            #expect(await outcome(client) == row.outcome)
        }
    }
}
