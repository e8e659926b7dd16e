// Persistent runs with more hosts than fit in memory.

import DequeModule
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Models a lane's frontier buffers and the store writer, which take turns at random.
private struct PagingModel {
    private enum Mail {
        case found(FrontierKey)
        case rows(UInt64, [FrontierKey], next: FrontierKey?)
        case hosts([UInt64], hasMore: Bool)
    }
    private enum Order {
        case settle(FrontierKey)
        case read(FrontierWindowMachine.Reading)
        case putBack([UInt64])
        case scan(Int)
    }

    static let hosts = 900
    private(set) var windows = FrontierWindowMachine(budget: 1_024)
    private(set) var disk = [[FrontierKey]](repeating: [], count: hosts)
    private(set) var done: Set<UInt64> = []
    private(set) var sequence: UInt64 = 0
    /// Visits so far, by host.
    private(set) var visits = [Int](repeating: 0, count: hosts)
    private var memory: [UInt64: [FrontierKey]] = [:]
    /// Hosts with URLs in memory, in arrival order.
    private var loaded: [UInt64] = []
    /// The hosts that no scan has taken yet.
    private var index: [UInt64] = []
    private var mail = Deque<Mail>()
    private var orders = Deque<Order>()
    private var random: RandomSource

    init(seed: Int) { random = RandomSource(seed: UInt64(seed)) }

    var isAtRest: Bool { mail.isEmpty && orders.isEmpty && loaded.isEmpty }

    mutating func draw(_ bound: Int) -> Int { Int(random.next() % UInt64(bound)) }

    mutating func find(on host: Int) {
        sequence += 1
        let key = FrontierKey(host: UInt64(host), order: 0, depth: UInt32(draw(4)), sequence: sequence)
        if disk[host].isEmpty { index.append(key.host) }
        disk[host].append(key)
        mail.append(.found(key))
    }

    mutating func step() {
        for _ in 0..<draw(8) { writerTurn() }
        for _ in 0..<draw(8) { laneTurn() }
        visit()
        request(windows.promote(standby: loaded.count))
        let (left, count) = windows.scan()
        if !left.isEmpty { orders.append(.putBack(left.map(\.host))) }
        if let count { orders.append(.scan(count)) }
    }

    private mutating func writerTurn() {
        switch orders.popFirst() {
        case .settle(let key): disk[Int(key.host)].removeAll { $0 == key }
        case .read(let reading):
            let rows = disk[Int(reading.host)].filter { $0 >= reading.from }.sorted()
            let next = rows.dropFirst(reading.count).first
            mail.append(.rows(reading.host, Array(rows.prefix(reading.count)), next: next))
        case .putBack(let hosts): index += Set(hosts).subtracting(index).sorted()
        case .scan(let count):
            index.removeAll { disk[Int($0)].isEmpty }
            mail.append(.hosts(Array(index.prefix(count)), hasMore: index.count > count))
            index = Array(index.dropFirst(count))
        case nil: break
        }
    }

    private mutating func laneTurn() {
        switch mail.popFirst() {
        case .found(let key): if windows.found(key) { take(key) }
        case .rows(let host, let keys, let next):
            for (key, isNew) in zip(keys, windows.read(keys, host: host, next: next)) where isNew {
                take(key)
            }
            request(windows.more(host))
        case .hosts(let hosts, let hasMore): windows.scanned(hosts, hasMore: hasMore)
        case nil: break
        }
    }

    /// The host that has waited longest fetches one URL, and is unloaded.
    private mutating func visit() {
        guard let host = loaded.first, var keys = memory[host] else { return }
        if keys.count == 1 || !windows.isReading(host) {
            let key = keys.removeFirst()
            done.insert(key.sequence)
            visits[Int(host)] += 1
            orders.append(.settle(key))
            // Unload first: `settled` could start a refill, and the unload would have to wait for it.
            if !keys.isEmpty { windows.unload(host, keys) }
            request(windows.settled(key))
            memory[host] = nil
            loaded.removeFirst()
        }
    }

