// Name resolution for fetches: TTLs, failing servers, address overrides and concurrent lookups.
import MocraFastPath
import TestSupport
import Testing

/// Runs `body` with a fetcher that uses only these DNS servers.
func withDNS(
    _ servers: [String], _ change: (inout FetchConfiguration) -> Void = { _ in },
    _ body: (Fetcher) async throws -> Void
) async throws {
    try await withFetcher { configuration in
        configuration.dnsServers = servers
        // The queries must not depend on whether this machine has an IPv6 route.
        configuration.addressFamilies = .both
        configuration.connectTimeoutMs = 20_000
        configuration.dnsTimeoutMs = 5_000
        change(&configuration)
    } _: { fetcher async throws in
        try await body(fetcher)
    }
}

/// An "ok" response that closes its connection.
let closingScript = Script.response(headers: [("Connection", "close")], body: Array("ok".utf8))

@Suite("Names", .needsRing, .serialized, .timeLimit(.minutes(10)))
struct FetchDNSTests {
    /// An origin that closes each connection, so that each fetch needs an address.
    private func origin() throws -> ScriptedOrigin {
        try ScriptedOrigin { _ in closingScript }
    }

    // MARK: Lifetimes

    @Test("A name gets one A and one AAAA query, and is cached for its TTL")
    func cached() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { _ in .addresses(["127.0.0.1"]) }
        try await withDNS([server.address]) { fetcher async throws in
            for _ in 0..<3 { #expect(try await fetcher.get("http://a.test:\(origin.port)/").text == "ok") }
            #expect(try await fetcher.get("http://A.test.:\(origin.port)/").text == "ok")
            #expect(Set(server.questions.map(\.type)) == [DNSMessage.typeA, DNSMessage.typeAAAA])
            #expect(server.count("a.test") == 2)
            #expect(origin.counts.accepted == 4)
        }
    }

