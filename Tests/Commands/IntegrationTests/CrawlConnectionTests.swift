// The connection defaults of a crawl: search domains and legacy TLS servers.
import Foundation
import TestSupport
import Testing

@Suite("Connections of a crawl", .sharesMachine)
struct CrawlConnectionTests {
    private let environment: [String: String?] = [
        "LOCALDOMAIN": "none.test broken.test svc.test", "RES_OPTIONS": "ndots:2",
    ]

    private func nameServer() throws -> ScriptedDNS {
        try ScriptedDNS { question in
            if question.name.hasSuffix(".broken.test") { return .code(2) }
            return question.name.hasSuffix(".svc.test") ? .addresses(["127.0.0.1"]) : .noName()
        }
    }

    @Test("DNS search domains apply to a seed's host, but not to other hosts that it links to")
    func seeds() async throws {
        let dns = try nameServer()
        let other = try ScriptedOrigin { _ in .html("internal") }
        let origin = try ScriptedOrigin { _ in
            .html("<a href=/next>a</a> <a href=//vault:\(other.port)/>b</a>")
        }
        let result = try await Mocra.run(
            [
                "crawl", "http://wiki.team:\(origin.port)/", "--allow-host", "vault", "--allow-private",
                "--no-state",
                "--delay", "0", "--set", "download_config.dns_servers=\(dns.address)",
            ], environment: environment)
        #expect(origin.requests.map(\.target) == ["/robots.txt", "/", "/next"], "\(result.standardError)")
        #expect(Set(dns.questions.map(\.name).filter { $0.hasPrefix("vault") }) == ["vault"])
        #expect(other.requests.isEmpty)
    }

    @Test(
        "a search domain that does not respond does not end the lookup",
        arguments: ["silent.test svc.test", "a.silent.test b.silent.test c.silent.test"])
    func silentDomain(domains: String) async throws {
        let dns = try ScriptedDNS { question in
            question.name.hasSuffix(".silent.test") ? .silence : .addresses(["127.0.0.1"])
        }
        let origin = try ScriptedOrigin { _ in .html("found") }
        let result = try await Mocra.run(
            [
                "crawl", "http://wiki.team:\(origin.port)/", "--allow-private", "--no-state", "--delay", "0",
                "--set", "download_config.dns_servers=\(dns.address)",
                "--set", "download_config.connect_timeout_ms=1000",
            ], environment: ["LOCALDOMAIN": domains, "RES_OPTIONS": "ndots:2"])
        #expect(origin.requests.map(\.target) == ["/robots.txt", "/"], "\(result.standardError)")
        #expect(!dns.questions.contains { $0.name.hasSuffix(".c.silent.test") })
    }

    @Test("DNS search domains apply to a proxy's host name, in the order that ndots sets")
    func proxy() async throws {
        let dns = try nameServer()
        let proxy = try ScriptedOrigin { _ in .html("proxied") }
        for (host, isAbsoluteFirst) in [("proxy", false), ("proxy.a", false), ("proxy.a.b", true)] {
            let result = try await Mocra.run(
                [
                    "fetch", proxy.url(), "--allow-private", "--proxy", "http://\(host):\(proxy.port)",
                    "--dns-server", dns.address,
                ],
                environment: environment)
            #expect(result.standardOutput == "proxied", "\(result.standardError)")
            #expect(dns.count("\(host).svc.test") > 0)
            #expect((dns.count(host) > 0) == isAbsoluteFirst)
        }
    }

    @Test(
        "a TLS server without RFC 5746 is accepted unless legacy servers are disabled",
        arguments: [false, true])
    func legacyTLS(refuses: Bool) async throws {
        // The client reports the alert only if it got past the ServerHello.
        var flight: [UInt8] = [22, 3, 3, 0, 42, 2, 0, 0, 38, 3, 3]
        flight += repeatElement(7, count: 32)
        flight += [0, 0xC0, 0x30, 0, 21, 3, 3, 0, 2, 2, 49]
        let script: Script = [.send(flight), .hold]
        let origin = try ScriptedOrigin(onConnect: { _ in script }, answer: { _ in [.close] })
        var options = [
            "--set", "politeness.robots=ignore", "--set", "crawler.request_max_retries=0", "--no-state",
        ]
        if refuses { options += ["--set", "download_config.tls_allow_legacy_servers=false"] }
        let result = try await Mocra.run(
            ["crawl", "https://127.0.0.1:\(origin.port)/", "--allow-private"] + options)
        #expect(
            (result.standardOutput + result.standardError).contains(refuses ? "RFC 5746" : "access_denied"))
        origin.stop()
    }
}
