import Testing

@testable import MocraCore
@testable import MocraEngine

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

    @Test(arguments: [1, 60], [nil, 1_000, 60_000])
    func `a crawl runs close to a site's rate limit, and few of its requests are refused`(
        hosts: Int, windowMs: Int?
    ) throws {
        for retryAfterMs in [nil, 1_000] {
            var web = PlantedWeb(lanes: 2)
            web.add(
                hosts, pages: (windowMs == 60_000 ? 2_400 : 1_200) / hosts,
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

    @Test(arguments: [35_000, 1_200_000], [0, 1_000])
    func `a site is back at full pace as soon as its outage has ended`(outageMs: Int, delayMs: Int) throws {
        var web = PlantedWeb(delayMs: delayMs, concurrency: delayMs == 0 ? 4 : 1)
        web.add(2, pages: 1)
        web.add(1, pages: 800, latencyMs: 400) { _ in .outage(ms: 20_000..<20_000 + outageMs) }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.arrivalsMs.count == 802)
        let later = crawl.arrivalsMs.filter { $0 >= 20_400 + outageMs }
        let pages = later.count { $0 < later[0] + 30_000 }
        #expect(pages >= (delayMs == 0 ? 270 : 29))
    }

    @Test(arguments: [502, 503], [false, true])
    func `a site that is down for a job's first 55 seconds loses no page`(status: Int, robots: Bool) throws {
        for seed in 1...UInt64(5) {
            var web = PlantedWeb(delayMs: seed % 2 == 0 ? 0 : 1_000, lanes: 2, obeysRobots: robots)
            web.add(1, pages: 3)
            web.add(1, pages: seed > 3 ? 1 : 6) { _ in .outage(ms: 0..<55_000, status: status) }
            let crawl = try SimulatedCrawl(web, seed: seed)
            #expect(crawl.wrongErrors == 0, "seed \(seed)")
            #expect(crawl.earlyRequests == 0)
        }
    }

    @Test func `a crawl's only site and a single bad page get no longer than their retries`() throws {
        var web = PlantedWeb(delayMs: 1_000, obeysRobots: true)
        web.add(1, pages: 1) { _ in .always(status: 500) }
        #expect(try SimulatedCrawl(web).elapsedMs < 40_000)
        web.sites = []
        web.add(2, pages: 9) { _ in .refusesSomePages }
        #expect(try SimulatedCrawl(web).elapsedMs < 55_000)
    }

    @Test(arguments: [false, true])
    func `a Retry-After beyond a host's patience ends the job without another request`(ofRobots: Bool) throws
    {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2, obeysRobots: true)
        web.add(3, pages: 20)
        web.add(1, pages: 5) { _ in .maintenance(ofRobots: ofRobots) }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.elapsedMs < 30_000)
        #expect(crawl.requestsMs[3].count == (ofRobots ? 0 : 1))
        #expect(crawl.abandoned.map { $0.retryAt != nil } == [true])
    }

    @Test(arguments: [(20, true), (5, false)])
    func `a Retry-After is awaited if its hosts hold most of the job`(shops: Int, isAwaited: Bool) throws {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(shops, pages: 21, platform: "shops") { _ in .pauses(ms: 500..<100_000) }
        web.add(200, pages: 1)
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.arrivalsMs.count == 200 + shops * (isAwaited ? 21 : 1))
        #expect(crawl.earlyRequests == 0)
    }

    @Test(arguments: [PlantedWeb.Fault.pauses(ms: 8_000..<40_000), .outage(ms: 8_000..<600_000)])
    func `a short patience gives up even a crawl's only site`(fault: PlantedWeb.Fault) throws {
        var web = PlantedWeb(delayMs: 1_000)
        web.add(1, pages: 40) { _ in fault }
        let crawl = try SimulatedCrawl(web, patienceMs: 10_000)
        #expect(crawl.elapsedMs <= 25_000)
        #expect(crawl.abandoned.count == 1)
    }

    @Test(
        arguments: [
            PlantedWeb.Fault.pauses(ms: 0..<1_800_000), .outage(ms: 0..<5_400_000),
            .outage(ms: 0..<1_800_000, status: 502), .unreachable(ms: 0..<1_800_000),
        ], [1, 10])
    func `a long patience outlasts the retries and the circuit breaker`(fault: PlantedWeb.Fault, pages: Int)
        throws
    {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(30, pages: 1)
        web.add(1, pages: pages) { _ in fault }
        let crawl = try SimulatedCrawl(web, patienceMs: 6_600_000)
        #expect(crawl.arrivalsMs.count == 30 + pages)
        #expect(crawl.earlyRequests == 0)
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func `a short patience does not wait for a retry of robots that is due after its end`(seed: UInt64) throws
    {
        var web = PlantedWeb(obeysRobots: true)
        web.add(1, pages: 1) { _ in .outage(ms: 0..<600_000, status: 500) }
        #expect((3_000..<6_000).contains(try SimulatedCrawl(web, seed: seed, patienceMs: 3_000).elapsedMs))
    }

    @Test(arguments: [1, 10])
    func `a patience of a minute covers a host that has never responded`(pages: Int) throws {
        var web = PlantedWeb(delayMs: 1_000)
        web.add(1, pages: 30)
        web.add(1, pages: pages) { _ in .unreachable(ms: 0..<80_000) }
        #expect(try SimulatedCrawl(web, patienceMs: 60_000).arrivalsMs.count == 30 + pages)
    }

    @Test func `a short patience does not keep trying a dead host throughout a long crawl`() throws {
        var web = PlantedWeb(delayMs: 1_000)
        web.add(1, pages: 1_000)
        web.add(1, pages: 1) { _ in .dropsSYNs }
        #expect(try SimulatedCrawl(web, patienceMs: 10_000).requestsMs[1].count <= 12)
    }

    @Test(arguments: [PlantedWeb.Fault.always(status: 503), .always(status: 500), .dropsSYNs])
    func `a long patience ends on time`(fault: PlantedWeb.Fault) throws {
        var web = PlantedWeb(delayMs: 1_000)
        web.add(1, pages: 1)
        web.add(1, pages: 10) { _ in fault }
        #expect((590_000..<640_000).contains(try SimulatedCrawl(web, patienceMs: 600_000).elapsedMs))
    }

    @Test func `a host keeps its queue through its Retry-After while a slow site has work`() throws {
        var web = PlantedWeb(lanes: 2)
        web.add(1, pages: 400, latencyMs: 10_000)
        web.add(1, pages: 5) { _ in .maintenance(ofRobots: false) }
        #expect(try SimulatedCrawl(web).requestsMs[1].count == 2)
    }

    @Test(arguments: [(2_500, false), (6_500, true)])
    func `only a host that has served five pages is awaited for long`(fromMs: Int, isAwaited: Bool) throws {
        var web = PlantedWeb(delayMs: 1_000)
        web.add(1, pages: 1)
        web.add(1, pages: 40) { _ in .outage(ms: fromMs..<600_000) }
        let crawl = try SimulatedCrawl(web)
        #expect(isAwaited ? crawl.wrongErrors == 0 : (60_000..<75_000).contains(crawl.elapsedMs))
    }

    @Test(arguments: [
        PlantedWeb.Fault.timesOut(share: 0.5), .random(status: 503, share: 0.7), .slows(ms: 20_000..<120_000),
    ])
    func `a struggling host gets fewer requests than its delay allows`(fault: PlantedWeb.Fault) throws {
        var web = PlantedWeb(delayMs: 500, concurrency: 32)
        web.add(1, pages: 400) { _ in fault }
        let requests = try SimulatedCrawl(web).requestsMs[0].count { (20_000..<80_000).contains($0) }
        #expect(requests <= 80, "of 120")
    }

    @Test(arguments: [(0, 15_000), (1_000, 35_000)])
    func `neighbours that each refuse one page at any rate cost each other one trial of a lower rate`(
        delayMs: Int, lastMs: Int
    ) throws {
        var web = PlantedWeb(delayMs: delayMs, lanes: 2)
        web.add(80, pages: 9, latencyMs: 20, platform: "campus") { _ in .refusesSomePages }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.arrivalsMs.count == 640)
        #expect(crawl.arrivalsMs.last ?? .max <= lastMs)
    }

    @Test func `a host in an outage is not abandoned while other hosts still have pages to crawl`() throws {
        var web = PlantedWeb(delayMs: 1_000, lanes: 2)
        web.add(1, pages: 400)
        web.add(1, pages: 30) { _ in .outage(ms: 0..<200_000) }
        let crawl = try SimulatedCrawl(web)
        #expect(crawl.wrongErrors == 0)
    }
}
