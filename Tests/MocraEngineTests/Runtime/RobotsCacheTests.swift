import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The robots.txt cache")
struct RobotsCacheTests {
    private static let day = 86_400_000

    private func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }

    private func key(_ host: String, _ change: (inout FetchConfiguration) -> Void = { _ in })
        -> RobotsCache.Key
    {
        var fetch = FetchConfiguration()
        change(&fetch)
        return RobotsCache.Key(
            RobotsTicket(origin: "http://\(host)"),
            scope: .init(LoopPool.Settings(fetch, loops: 1, parsers: 1), proxyPool: nil),
            usesSearchDomains: false)
    }

    /// The age of a hit. After a miss, the fetch ends with `response`.
    @discardableResult private func age(
        _ key: RobotsCache.Key, in cache: RobotsCache, atMs ms: Int = 0, ttlMs: Int = day,
        response: RobotsCache.Response? = nil
    ) async -> Int? {
        if case .hit(_, let ageMs) = await cache.lookup(key, ttlMs: ttlMs, at: at(ms)) { return ageMs }
        cache.finish(key, with: response, at: at(ms))
        return nil
    }

    @Test(
        "a robots.txt in the cache shared by runs expires at the same time as in a single run",
        arguments: [
            (nil, 7 * day, day), (nil, 5_000, 5_000), (0, day, 600_000), (900_000, day, 900_000),
            (900_000, 5_000, 5_000),
        ])
    func aResponseExpiresAsInASingleRun(freshMs: Int?, ttlMs: Int, lifetimeMs: Int) async {
        let (cache, key) = (RobotsCache(), key("a.test"))
        await age(key, in: cache, response: .rules(.allowAll, freshMs: freshMs))
        #expect(await age(key, in: cache, atMs: lifetimeMs - 1, ttlMs: ttlMs) == lifetimeMs - 1)
        #expect(await age(key, in: cache, atMs: lifetimeMs, ttlMs: ttlMs) == nil)

        var memory = RobotsMemory()
        let ruling = memory.settle(
            .allowAll, freshMs: freshMs, ageMs: 3_000, ttlMs: ttlMs, failureTtlMs: 600_000, at: at(3_000))
        #expect(ruling.until == at(lifetimeMs), "a hit does not extend the lifetime")
    }

    @Test("robots.txt is cached separately for each client certificate and IP address policy")
    func identitiesAndAddressPoliciesDoNotMix() async {
        let cache = RobotsCache()
        await age(key("a.test"), in: cache, response: .rules(.allowAll, freshMs: nil))
        #expect(await age(key("a.test"), in: cache) == 0)
        #expect(await age(key("a.test") { $0.clientCert = "other.pem" }, in: cache) == nil)
        #expect(await age(key("a.test") { $0.addressPolicy = .any }, in: cache) == nil)
    }

    @Test func aRobotsCacheOverItsByteLimitEvictsTheLeastRecentlyUsedRules() async {
        let text = Array(("User-agent: *\n" + (0..<1_000).map { "Disallow: /\($0)\n" }.joined()).utf8)
        let response = RobotsCache.Response.rules(.parse(text.span, productToken: "mocra"), freshMs: nil)
        let cache = RobotsCache(bytesMax: 60_000)
        for host in ["a", "b", "a", "c"] { await age(key(host), in: cache, response: response) }
        var cached: [String] = []
        for host in ["a", "b", "c"] where await age(key(host), in: cache) != nil { cached.append(host) }
        #expect(cached == ["a", "c"])
    }

    @Test("after random operations, the LRU cache matches a simple model", arguments: 0..<10)
    func theLRUCacheMatchesAList(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var cache = LRUCache<Int, Int>(bytesMax: 100)
        var model: [(key: Int, value: Int, bytes: Int)] = []
        for step in 0..<500 {
            let key = Int.random(in: 0..<12, using: &random)
            let known = model.firstIndex { $0.key == key }.map { model.remove(at: $0) }
            if Bool.random(using: &random) {
                #expect(cache.value(for: key) == known?.value)
                if let known { model.append(known) }
                continue
            }
            let bytes = step % 50 == 0 ? 101 : Int.random(in: 1...40, using: &random)
            cache.insert(step, for: key, bytes: bytes)
            if bytes <= 100 { model.append((key, step, bytes)) }
            while model.map(\.bytes).reduce(0, +) > 100 { model.removeFirst() }
        }
    }
}
