import HeapModule
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A lane on virtual time, with workers, an LRU connection pool and a CPU that handles one page at a time.
/// Host `n` is `hn.test` and has index `n`. Every request is checked against its host's delay.
private struct BroadCrawl {
    private struct Response: Comparable {
        var atMs: Int
        var order: Int
        var action: FrontierAction

        static func < (left: Self, right: Self) -> Bool {
            (left.atMs, left.order) < (right.atMs, right.order)
        }
    }

    static let poolSize = 1_024
    static let workers = 256
    private static let tickMs = 20
    /// When servers close an idle connection.
    var idleMs = Int.max

    var frontier: FrontierMachine<Int>
    var pagesPerSecond = 300
    /// Hosts whose robots.txt asks for 30 s between requests.
    var isDelayed: (Int) -> Bool = { _ in false }
    /// Hosts that never accept a connection.
    var isDead: (Int) -> Bool = { _ in false }
    var pace: ModulePace?
    /// The number of pages that the sink accepts once per second, or nil for no limit.
    var sinkPagesPerSecond: Int?
    /// Whether each page waits until it is written, as for an archive, rather than only for a full outbox.
    var waitsForEachPage = false
    /// The pages that the sink took in each second.
    private(set) var delivered: [Int] = []
    private var gate = ProcessMachine(LoadLimitMachine(limitMax: Self.workers, .shard))
    private var lag = SinkLagMachine()
    private var backlog: ArraySlice<LoopInstant> = []
    private(set) var pages: [Int] = []
    private(set) var connections = 0
    private var nowMs = 0
    private var lastRequest: [Int: (atMs: Int, number: Int)] = [:]
    /// The host of each request. A connection is open until `poolSize` other hosts were used after it.
    private var requests: [Int] = []
    private var oldestPooled = 0
    private var pooled = 0
    private var responses = Heap<Response>()
    private var urls = 0

    private var now: LoopInstant { LoopInstant(nanoseconds: 1).advanced(byMs: nowMs) }
    var connectionsPerPage: Double { Double(connections) / Double(pages.count) }

    init(hosts: Int, hasWorkingSet: Bool = true) throws {
        var limits = FrontierLimits()
        limits.guardsTraps = false
        limits.robotsFetchesMax = Self.workers / 4
        limits.poolSize = hasWorkingSet ? Self.poolSize : nil
        frontier = FrontierMachine(limits)
        for host in 0..<hosts { try discover(host) }
    }

    private mutating func discover(_ host: Int) throws {
        urls += 1
        let url = try WebURL("http://h\(host).test/\(urls)")
        _ = frontier.discover(
            FrontierCandidate(url: url, identity: nil, depth: 0, priority: 0, payload: urls))
    }

    mutating func run(seconds: Int) throws {
        while nowMs < seconds * 1_000 {
            var cpu = pagesPerSecond * Self.tickMs / 1_000
            while cpu > 0, let response = responses.min, response.atMs <= nowMs {
                _ = responses.popMin()
                if case .fetch = response.action { cpu -= 1 }
                try finish(response.action)
            }
            if let sinkPagesPerSecond, nowMs % 1_000 == 0 { deliver(sinkPagesPerSecond) }
            while responses.count < Self.workers, !gate.isSinkFull, start() {}
            nowMs += Self.tickMs
        }
    }

    /// Pauses the lane. When it resumes, sink backpressure holds it briefly.
    mutating func pause(seconds: Int) {
        nowMs += seconds * 1_000
        frontier.workingSet.heldBySink(at: now)
    }

    private mutating func deliver(_ count: Int) {
        delivered.append(min(count, backlog.count))
        for queuedAt in backlog.prefix(count) { lag.written(queuedAt: queuedAt, at: now) }
        backlog = backlog.dropFirst(count)
        let waiting = waitsForEachPage ? backlog.count : lag.isFull ? gate.sinkWaits : 0
        let now = now
        while gate.sinkWaits > waiting { gate.endSinkWait(&frontier.workingSet, at: now) }
    }

