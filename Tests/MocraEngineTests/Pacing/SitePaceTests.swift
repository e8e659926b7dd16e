import Testing

@Suite("The pace at simulated sites")
struct SitePaceTests {
    @Test(arguments: [(100, 5), (500, 1)])
    func `blogs that always refuse do not slow their neighbours`(blogs: Int, pages: Int) throws {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(blogs, pages: pages, platform: "blogs") { $0 % 10 == 3 ? .always(status: 429) : nil }
        let crawl = try SimulatedCrawl(web)
        // The group's one experiment may cost a few seconds.
        #expect(crawl.arrivalsMs.last ?? .max <= web.idealMs + 10_000)
        #expect(crawl.wrongErrors == 0)
        #expect(crawl.elapsedMs <= 100_000)
    }

    @Test(arguments: [1, 60], [nil, 1_000])
    func `a crawl nears a site's rate limit, and seldom exceeds it`(hosts: Int, windowMs: Int?) throws {
        for retryAfterMs in [nil, 1_000] {
            var web = PlantedWeb(lanes: 2)
            web.add(
                hosts, pages: 1_200 / hosts,
                limit: .init(perSecond: 5, windowMs: windowMs, retryAfterMs: retryAfterMs))
            let crawl = try SimulatedCrawl(web)
            #expect(crawl.efficiency >= 0.7)
            #expect(crawl.limited.refused * 9 <= crawl.limited.served)
            #expect(crawl.wrongErrors <= 1)
        }
    }

    @Test(arguments: [nil, 2_000])
    func `hosts behind a slow shared limit do not also slow down on their own`(windowMs: Int?) throws {
        var web = PlantedWeb(delayMs: 1_000, concurrency: 4, lanes: 2)
        web.add(20, pages: 36, limit: .init(perSecond: 3, windowMs: windowMs))
        #expect(try SimulatedCrawl(web).efficiency >= 0.7)
    }

    @Test(arguments: [(429, 0.05), (503, 0.1)])
    func `refusals that do not depend on the rate cost less than half the speed`(status: Int, share: Double)
        throws
    {
        var web = PlantedWeb(concurrency: 16)
        web.add(1, pages: 600, latencyMs: 690) { _ in .random(status: status, share: share) }
        let efficiencies = try (1...5).map { try SimulatedCrawl(web, seed: $0).efficiency }.sorted()
        #expect(efficiencies[2] >= 0.55, "\(efficiencies)")
    }

    @Test(arguments: [PlantedWeb.Fault.always(status: 503), .always(status: 429), .hangs, .resets])
    func `a host that never serves a page does not hold up a small job`(fault: PlantedWeb.Fault) throws {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(18, pages: 1)
        web.add(1, pages: 20) { _ in fault }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.elapsedMs <= 100_000)
    }

    @Test(arguments: [(5, 8_000), (0, 0)])
    func `a site that has served pages, or is the only one, loses none in 20 minutes of 503`(
        others: Int, fromMs: Int
    ) throws {
        var web = PlantedWeb(delayMs: 1_000)
        web.add(others, pages: 1)
        web.add(1, pages: 100) { _ in .outage(ms: fromMs..<fromMs + 1_200_000) }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.arrivalsMs.count == 100 + others)
    }

    @Test func `a failing host keeps its queue while others have work`() throws {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(1, pages: 400)
        web.add(1, pages: 30) { _ in .outage(ms: 0..<200_000) }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.wrongErrors == 0)
    }
}
