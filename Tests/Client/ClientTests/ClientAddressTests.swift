import MocraClient
import TestSupport
import Testing

@Suite("Client: addresses and the pool", .timeLimit(.minutes(5)))
struct ClientAddressTests {
    private static let closing = Script.response(headers: [("Connection", "close")])

    private func client(asking server: ScriptedDNS) throws -> FetchClient {
        try makeClient {
            $0.network.dnsServers = [server.address]
            $0.network.usesSearchDomains = false
            $0.network.addressFamilies = .ipv4
        }
    }

    @Test(
        "after one IP address of a host fails, the client's retry and later calls use another",
        arguments: [false, true])
    func sickAddress(hangs: Bool) async throws {
        let healthy = try ScriptedOrigin { _ in Self.closing }
        let sick = try ScriptedOrigin(address: "127.0.0.2", port: healthy.port) { _ in
            [hangs ? .hold : .close]
        }
        let client = try makeClient {
            $0.network.resolve = ["a.test:*:127.0.0.2,127.0.0.1"]
            $0.network.spreadsConnections = false
            $0.firstByteTimeout = hangs ? .seconds(3) : nil
        }
        for _ in 0..<3 { _ = try await client.get("http://a.test:\(healthy.port)/") }
        #expect(sick.requests.count == 1)
        #expect(healthy.requests.count == 3)
    }

    @Test("a POST fails over to the host's next IP address when the TLS handshake is aborted")
    func failover() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let nginx = try await http2Front(of: origin, directives: "keepalive_requests 1;")
        let sick = try ScriptedOrigin(
            address: "127.0.0.2", port: nginx.ports[0], onConnect: { _ in [.awaitBytes, .close] },
            answer: { _ in [.close] })
        let client = try await makeTLSClient {
            $0.network.resolve = ["localhost:*:127.0.0.2,127.0.0.1"]
            $0.retry = .never
        }
        for _ in 0..<30 { _ = try await client.post(nginx.url(host: "localhost"), body: .text("a")) }
        #expect(sick.counts.accepted >= 1)
        #expect(origin.requests.count == 30)
    }

    @Test("connections use all of a host's addresses only with spreadsConnections", arguments: [false, true])
    func spreading(spreads: Bool) async throws {
        let first = try ScriptedOrigin { _ in Self.closing }
        let second = try ScriptedOrigin(address: "127.0.0.2", port: first.port) { _ in Self.closing }
        let client = try makeClient {
            $0.network.resolve = ["a.test:*:127.0.0.1,127.0.0.2"]
            if !spreads { $0.network.spreadsConnections = false }
        }
        for _ in 0..<100 { _ = try await client.get("http://a.test:\(first.port)/") }
        #expect((spreads ? 15...85 : 0...0).contains(second.requests.count))
    }

    @Test(
        "the client resolves a failing host name again before its cached DNS result expires", .native("DNS"),
        arguments: [false, true])
    func moves(existed: Bool) async throws {
        let origin = try ScriptedOrigin { _ in Self.closing }
        let reply = Locked<DNSReply>(existed ? .addresses(["127.0.0.2"], ttl: 600) : .noName(ttl: 600))
        let server = try ScriptedDNS { _ in reply.value }
        let client = try client(asking: server)
        let url = "http://a.test:\(origin.port)/"
        let start = monotonicNanoseconds()
        for _ in 0..<20 { _ = try await failure { try await client.get(url) } }
        #expect(server.count("a.test") <= 2 + Int((monotonicNanoseconds() - start) / 1_000_000_000))
        reply.set(.addresses(["127.0.0.1"], ttl: 600))
        #expect(try await eventually { (try? await client.get(url)) != nil })
        withExtendedLifetime((origin, server)) {}
    }

    @Test(
        "open server-sent event streams beyond the pool's limit do not block other requests", .native("Pool"))
    func eventStreams() async throws {
        let events = Script.chunked(["data: a\n\n"], headers: [("Content-Type", "text/event-stream")]).steps
        let origin = try ScriptedOrigin {
            $0.target == "/" ? .response() : Script([events[0], .awaitRequests(7)] + events[1...])
        }
        let client = try makeClient { $0.network.poolPerHost = 2 }
        var streams: [FetchClient.Stream] = []
        for _ in 0..<6 { streams.append(try await client.stream(origin.url("/events"))) }
        #expect(try await client.get(origin.url()).status == 200)
        for stream in streams { #expect(try await stream.body.collect(upTo: 99) == bytes("data: a\n\n")) }
        #expect(try await eventually { origin.counts.open == 2 })
    }

    @Test("the client enables TCP keepalive on its connections")
    func keepalive() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let client = try makeClient()
        _ = try await client.get(origin.url())
        let peer = ":" + String(origin.port, radix: 16, uppercase: true)
        let hasTimer = try await eventually {
            // proc_net(5): the third column is the peer, and the sixth names the timer.
            let table = try await run("/usr/bin/grep", [peer, "/proc/net/tcp"]).standardOutput
            let rows = table.split(separator: "\n").map { $0.split(separator: " ") }
            return rows.contains { $0[2].hasSuffix(peer) && $0[5].hasPrefix("02:") }
        }
        #expect(hasTimer)
        withExtendedLifetime((origin, client)) {}
    }
}