    private mutating func take(_ key: FrontierKey) {
        if done.contains(key.sequence) || memory[key.host]?.contains(key) == true {
            Issue.record("came twice")
        }
        if memory[key.host] == nil { loaded.append(key.host) }
        memory[key.host, default: []].append(key)
    }

    private mutating func request(_ readings: [FrontierWindowMachine.Reading]) {
        for reading in readings { orders.append(.read(reading)) }
    }
}

@Suite("Frontier: hosts on disk", .timeLimit(.minutes(10)))
struct HostPagingTests {
    @Test(arguments: TestSize.first(1, of: 1...4))
    func `paging hosts in from disk visits every URL once, with a bounded number of hosts in memory`(
        seed: Int
    ) {
        var model = PagingModel(seed: seed)
        for host in 0..<PagingModel.hosts { model.find(on: host) }
        var hostsMax = 0
        for step in 0..<100_000 where step < 4_000 || !model.isAtRest {
            if step < 4_000 { model.find(on: model.draw(PagingModel.hosts)) }
            model.step()
            hostsMax = max(hostsMax, model.windows.hostCount)
        }
        #expect(model.done.count == Int(model.sequence) && model.disk.allSatisfy(\.isEmpty))
        #expect(hostsMax <= 2 * 256 + 64)
        #expect(model.windows.hostCount == 0 && !model.windows.hasWaitingHosts)
    }

    // MARK: Eviction

    private func frontier(_ urls: [String]) throws -> VirtualFrontier {
        var frontier = VirtualFrontier()
        frontier.machine = FrontierMachine(frontier.machine.limits, seenElsewhere: true, idleBytesMax: 0)
        for url in urls {
            frontier.machine.restore(
                FrontierCandidate(
                    url: try WebURL(url), identity: nil, depth: 0, priority: 0, payload: url))
        }
        return frontier
    }

