import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

struct StoredSiteTests {
    private let rules = RobotsRules.parse(
        Array("User-agent: *\nDisallow: /a*b$\nAllow: /c".utf8).span, productToken: "mocra")

    private func fallbacks(
        host: String = "a.test", agent: String = "mocra", days: Int64 = 0,
        damage: (inout [UInt8]) -> Void = { _ in }
    ) throws -> [RobotsRules] {
        var row = StoredSite.row(
            rules, of: try WebURL("http://a.test/robots.txt"), for: "mocra", at: .init(milliseconds: 1))
        damage(&row.value)
        var batch = StoreBatch()
        batch.put(.meta, row.key, row.value)
        let store = MemoryStore()
        try store.write(batch, durably: false)
        return try StoredSite(host, in: store).fallbacks(
            for: agent, at: .init(milliseconds: days * 86_400_000)
        ).map(\.rules)
    }

    @Test func `stored robots.txt rules apply only to their host and user agent, for 30 days`() throws {
        #expect(try fallbacks(days: 30) == [rules])
        #expect(try fallbacks(days: 31) == [])
        #expect(try fallbacks(host: "www.a.test") == [])
        #expect(try fallbacks(agent: "other") == [])
    }

    @Test func `corrupted stored robots.txt rules never cause an out-of-bounds read`() throws {
        var random = SeededRandom(seed: 1)
        for _ in 0..<500 {
            let found = try fallbacks { bytes in
                bytes[Int.random(in: bytes.indices, using: &random)] = UInt8(
                    truncatingIfNeeded: random.next())
                bytes.removeLast(Int.random(in: 0...3, using: &random))
            }
            for each in found { #expect(each.rules.allSatisfy { $0.end <= each.patterns.count }) }
        }
    }

    @Test
    func `a resume checks only one of the postponed URLs of a host that is still over its page limit`() throws
    {
        let store = MemoryStore()
        let opening = try RunOpening(
            store, [try CompiledModule(SiteModule(starts: []))], newRun: RunIdentifier(high: 1, low: 2))
        let deferred = DeferredURLs(frontier: FrontierStore(opening, maxDepth: nil), reason: .budget)
        var batch = StoreBatch()
        for number in 0..<UInt64(30) {
            let url = try WebURL("http://h\(number / 10).test/\(number)")
            let pending = PendingRequest(
                request: Request(url), moduleIndex: 0, nodeIndex: 0, parent: nil, redirectChain: [])
            deferred.add(
                FrontierCandidate(url: url, identity: nil, depth: 0, priority: 0, payload: pending),
                at: FrontierKey(host: number / 10, order: 0, depth: 0, sequence: number), &batch)
        }
        try store.write(batch, durably: false)
        var (refused, chosen) = (0, 0)
        var last: FrontierKey?
        repeat {
            let next = try deferred.choose(after: last) { url in
                if url.host != "h2.test" { refused += 1 }
                return url.host == "h2.test"
            }
            chosen += next.rows.count
            last = next.last
        } while last != nil
        #expect(refused == 2)
        #expect(chosen == 10)
    }
}
