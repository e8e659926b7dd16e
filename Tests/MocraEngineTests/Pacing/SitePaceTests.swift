import Testing

@Suite("The pace at simulated sites")
struct SitePaceTests {
    @Test(arguments: [(100, 5), (500, 1)])
    func `hosts that always return 429 do not slow other hosts on the same blog platform`(
        blogs: Int, pages: Int
    ) throws {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(blogs, pages: pages, platform: "blogs") { $0 % 10 == 3 ? .always(status: 429) : nil }
        let crawl = try SimulatedCrawl(web)
        // One check for a rate limit shared by these hosts may cost a few seconds.
        #expect(crawl.arrivalsMs.last ?? .max <= web.idealMs + 10_000)
        #expect(crawl.wrongErrors == 0)
        #expect(crawl.elapsedMs <= 100_000)
    }

    @Test(arguments: [1, 60], [nil, 1_000])
    func `a crawl runs close to a site's rate limit, and few of its requests are refused`(
        hosts: Int, windowMs: Int?
    ) throws {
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
    func `a crawl of 20 hosts that share one low rate limit reaches 70% of the allowed rate`(windowMs: Int?)
        throws
    {
        var web = PlantedWeb(delayMs: 1_000, concurrency: 4, lanes: 2)
        web.add(20, pages: 36, limit: .init(perSecond: 3, windowMs: windowMs))
        #expect(try SimulatedCrawl(web).efficiency >= 0.7)
    }

    @Test(arguments: [(429, 0.05), (503, 0.1)])
    func `random 429 and 503 responses unrelated to the request rate slow a crawl by less than half`(
        status: Int, share: Double
    )
        throws
    {
        var web = PlantedWeb(concurrency: 16)
        web.add(1, pages: 600, latencyMs: 690) { _ in .random(status: status, share: share) }
        let efficiencies = try (1...5).map { try SimulatedCrawl(web, seed: $0).efficiency }.sorted()
        #expect(efficiencies[2] >= 0.55, "\(efficiencies)")
    }

    @Test(arguments: [PlantedWeb.Fault.always(status: 503), .always(status: 429), .hangs, .resets])
    func `a host that fails every request does not keep a small crawl from finishing promptly`(
        fault: PlantedWeb.Fault
    ) throws {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(18, pages: 1)
        web.add(1, pages: 20) { _ in fault }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.elapsedMs <= 100_000)
    }

    @Test(arguments: [(5, 8_000), (0, 0)])
    func `a 20-minute 503 outage loses no page of a site that worked before, or of the only site`(
        others: Int, fromMs: Int
    ) throws {
        var web = PlantedWeb(delayMs: 1_000)
        web.add(others, pages: 1)
        web.add(1, pages: 100) { _ in .outage(ms: fromMs..<fromMs + 1_200_000) }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.arrivalsMs.count == 100 + others)
    }

    @Test func `a host in an outage is not abandoned while other hosts still have pages to crawl`() throws {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(1, pages: 400)
        web.add(1, pages: 30) { _ in .outage(ms: 0..<200_000) }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.wrongErrors == 0)
    }
}
