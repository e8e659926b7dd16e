import Foundation
import MocraClient
import TestSupport
import Testing

@Suite("Client: long runs", .timeLimit(.minutes(30)))
struct ClientSoakTests {
    @Test(
        "server reloads and DNS and certificate changes fail no GET, repeat no POST and leak nothing",
        .native("Settings"))
    func soak() async throws {
        // Descriptors and memory can only be counted in a process without other tests.
        await #expect(processExitsWith: .success) {
            var soak = try await onThread { try Soak() }
            for _ in 0..<2 { try await soak.renewAndReload() }
            let descriptors = try openDescriptors().count
            let memory = try anonymousKiB()
            for _ in 0..<TestSize.pick(2, full: 60) { try await soak.renewAndReload() }
            #expect(try await eventually { try openDescriptors().count <= descriptors + Soak.callsPerRound })
            // scripts/sanitize sets this for both sanitizers, which hold on to freed memory.
            if ProcessInfo.processInfo.environment["ASAN_OPTIONS"] == nil {
                let growth = try anonymousKiB() - memory
                #expect(growth < 8_192)
            }
            let posts = try soak.nginx.accessLog().filter { $0.request.hasPrefix("POST") }.map(\.target)
            #expect(Set(posts).count == posts.count)
            #expect(posts.count > soak.rounds * Soak.callsPerRound / 4)
        }
    }
}

private func anonymousKiB() throws -> Int {
    let match = try readText("/proc/self/status").firstMatch(of: /RssAnon:\s*(\d+)/)
    return try #require(match.flatMap { Int($0.1) })
}

/// One client, and a host with a healthy address, one that closes connections and one that refuses them.
private struct Soak: Sendable {
    static let callsPerRound = 8

    let nginx: NginxServer
    private(set) var rounds = 0
    private let authority: TestAuthority
    private let sick: ScriptedOrigin
    private let resolver: ScriptedDNS
    private let addresses: Locked<[String]>
    private let client: FetchClient
    private var random = SeededRandom(seed: 1)

    init() throws {
        let authority = try TestAuthority()
        let addresses = Locked<[String]>([])
        let resolver = try ScriptedDNS { _ in .addresses(addresses.value, ttl: 1) }
        sick = try ScriptedOrigin(
            address: "127.0.0.2", port: FreePort.next(), onConnect: { _ in [.close] },
            answer: { _ in [.close] })
        let directives = """
            listen 127.0.0.3:\(sick.port) ssl http2; listen 127.0.0.4:\(sick.port) ssl http2;
            ssl_client_certificate \(authority.rootPath); ssl_verify_client on;
            keepalive_requests 20; return 200 "$pid $ssl_client_serial";
            """
        let own = try authority.certificate("server", names: "DNS:a.test")
        nginx = try NginxServer([NginxSite(.directives(directives), certificate: own)])
        let identity = try authority.certificate("client", names: nil)
        client = try makeClient {
            $0.network.caFile = try authority.join("ca", [authority.rootPath])
            $0.network.clientCert = identity.certificatePath
            $0.network.clientKey = identity.keyPath
            $0.network.dnsServers = [resolver.address]
            $0.network.usesSearchDomains = false
        }
        self.authority = authority
        self.addresses = addresses
        self.resolver = resolver
    }

    /// Keeps the client busy until a new worker of nginx has seen a new client certificate.
    mutating func renewAndReload() async throws {
        var seen = try await round()
        let before = seen
        // The child task must not read self, which each round changes.
        let renew: @Sendable () throws -> Void = { [authority, nginx] in
            _ = try authority.certificate("server", names: "DNS:a.test")
            let identity = try authority.certificate("client", names: nil)
            _ = try authority.join("ca", [authority.rootPath, identity.certificatePath])
            nginx.reload()
        }
        async let renewal: Void = onThread(renew)
        let deadline = ContinuousClock.now + .seconds(120)
        while !seen.isDisjoint(with: before), ContinuousClock.now < deadline { seen = try await round() }
        try await renewal
        try #require(seen.isDisjoint(with: before))
    }

    /// Returns the process IDs and serial numbers in the responses.
    private mutating func round() async throws -> Set<Substring> {
        rounds += 1
        let healthy = Int.random(in: 3...4, using: &random)
        addresses.set([2, healthy, 5].shuffled(using: &random).map { "127.0.0.\($0)" })
        let url = "https://a.test:\(sick.port)/\(rounds)"
        return try await withThrowingTaskGroup(of: String.self) { [client] group in
            for call in 0..<Self.callsPerRound / 2 {
                group.addTask { try await client.get(url).requireSuccess().text }
                // A reload may close a connection under a POST, which then must fail.
                group.addTask { (try? await client.post("\(url)/\(call)").text) ?? "" }
            }
            var words: Set<Substring> = []
            for try await text in group { words.formUnion(text.split(separator: " ")) }
            return words
        }
    }
}
