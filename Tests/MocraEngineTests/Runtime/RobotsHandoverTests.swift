import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

struct RobotsHandoverTests {
    private let rules = RobotsRules.parse(
        Array("User-agent: *\nDisallow: /a*b$\nAllow: /a\nCrawl-delay: 2\nSitemap: /map.xml".utf8).span,
        productToken: "mocra")
    private let hosts = (0..<20).map { "host\($0).test" }

    private func client(userAgent: String = "mocra") -> RobotsCache.Client {
        var fetch = FetchConfiguration()
        fetch.userAgent = userAgent
        return .init(cache: RobotsCache(), scope: .init(.init(fetch, loops: 1, parsers: 1), proxyPool: nil))
    }

    private func entries(_ client: RobotsCache.Client) -> [RobotsCache.Entry] {
        client.cache.entries(in: client.scope, bytesMax: .max) { _ in true }
    }

    private func export(receivedAt: LoopInstant = .now()) throws -> [UInt8] {
        let owner = client()
        for host in hosts {
            let entry = RobotsCache.Entry(
                home: "http://\(host)/robots.txt", usesSearchDomains: false, rules: rules, freshMs: 5_000,
                receivedAt: receivedAt)
            owner.cache.add(entry, in: owner.scope)
        }
        return try #require(RobotsHandover.export(from: owner, ShardMap(count: 2, own: 1, run: "run")))
    }

    @Test("cached robots.txt rules move with their shard to its new node, and keep their expiry time")
    func passesTheRulesOfOneShardWithoutRenewingThem() throws {
        let receivedAt = LoopInstant(nanoseconds: LoopInstant.now().nanoseconds - 1_000_000_000)
        let requestedAt = LoopInstant.now()
        let handover = try #require(
            RobotsHandover(try export(receivedAt: receivedAt), requestedAt: requestedAt))
        let (successor, stranger) = (client(), client(userAgent: "other"))
        handover.add(to: successor)
        handover.add(to: stranger)
        let own = hosts.filter { ShardMap.shard(ofHost: $0[...], count: 2) == 1 }
        #expect(1..<hosts.count ~= own.count)
        #expect(entries(successor).map(\.home) == own.reversed().map { "http://\($0)/robots.txt" })
        #expect(entries(successor).allSatisfy { $0.rules == rules && $0.freshMs == 5_000 })
        #expect(entries(successor).allSatisfy { $0.receivedAt <= receivedAt.advanced(byMs: 1) })
        #expect(entries(stranger).isEmpty)
    }

    @Test("corrupted robots.txt rules from a shard's previous node are refused or are safe to apply")
    func damagedBytesAreRefusedOrGiveUsableRules() throws {
        let bytes = try export()
        var (random, refused) = (SeededRandom(seed: 24), 0)
        for _ in 0..<300 {
            var damaged = bytes
            damaged[.random(in: bytes.indices, using: &random)] = .random(in: 0...255, using: &random)
            guard let handover = RobotsHandover(damaged, requestedAt: .now()) else {
                refused += 1
                continue
            }
            let successor = client()
            handover.add(to: successor)
            // A rule that points outside its pattern buffer would crash here.
            for entry in entries(successor) { _ = entry.rules.allows("/other") }
        }
        #expect(refused > 0)
    }
}