    @Test("A name resolved in advance needs no DNS query when it is fetched")
    func addressAlone() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { $0.name == "a.test" ? .addresses(["127.0.0.1"]) : .noName() }
        try await withDNS([server.address]) { fetcher async throws in
            let url = try WebURL("http://a.test:\(origin.port)/")
            let loop = fetcher.loops[0]
            #expect(try await loop.address(of: url) == InternetAddress("127.0.0.1"))
            #expect(origin.counts.accepted == 0)
            let response = try await loop.fetch(FetchRequest(url))
            #expect(response.remoteAddress == InternetAddress("127.0.0.1"))
            #expect(server.count("a.test") == 2)
            #expect(try await loop.address(of: try WebURL("http://[::1]/")) == InternetAddress("::1"))
            let nowhere = await #expect(throws: FetchError.self) {
                try await loop.address(of: try WebURL("http://b.test/"))
            }
            #expect(nowhere?.kind == .dns)
        }
    }

    @Test("A name is looked up again after its TTL, and each time if that is 0")
    func expires() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { .addresses(["127.0.0.1"], ttl: $0.name == "zero.test" ? 0 : 1) }
        try await withDNS([server.address]) {
            $0.addressFamilies = .ipv4
        } _: { fetcher async throws in
            for _ in 0..<3 { _ = try await fetcher.get("http://zero.test:\(origin.port)/") }
            #expect(server.count("zero.test") == 3)
            #expect(
                try await eventually {
                    _ = try await fetcher.get("http://one.test:\(origin.port)/")
                    return server.count("one.test") >= 2
                })
        }
    }

    @Test("Concurrent fetches of one host share one DNS lookup")
    func shared() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { _ in .after(milliseconds: 100, .addresses(["127.0.0.1"], ttl: 0)) }
        try await withDNS([server.address]) {
            $0.poolPerHost = 100
        } _: { fetcher async throws in
            let url = "http://a.test:\(origin.port)/"
            try await withThrowingTaskGroup(of: String.self) { group in
                for _ in 0..<100 { group.addTask { try await fetcher.get(url).text } }
                for try await text in group { #expect(text == "ok") }
            }
            #expect(server.count("a.test") == 2)
        }
    }

    @Test("NXDOMAIN is cached for the zone's negative TTL", arguments: [60, 0] as [UInt32])
    func negative(ttl: UInt32) async throws {
        let server = try ScriptedDNS { _ in .noName(ttl: ttl) }
        try await withDNS([server.address]) {
            $0.addressFamilies = .ipv4
        } _: { fetcher async throws in
            for _ in 0..<3 {
                let error = try await fetcher.failure("http://a.test/")
                #expect(error?.code == "DNS_NAME" && error?.isRetryable == false)
            }
            #expect(server.count("a.test") == (ttl == 0 ? 3 : 1))
        }
    }

    @Test("A name without addresses gives DNS_NAME, and the result is cached")
    func noAddresses() async throws {
        let server = try ScriptedDNS { _ in .addresses([]) }
        try await withDNS([server.address]) { fetcher async throws in
            #expect(try await fetcher.failure("http://a.test/")?.code == "DNS_NAME")
            #expect(try await fetcher.failure("http://a.test/")?.code == "DNS_NAME")
            #expect(server.count("a.test") == 2)
        }
    }

    @Test("A slow DNS lookup after quick ones still gets its whole timeout")
    func slowAfterQuick() async throws {
        let server = try ScriptedDNS {
            .after(milliseconds: $0.name == "8.test" ? 1_500 : 0, .addresses(["127.0.0.1"]))
        }
        try await withDNS([server.address]) { fetcher async throws in
            for index in 0...8 {
                #expect(try await fetcher.loops[0].address(of: WebURL("http://\(index).test/")) != nil)
            }
        }
        withExtendedLifetime(server) {}
    }

    // MARK: Families

    @Test("An unanswered or failed AAAA query does not delay or fail an IPv4 fetch")
    func slowIPv6() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { $0.isIPv6 ? .silence : .addresses(["127.0.0.1"]) }
        try await withDNS([server.address]) {
            // A fetch that waited for the AAAA query would reach its own deadline first.
            $0.dnsTimeoutMs = 60_000
        } _: { fetcher async throws in
            let took = try await elapsedMs { () async throws in
                #expect(try await fetcher.get("http://a.test:\(origin.port)/").text == "ok")
            }
            #expect(took >= 49)
        }
        let failing = try ScriptedDNS { $0.isIPv6 ? .code(2) : .addresses(["127.0.0.1"]) }
        try await withDNS([failing.address]) { fetcher async throws in
            #expect(try await fetcher.get("http://a.test:\(origin.port)/").text == "ok")
        }
    }

    /// The origin listens on IPv4 only.
    @Test("a DNS A query whose response is lost is retried, even if the AAAA query succeeded")
    func lostIPv4() async throws {
        let origin = try origin()
        let asked = PlainLock(0)
        let server = try ScriptedDNS { question in
            if question.isIPv6 { return .addresses(["::1"]) }
            let count = asked.withLock { count in
                count += 1
                return count
            }
            return count == 1 ? .silence : .addresses(["127.0.0.1"])
        }
        try await withDNS([server.address]) {
            $0.dnsTimeoutMs = 2_000
        } _: { fetcher async throws in
            for _ in 0..<2 { #expect(try await fetcher.get("http://a.test:\(origin.port)/").text == "ok") }
        }
        #expect(asked.withLock { $0 } == 2)
    }

    @Test("a host resolves by its A record even if its AAAA query returns NXDOMAIN")
    func noNameForIPv6() async throws {
        let origin = try origin()
        let server = try ScriptedDNS {
            $0.isIPv6 ? .noName(ttl: 60) : .after(milliseconds: 100, .addresses(["127.0.0.1"]))
        }
        try await withDNS([server.address]) { fetcher async throws in
            #expect(try await fetcher.get("http://a.test:\(origin.port)/").text == "ok")
        }
    }

    @Test(
        "A fetcher limited to one address family queries only that family",
        arguments: [AddressFamilies.ipv4, .ipv6])
    func oneFamily(families: AddressFamilies) async throws {
        let server = try ScriptedDNS { _ in .noName() }
        try await withDNS([server.address]) {
            $0.addressFamilies = families
        } _: { fetcher async throws in
            _ = try await fetcher.failure("http://a.test/")
            #expect(server.questions.map(\.isIPv6) == [families == .ipv6])
        }
    }

    // MARK: Servers

    @Test("After SERVFAIL or REFUSED, the next DNS server is tried", arguments: [1, 2, 4, 5] as [UInt16])
    func failover(code: UInt16) async throws {
        let origin = try origin()
        let bad = try ScriptedDNS { _ in .code(code) }
        let good = try ScriptedDNS { _ in .addresses(["127.0.0.1"]) }
        try await withDNS([bad.address, good.address]) { fetcher async throws in
            #expect(try await fetcher.get("http://a.test:\(origin.port)/").text == "ok")
            #expect(bad.count("a.test") > 0 && good.count("a.test") > 0)
        }
        try await withDNS([bad.address]) {
            $0.dnsTries = 2
        } _: { fetcher async throws in
            #expect(try await fetcher.failure("http://a.test:\(origin.port)/")?.code == "DNS_FAILED")
        }
    }

    @Test("After an unreachable DNS server, the next one is tried at once")
    func refusedServer() async throws {
        let origin = try origin()
        let refused = try RefusedPort()
        let good = try ScriptedDNS { _ in .addresses(["127.0.0.1"]) }
        try await withDNS(["127.0.0.1:\(refused.port)", good.address]) {
            // A fetch that waited for the first server would reach its own deadline first.
            $0.dnsTimeoutMs = 60_000
        } _: { fetcher async throws in
            #expect(try await fetcher.get("http://a.test:\(origin.port)/").text == "ok")
        }
        try await withDNS(["127.0.0.1:\(refused.port)"]) { fetcher async throws in
            #expect(try await fetcher.failure("http://a.test/")?.code == "DNS_FAILED")
        }
    }

    @Test("A DNS server that has timed out is tried last")
    func deadServer() async throws {
        let origin = try origin()
        let dead = try ScriptedDNS { _ in .silence }
        let good = try ScriptedDNS { _ in .addresses(["127.0.0.1"]) }
        try await withDNS([dead.address, good.address]) {
            $0.dnsTimeoutMs = 300
        } _: { fetcher async throws in
            for index in 0..<20 {
                #expect(try await fetcher.get("http://h\(index).test:\(origin.port)/").text == "ok")
            }
            // Two queries detect the dead server. Later ones only probe for its recovery.
            #expect(dead.questions.count < 20, "\(dead.questions.count)")
            // The AAAA query is dropped if the A query was answered long before.
            #expect((20...40).contains(good.questions.count))
        }
    }

    @Test("A silent DNS server gives DNS_TIMEOUT after the configured attempts")
    func silence() async throws {
        let server = try ScriptedDNS { _ in .silence }
        try await withDNS([server.address]) { configuration in
            configuration.dnsTimeoutMs = 100
            configuration.dnsTries = 3
        } _: { fetcher async throws in
            let error = try await fetcher.failure("http://a.test/")
            #expect(error?.code == "DNS_TIMEOUT" && error?.isRetryable == true)
            #expect(try await eventually { server.count("a.test") >= 6 })
            #expect(server.count("a.test") == 6)
        }
    }

    @Test("The connect timeout ends a DNS lookup, and a late response is ignored")
    func late() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { question in
            question.name == "late.test" ? .held(.addresses(["127.0.0.1"])) : .addresses(["127.0.0.1"])
        }
        try await withDNS([server.address]) {
            $0.connectTimeoutMs = 200
        } _: { fetcher async throws in
            #expect(try await fetcher.failure("http://late.test:\(origin.port)/")?.code == "DNS_TIMEOUT")
        }
        try await withDNS([server.address]) { configuration in
            configuration.dnsTimeoutMs = 2_000
            configuration.dnsTries = 1
        } _: { fetcher async throws in
            #expect(try await fetcher.failure("http://late.test:\(origin.port)/")?.code == "DNS_TIMEOUT")
            for index in 0..<20 {
                #expect(try await fetcher.get("http://h\(index).test:\(origin.port)/").text == "ok")
            }
        }
    }

    // MARK: Concurrent lookups

    @Test("An unresponsive DNS zone does not delay lookups in other zones", arguments: ["test", "co.zz"])
    func tarpit(suffix: String) async throws {
        let origin = try origin()
        let server = try ScriptedDNS { question in
            question.name.contains(".tarpit.") ? .silence : .addresses(["127.0.0.1"])
        }
        try await withDNS([server.address]) {
            $0.dnsTimeoutMs = 60_000
            $0.disableDeadlines()
        } _: { fetcher async throws in
            let tarpit = Task {
                await withTaskGroup(of: Void.self) { group in
                    for index in 0..<2_000 {
                        group.addTask { _ = try? await fetcher.get("http://h\(index).tarpit.\(suffix)/") }
                    }
                }
            }
            #expect(try await eventually { server.questions.count >= 128 })
            // None of these zones may share the silent zone's limit.
            for index in 0..<200 {
                #expect(try await fetcher.get("http://good\(index).\(suffix):\(origin.port)/").text == "ok")
            }
            // 64 lookups of one zone are in flight, with two queries each. None has timed out.
            #expect(server.questions.count { $0.name.contains(".tarpit.") } == 128)
            tarpit.cancel()
            await tarpit.value
        }
    }

    @Test("10,000 concurrent DNS lookups use two sockets")
    func tenThousand() async throws {
        let server = try ScriptedDNS { _ in .noName(ttl: 60) }
        try await withDNS([server.address]) { configuration in
            // A busy machine may drop some of these datagrams, so the lookups get more attempts.
            configuration.dnsTimeoutMs = 3_000
            configuration.dnsTries = 8
            configuration.connectTimeoutMs = 100_000
            configuration.timeoutMs = 100_000
        } _: { fetcher async throws in
            let failed = await withTaskGroup(of: String.self) { group in
                for index in 0..<10_000 {
                    group.addTask {
                        do {
                            _ = try await fetcher.get("http://h\(index).z\(index % 100).test/")
                            return "answered"
                        } catch {
                            return (error as? FetchError)?.code ?? "\(error)"
                        }
                    }
                }
                var counts: [String: Int] = [:]
                for await code in group { counts[code, default: 0] += 1 }
                return counts
            }
            #expect(failed == ["DNS_NAME": 10_000])
            #expect(Set(server.questions.map(\.name)).count == 10_000)
            // The socket closes whenever no query is in flight, and reopens on another port.
            #expect(Set(server.questions.map(\.clientPort)).count < 100)
        }
    }

    @Test("A fetch cancelled during its DNS lookup leaks nothing")
    func cancelled() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { question in
            question.name.hasPrefix("silent") ? .silence : .addresses(["127.0.0.1"])
        }
        try await withDNS([server.address]) {
            $0.dnsTimeoutMs = 15_000
        } _: { fetcher async throws in
            let tasks = (0..<500).map { index in
                Task { try await fetcher.get("http://silent\(index % 200).test/") }
            }
            #expect(try await eventually { server.questions.count >= 100 })
            for task in tasks { task.cancel() }
            for task in tasks {
                let result = await task.result
                #expect(throws: FetchError.self) { try result.get() }
            }
            #expect(try await fetcher.get("http://a.other:\(origin.port)/").text == "ok")
        }
    }

    // MARK: Address overrides

    @Test("An address override takes precedence, and needs no DNS query")
    func given() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { _ in .noName() }
        try await withDNS([server.address]) { configuration in
            configuration.resolve = [
                "a.test:\(origin.port):127.0.0.1", "10.1.2.3:*:127.0.0.1",
                "localhost:\(origin.port):127.0.0.2",
            ]
        } _: { fetcher async throws in
            #expect(try await fetcher.get("http://A.test:\(origin.port)/").text == "ok")
            #expect(try await fetcher.get("http://10.1.2.3:\(origin.port)/").text == "ok")
            #expect(origin.requests.first?.header("host") == "a.test:\(origin.port)")
            #expect(try await fetcher.failure("http://localhost:\(origin.port)/") != nil)
            #expect(server.questions.isEmpty)
            #expect(try await fetcher.failure("http://a.test:\(origin.port + 1)/")?.code == "DNS_NAME")
        }
    }

    @Test("The hosts file is read, and again when it changes")
    func hostsFile() async throws {
        let origin = try origin()
        let server = try ScriptedDNS { _ in .noName(ttl: 0) }
        let folder = try TemporaryDirectory()
        let path = try folder.write("hosts", "127.0.0.1 first.test\n")
        try await withDNS([server.address]) {
            $0.hostsFile = path
        } _: { fetcher async throws in
            #expect(try await fetcher.get("http://first.test:\(origin.port)/").text == "ok")
            #expect(try await fetcher.failure("http://second.test:\(origin.port)/")?.code == "DNS_NAME")
            try folder.write("hosts", "127.0.0.1 second.test # now\n")
            #expect(
                try await eventually {
                    (try? await fetcher.get("http://second.test:\(origin.port)/").text) == "ok"
                })
            #expect(try await fetcher.failure("http://first.test:\(origin.port)/")?.code == "DNS_NAME")
            #expect(try await eventually { server.count("first.test") == 2 })
        }
    }

    @Test(
        "Subdomains of localhost resolve to loopback", arguments: ["localhost", "a.localhost", "LOCALHOST."])
    func local(name: String) async throws {
        let origin = try origin()
        let server = try ScriptedDNS { _ in .addresses(["192.0.2.1"]) }
        try await withDNS([server.address]) { fetcher async throws in
            #expect(try await fetcher.get("http://\(name):\(origin.port)/").text == "ok")
            #expect(server.questions.isEmpty)
        }
    }

    // MARK: Settings

    @Test("Invalid DNS settings fail the fetcher's creation, with the entry and a remedy")
    func settings() throws {
        let cases: [(String, (inout FetchConfiguration) -> Void)] = [
            (
                "dnsServers: the DNS server \"dns.test\" is not an IP address",
                { $0.dnsServers = ["1.1.1.1", "dns.test"] }
            ),
            (
                "resolve: the address override \"a.test:80\" is not of the form",
                { $0.resolve = ["a.test:80"] }
            ),
            ("dnsTimeoutMs is 0", { $0.dnsTimeoutMs = 0 }),
            ("dnsTries is 100", { $0.dnsTries = 100 }),
            ("dnsCacheMax is -1", { $0.dnsCacheMax = -1 }),
            (
                "the hosts file \"/no/such/file\" could not be read: No such",
                { $0.hostsFile = "/no/such/file" }
            ),
            ("the hosts file \"/\" could not be read", { $0.hostsFile = "/" }),
        ]
        for (expected, change) in cases {
            var configuration = FetchConfiguration()
            change(&configuration)
            let error = #expect(throws: FetchError.self) { _ = try Fetcher(configuration) }
            #expect(
                error?.kind == .config && error?.message.contains(expected) == true,
                "\(String(describing: error))")
        }
    }
}