    private mutating func start() -> Bool {
        let action = frontier.next(at: now) { [pace, now] _, _ in
            if case .askAgain(let instant) = pace?.turn(at: now) { .closed(until: instant) } else { .open }
        }
        switch action {
        case .fetch(let id):
            pages.append(frontier.entry(id).host)
            request(frontier.entry(id).host, action)
            frontier.requestLeft(id, at: now)
        case .fetchRobots(let ticket):
            request(frontier.hostIndex(of: ticket.url), action)
            frontier.robotsRequestLeft(ticket, at: now)
        case .fail(let id, _, _): frontier.bury(id)
        case .wait(let until):
            if until <= now { Issue.record("the lane would spin") }
            return false
        case .idle: return false
        case .skip, .setAside, .lookup:
            Issue.record("unexpected \(action)")
            return false
        }
        return true
    }

    private mutating func request(_ host: Int, _ action: FrontierAction) {
        let last = lastRequest.updateValue((nowMs, requests.count), forKey: host)
        if let last, nowMs - last.atMs < (isDelayed(host) ? 30_000 : 1_000) {
            Issue.record("host \(host) got two requests within \(nowMs - last.atMs) ms")
        }
        requests.append(host)
        if last?.number ?? -1 < oldestPooled {
            connections += 1
            pooled += 1
        } else if let last, nowMs - last.atMs > idleMs {
            connections += 1
        }
        while pooled > Self.poolSize {
            if lastRequest[requests[oldestPooled]]?.number == oldestPooled { pooled -= 1 }
            oldestPooled += 1
        }
        let atMs = nowMs + (isDead(host) ? 5_000 : 200)
        responses.insert(Response(atMs: atMs, order: requests.count, action: action))
    }

    private mutating func finish(_ action: FrontierAction) throws {
        if case .fetch(let id) = action {
            frontier.fetchEnded(id, sentAt: nil)
            let host = frontier.entry(id).host
            // The host runs out of URLs for a moment, which must not end its visit.
            frontier.finish(id)
            try discover(host)
            guard sinkPagesPerSecond != nil else { return }
            backlog.append(now)
            lag.queued()
            if waitsForEachPage || lag.isFull { gate.beginSinkWait() }
        } else if case .fetchRobots(let ticket) = action {
            let host = frontier.hostIndex(of: ticket.url)
            let text = Array("User-agent: *\nCrawl-delay: \(isDelayed(host) ? 30 : 1)\n".utf8)
            let outcome: RobotsOutcome =
                isDead(host)
                ? .failed(FetchFailure(kind: .timeoutConnect, message: "no connection", isRetryable: true))
                : .rules(RobotsRules.parse(text.span, productToken: "mocra"))
            frontier.robotsFetchEnded(ticket, sentAt: nil)
            frontier.robotsKnown(outcome, of: ticket.home, at: now)
        }
    }
}

@Suite("Frontier: working set")
struct FrontierWorkingSetTests {
    @Test func `a crawl that waits for its module's rate limit does not keep activating more hosts`() throws {
        var crawl = try BroadCrawl(hosts: 5_000)
        crawl.pace = ModulePace(rate: 50)
        crawl.frontier.hasOneModule = true
        try crawl.run(seconds: 40)
        #expect(crawl.pages.count > 1_800 && crawl.frontier.workingSet.memberCount < 1_500)
    }