    @Test
    func `a host is evicted from memory only after its delay, or with its pause saved for later`() throws {
        var frontier = try frontier(["http://a.test/", "http://b.test/"])
        #expect(!frontier.machine.hasExcessHosts)
        _ = try frontier.crawl()
        frontier.advance(ms: 999)
        #expect(frontier.machine.evictHost(at: frontier.now) == nil)
        frontier.advance(ms: 1)
        #expect(
            frontier.machine.evictHost(at: frontier.now)
                == EvictedHost(index: 0, name: "a.test"))
        _ = try frontier.crawl()
        let until = frontier.now.advanced(byMs: 60_000)
        frontier.machine.block(hostOf: try WebURL("http://b.test/"), until: until)
        #expect(frontier.machine.evictHost(at: frontier.now)?.blockedUntil == until)
        #expect(frontier.machine.hosts.indicesByName.isEmpty)
        #expect(frontier.machine.hostIndex(of: try WebURL("http://c.test/")) < 2)
    }

    @Test
    func `an active host that is paused for a long time has its URLs unloaded from memory at once`() throws {
        var frontier = try frontier(["http://a.test/1", "http://a.test/2"])
        frontier.machine.block(
            hostOf: try WebURL("http://a.test/"), until: frontier.now.advanced(byMs: 900_000))
        frontier.machine.workingSet.hasHostsOnDisk = true
        let start = frontier.now
        while frontier.machine.workingSet.finished.isEmpty, case .wait(let until) = frontier.next() {
            if frontier.machine.workingSet.finished.isEmpty { frontier.now = until }
        }
        #expect(frontier.now == start)
        #expect(frontier.machine.unload(0).map(\.payload).sorted() == ["http://a.test/1", "http://a.test/2"])
        #expect(frontier.machine.requestsHeld == 0 && frontier.machine.ledger.isBalanced)
    }

    @Test func `an active host that is paused briefly stays in memory until its time slice ends`() throws {
        var frontier = try frontier(["http://a.test/1"])
        frontier.machine.workingSet.hasHostsOnDisk = true
        let start = frontier.now
        while frontier.machine.workingSet.finished.isEmpty {
            frontier.machine.block(
                hostOf: try WebURL("http://a.test/"), until: frontier.now.advanced(byMs: 20_000))
            guard case .wait(let until) = frontier.next() else { break }
            if frontier.machine.workingSet.finished.isEmpty { frontier.now = until }
        }
        #expect(start.milliseconds(to: frontier.now) == WorkingSetMachine.visitMs)
    }

    @Test func `an IP address's limiter is freed once no host refers to it`() throws {
        let places = AddressLimiters(fetchesMax: 1)
        func place(_ number: Int) throws -> AddressSlots {
            let address = try #require(InternetAddress("10.0.\(number / 256).\(number % 256)"))
            return places.place(at: address, now: LoopInstant(nanoseconds: 1))
        }
        let held = try place(0)
        weak let dropped = try place(1)
        #expect(dropped != nil)
        for number in 2..<2_000 { _ = try place(number) }
        #expect(dropped == nil)
        #expect(try place(0) === held)
    }

    // MARK: Whole runs

    private static let hosts = 1_300
    private static let longHosts = 3
    private static let longPages = 300

    /// Each host has a home page that the hub lists, and a second page that only another host links to. A few
    /// hosts have more pages than one visit fetches.
    private func web() -> FakeSite {
        let site = FakeSite()
        site.set("http://hub.test/", .page((0..<Self.hosts).map { "http://h\($0).test/" }))
        for host in 0..<Self.hosts {
            let own = host < Self.longHosts ? (0..<Self.longPages).map { "/\($0)" } : []
            site.set("http://h\(host).test/", .page(own + ["http://h\((host * 7 + 1) % Self.hosts).test/b"]))
            for path in own + ["/b"] { site.set("http://h\(host).test\(path)", .page()) }
        }
        return site
    }

    private func run(
        _ site: FakeSite, lanes: Int, in store: MemoryStore, _ change: (inout EngineConfiguration) -> Void
    ) async throws -> (summary: RunSummary, hostsMax: Int) {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.frontier.memoryBudgetMb = 1
                $0.politeness.robots = .ignore
                change(&$0)
            })
        try engine.register(
            SiteModule(starts: [try WebURL("http://hub.test/")], allowedHosts: [try HostPattern("*.test")]))
        let watch = Task {
            var query = HostQuery()
            query.limit = Self.hosts
            var hostsMax = 0
            // tidy: allow sleep because this samples a running crawl.
            while (try? await Task.sleep(for: .milliseconds(200))) != nil {
                hostsMax = max(hostsMax, await engine.hosts(query).count)
            }
            return hostsMax
        }
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: Reopened(store))
        watch.cancel()
        return (summary, await watch.value)
    }

    @Test(arguments: TestSize.pick([2], full: [1, 2]))
    func `a resumed crawl of many hosts fetches each URL once`(lanes: Int)
        async throws
    {
        let (site, store) = (web(), MemoryStore())
        let first = try await run(site, lanes: lanes, in: store) { $0.frontier.maxPages = 500 }
        #expect(first.summary.outcome == .limited(.maxPages))
        let (summary, hostsMax) = try await run(site, lanes: lanes, in: store) { _ in }
        let pages = 1 + 2 * Self.hosts + Self.longHosts * Self.longPages
        #expect(summary.outcome == .completed && summary.ledger.done == pages)
        #expect(site.urls.count == pages && Set(site.urls).count == pages)
        #expect(hostsMax <= lanes * 400)
    }

    @Test
    func `a host's page limit and Crawl-delay still apply after it is evicted from memory`() async throws {
        let site = web()
        for host in Self.longHosts..<60 {
            site.set("http://h\(host).test/robots.txt", .text("User-agent: *\nCrawl-delay: 0.3\n"))
        }
        let (summary, _) = try await run(site, lanes: 1, in: MemoryStore()) {
            $0.frontier.maxPagesPerHost = 1
            $0.politeness.robots = .obey
        }
        #expect(summary.outcome == .completed && summary.ledger.done == 1 + Self.hosts)
        #expect(summary.progress.hosts > 1 + Self.hosts, "no host came back after its eviction")
        let visits = Dictionary(grouping: site.visits, by: \.host)
        for host in Self.longHosts..<60 {
            let times = try #require(visits["h\(host).test"]).map(\.at)
            #expect(zip(times, times.dropFirst()).allSatisfy { $0.milliseconds(to: $1) >= 300 })
        }
    }
}
