import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The pace of whole simulated crawls")
struct CrawlPaceTests {
    @Test(arguments: [(330, 6_000, 0), (120, 300, 4_000)])
    func `one nearby site does not make the latency of distant sites look like saturated bandwidth`(
        roundTripMs: Int, latencyMs: Int, bodyMs: Int
    ) throws {
        var web = PlantedWeb(pageBytes: 20_000)
        web.add(1, pages: 1)
        web.add(1_500, pages: 1, latencyMs: latencyMs, roundTripMs: roundTripMs, bodyMs: bodyMs)
        let retested = try SimulatedCrawl(web).elapsedMs
        web.answersRetests = false
        let untested = try SimulatedCrawl(web).elapsedMs
        web.sites.removeFirst()
        let alone = try SimulatedCrawl(web).elapsedMs
        #expect(retested <= alone * 3 / 2)
        #expect(untested > 2 * alone)
    }

    @Test(arguments: [Bottleneck.link, .store, .sink, .politeness, .sites, .rateLimit])
    func `a simulated crawl with one bottleneck reports that bottleneck`(limit: Bottleneck) throws {
        let names = try (0..<TestSize.pick(1, full: 12)).map { number in
            var web = PlantedWeb(delayMs: limit == .sites ? 0 : 1_000, lanes: [2, 1, 8, 64][number % 4])
            let rate = [20.0, 10, 40][number % 3]
            switch limit {
            case .link: web.linkRate = rate
            case .store: web.diskRate = rate
            case .sink: web.sinkRate = rate
            case .rateLimit: web.add(Int(rate), pages: 30, limit: .init(perSecond: rate / 4))
            default: web.add(Int(rate) / 2, pages: 120, latencyMs: 800)
            }
            if web.sites.isEmpty { web.add(Int(rate) * 12, pages: 10, bodyMs: 100) }
            return try SimulatedCrawl(web, seed: UInt64(number)).limitedBy
        }
        #expect(names.allSatisfy { $0 == limit }, "\(names.map { $0?.name ?? "none" })")
    }

    @Test func `a simulated crawl on a gigabit network reaches 85% of the ideal speed`() throws {
        let gigabits = TestSize.pick(1, full: 10)
        var web = PlantedWeb(
            delayMs: 1_000, lanes: 16, pageBytes: 1_250_000, linkRate: 100 * Double(gigabits))
        web.add(
            300 * gigabits, pages: TestSize.pick(10, full: 40), latencyMs: 300, roundTripMs: 80, bodyMs: 600)
        let crawl = try SimulatedCrawl(web)
        print("efficiency at \(gigabits) Gbit/s: \(crawl.efficiency)")
        #expect(crawl.efficiency >= 0.85)
    }

    @Test func `random simulated crawls stay polite, and come close to the ideal speed`() throws {
        var results: [(efficiency: Double, seed: Int)] = []
        var (wrong, pages) = (0, 0)
        let seeds = (1...).lazy.filter { PlantedWeb.mixture(seed: UInt64($0)).idealMs >= 120_000 }
        for seed in seeds.prefix(TestSize.pick(7, full: 200)) {
            let crawl = try SimulatedCrawl(.mixture(seed: UInt64(seed)))
            results.append((crawl.efficiency, seed))
            wrong += crawl.wrongErrors
            pages += crawl.arrivalsMs.count
            #expect(crawl.earlyRequests == 0, "seed \(seed)")
        }
        results.sort(by: <)
        print("median \(results[results.count / 2]), worst \(results.prefix(3))")
        print("\(wrong) wrong errors in \(pages) pages")
        #expect(results[results.count / 2].efficiency >= 0.85)
        #expect(results[0].efficiency >= 0.5)
        #expect(wrong * 1_000 <= pages)
    }
}