    @Test(arguments: [(100, false), (200, false), (100, true)])
    func `a broad crawl behind a slow sink keeps the sink busy and opens few connections`(
        rate: Int, waitsForEachPage: Bool
    ) throws {
        var crawl = try BroadCrawl(hosts: 5_000)
        crawl.waitsForEachPage = waitsForEachPage
        (crawl.pagesPerSecond, crawl.idleMs) = (1_000, 5_000)
        // The working set is large by the time that the sink slows down.
        try crawl.run(seconds: 4)
        crawl.sinkPagesPerSecond = rate
        try crawl.run(seconds: 72)
        let (pages, connections) = (crawl.pages.count, crawl.connections)
        try crawl.run(seconds: 112)
        #expect(crawl.delivered.suffix(40).reduce(0, +) >= 40 * rate * 95 / 100)
        #expect(crawl.connections - connections <= (crawl.pages.count - pages) / 10)
    }

    @Test func `a crawl slowed by its sink regains its speed when the sink recovers`() throws {
        var crawl = try BroadCrawl(hosts: 5_000)
        (crawl.pagesPerSecond, crawl.sinkPagesPerSecond) = (1_000, 50)
        try crawl.run(seconds: 80)
        crawl.sinkPagesPerSecond = 10_000
        try crawl.run(seconds: 105)
        #expect(crawl.delivered.suffix(3).allSatisfy { $0 >= 900 }, "\(crawl.delivered)")
    }

    @Test func `a paused crawl regains its speed, and does not mistake the pause for a slow sink`() throws {
        var crawl = try BroadCrawl(hosts: 2_000)
        crawl.pagesPerSecond = 600
        try crawl.run(seconds: 6)
        let pages = crawl.pages.count
        crawl.pause(seconds: 20)
        try crawl.run(seconds: 31)
        #expect(crawl.pages.count - pages >= 5 * 550)
    }

    @Test
    func `a broad crawl reuses connections without losing throughput against round-robin scheduling`() throws
    {
        var crawl = try BroadCrawl(hosts: 2_000)
        var roundRobin = try BroadCrawl(hosts: 2_000, hasWorkingSet: false)
        try crawl.run(seconds: 30)
        try roundRobin.run(seconds: 30)
        #expect(roundRobin.connectionsPerPage > 1)
        #expect(crawl.connectionsPerPage <= 0.15)
        #expect(crawl.pages.count >= roundRobin.pages.count * 97 / 100)
    }

    @Test func `a crawl of only a few hosts visits them in plain round-robin order`() throws {
        var crawl = try BroadCrawl(hosts: 10)
        var roundRobin = try BroadCrawl(hosts: 10, hasWorkingSet: false)
        try crawl.run(seconds: 150)
        try roundRobin.run(seconds: 150)
        #expect(crawl.pages.count > 10 * WorkingSetMachine.visitPages)
        #expect(crawl.pages == roundRobin.pages)
    }

    @Test func `dead hosts and hosts with long delays do not lower a broad crawl's throughput`() throws {
        var crawl = try BroadCrawl(hosts: 2_000)
        crawl.isDelayed = { $0 % 2 == 0 }
        crawl.isDead = { $0 % 20 == 1 }
        try crawl.run(seconds: 10)
        let before = crawl.pages.count
        try crawl.run(seconds: 25)
        #expect(crawl.pages.count - before >= 15 * crawl.pagesPerSecond * 95 / 100)
    }

    @Test func `active hosts may outnumber the connection pool if the crawler has spare capacity`() throws {
        var crawl = try BroadCrawl(hosts: 2_000)
        crawl.pagesPerSecond = 10_000
        try crawl.run(seconds: 8)
        #expect(crawl.frontier.workingSet.memberCount > BroadCrawl.poolSize)
    }

    /// Checks the fairness bound that docs/limits.md states.
    @Test(arguments: 1...3)
    func `a host waiting to become active is crawled before any other host gets a second time slice`(
        seed: Int
    ) {
        let hosts = 150
        var random = RandomSource(seed: UInt64(seed))
        var set = WorkingSetMachine(poolSize: 256)
        var now = LoopInstant(nanoseconds: 1)
        var members: [Int] = []
        // For each waiting host, the fetches of every other host since it began to wait.
        var fetches = [Int](repeating: 0, count: hosts)
        var waiting: [Int: [Int]] = [:]
        var admissions = 0
        for host in 0..<hosts {
            set.register(host)
            _ = set.added(to: host, needsRobots: random.next() % 2 == 0, at: now)
            if set.contains(host) { members.append(host) } else { waiting[host] = fetches }
        }
        for _ in 0..<hosts * WorkingSetMachine.visitPages * 2 {
            now = now.advanced(byMs: Int(random.next() % 5))
            if members.count < 20, let host = set.admit(at: now, canFetchRobots: true) {
                let before = waiting.removeValue(forKey: host) ?? []
                #expect(zip(fetches, before).map(-).max() ?? .max <= WorkingSetMachine.visitPages)
                members.append(host)
                admissions += 1
            }
            guard !members.isEmpty else { continue }
            let position = Int(random.next() % UInt64(members.count))
            let host = members[position]
            set.fetched(host, at: now)
            set.leased(host)
            fetches[host] += 1
            _ = set.added(to: host, needsRobots: false, at: now)
            set.removed(from: host, wasLeased: true, at: now)
            if !set.contains(host) { waiting[members.remove(at: position)] = fetches }
        }
        #expect(admissions > hosts && fetches.allSatisfy { $0 >= WorkingSetMachine.visitPages })
    }

    @Test
    func `a host's first fetch is its top-priority URL, and a dropped host leaves the wait list`() throws {
        var frontier = VirtualFrontier {
            $0.poolSize = 256
            $0.delayMs = 0
        }
        for host in 0..<130 { try frontier.discover("http://h\(host).test/") }
        try frontier.discover("http://h128.test/urgent", priority: 1)
        #expect(frontier.machine.workingSet.waitingCount == 2)
        frontier.machine.order(FrontierOrder(isDropped: true), host: "h129.test")
        #expect(frontier.machine.workingSet.waitingCount == 1)
        for _ in 0..<128 { _ = try frontier.crawl() }
        let action = frontier.next()
        guard case .skip(_, .withdrawn) = action else { throw Unexpected(action: action) }
        #expect(try frontier.crawl() == "http://h128.test/urgent")
    }

    @Test func `an explicit pool_size is kept, even if it equals the fetcher's default`() throws {
        var configuration = EngineConfiguration()
        #expect(configuration.download.poolSize == nil)
        try configuration.set("download_config.pool_size", "1024")
        #expect(configuration.download.poolSize == 1_024)
        try configuration.set("download_config.pool_size", "-")
        #expect(configuration == EngineConfiguration())
        configuration.download.fetch.poolSize = 7
        #expect(configuration.download.poolSize == 7)
    }

    @Test
    func `a timeout while waiting for a pooled connection is a local error, unlike one at the server`()
        async throws
    {
        let origin = try ScriptedOrigin { _ in [.pause(ms: 600_000)] }
        var configuration = FetchConfiguration()
        (configuration.poolSize, configuration.addressPolicy) = (1, .any)
        (configuration.firstByteTimeoutMs, configuration.connectTimeoutMs) = (600_000, 600_000)
        let fetcher = try Fetcher(configuration, loops: 1)
        @Sendable func failure(timeoutMs: Int) async throws -> FetchFailure? {
            var request = FetchRequest(try WebURL(origin.url("/")))
            request.timeoutMs = timeoutMs
            do throws(FetchError) {
                _ = try await fetcher.loops[0].fetch(request)
                return nil
            } catch {
                return FetchFailure(error)
            }
        }
        let holder = Task { try await failure(timeoutMs: 600_000) }
        #expect(try await eventually { origin.requests.count == 1 })
        let queued = try #require(try await failure(timeoutMs: 50))
        #expect(queued.kind == .internal && queued.isRetryable, "\(queued)")
        holder.cancel()
        _ = try await holder.value
        #expect(try await failure(timeoutMs: 50)?.kind == .timeoutTotal)
        await fetcher.shutdown()
    }
}
