import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The order of an open crawl")
struct DomainOrderTests {
    private let start = LoopInstant(nanoseconds: 1_000_000_000)

    private func vote(for domain: String, from addresses: [String], in weights: DomainWeights) throws {
        for (index, address) in addresses.enumerated() {
            let page = try WebURL("http://voter\(index).test/")
            weights.count(
                page, of: page.domainKey, at: InternetAddress(address),
                linkingTo: [try WebURL("http://www.\(domain)/")])
        }
    }

    @Test
    func `a domain's crawl priority counts the IP networks that link to it, not the linking domains`() throws
    {
        let weights = DomainWeights()
        try vote(for: "known.test", from: (1...100).map { "192.0.2.\($0)" }, in: weights)
        try vote(for: "ring.test", from: (1...100).map { "2001:db8::\($0)" }, in: weights)
        #expect((70...140).contains(weights[WebURL.domainKey(ofHost: "known.test")].weight))
        #expect(weights[WebURL.domainKey(ofHost: "ring.test")].weight < 2.1)
    }

    @Test
    func `a domain's share of fetches follows its inbound links, not its number of subdomains`() throws {
        let weights = DomainWeights()
        try vote(for: "known.test", from: (1...30).map { "192.0.2.\($0)" }, in: weights)
        let names = (0..<200).map { "s\($0).farm.test" } + (0..<50).map { "site\($0).test" } + ["known.test"]
        var set = WorkingSetMachine(poolSize: 1_024, weights: weights)
        var now = start
        for (host, name) in names.enumerated() {
            set.register(host, domain: WebURL.domainKey(ofHost: name[...]))
            _ = set.added(to: host, needsRobots: false, at: now)
        }
        for host in names.indices where set.contains(host) { set.expire(host) }
        var pages = [Int](repeating: 0, count: names.count)
        while pages.reduce(0, +) < 10_000 {
            now = now.advanced(byMs: 100)
            let admitted = set.admit(at: now, canFetchRobots: true)
            let host = try #require(admitted)
            while set.contains(host) {
                set.leased(host)
                set.fetched(host, at: now)
                set.released(host)
                pages[host] += 1
            }
        }
        let (farm, site) = (pages[..<200].reduce(0, +), pages[200])
        #expect(site > 0 && farm <= 2 * site && pages[250] >= 20 * site, "\(farm) \(site) \(pages[250])")
    }

    @Test
    func `a domain with more inbound links or fetched pages gets more pages per turn of its hosts`() throws {
        let (weights, domain) = (DomainWeights(), WebURL.domainKey(ofHost: "known.test"))
        #expect(weights.visitPages(of: domain) == 6)
        try vote(for: "known.test", from: (1...40).map { "192.0.2.\($0)" }, in: weights)
        #expect((7...Int(weights[domain].weight)).contains(weights.visitPages(of: domain)))
        weights.charge(domain, 1_000)
        #expect(weights.visitPages(of: domain) == WorkingSetMachine.visitPages)
    }

    @Test
    func `a seed's domain is prioritized over domains with a few inbound links, even after a restart`() throws
    {
        let (weights, resumed) = (DomainWeights(), DomainWeights())
        let (seed, linked) = (WebURL.domainKey(ofHost: "seed.test"), WebURL.domainKey(ofHost: "linked.test"))
        try vote(for: "linked.test", from: (1...5).map { "192.0.2.\($0)" }, in: weights)
        for _ in 0..<3 { weights.addSeed(seed) }
        #expect(weights[seed].weight == DomainWeights.seedWeight && weights[seed].rank < weights[linked].rank)
        for domain in [seed, linked] {
            resumed.restore(weights[domain], of: domain)
            #expect(abs(resumed[domain].weight - weights[domain].weight) < 0.01)
        }
    }

    @Test(arguments: [(false, 0, 32), (false, 1, 32), (false, 2, 128), (true, 60, 8)])
    func `when the crawl is CPU-bound, visits get longer only if it will fetch all its domains`(
        isOpen: Bool, busySeconds: Int, expected: Int
    ) {
        let weights = DomainWeights(isOpen: isOpen)
        var set = WorkingSetMachine(poolSize: 1_024, weights: weights)
        weights.addSeed(0)
        for host in 0..<100 {
            set.register(host, domain: UInt64(host))
            _ = set.added(to: host, needsRobots: false, at: start)
        }
        for _ in 0..<busySeconds { set.sample(isLimitedByCPU: true) }
        var pages = 0
        while set.contains(0) {
            set.leased(0)
            set.fetched(0, at: start)
            set.released(0)
            pages += 1
        }
        #expect(pages == expected)
    }

    /// Activates 1,000 hosts, each with a one-second delay. Returns the working set's size after 4,000 pages.
    private func remainingMembers(pageMs: Int, responseMs: Int = 0, stallMs: Int = 0) -> Int {
        let weights = DomainWeights(isOpen: false)
        var (set, now) = (WorkingSetMachine(poolSize: 8_192, weights: weights), start)
        for host in 0..<2_000 {
            set.register(host, domain: UInt64(host))
            _ = set.added(to: host, needsRobots: false, at: now)
        }
        for host in 0..<1_000 { set.expedite(host) }
        var members = (0..<1_000).map { (host: $0, allowedAt: start, endedAt: start) }[...]
        for page in 0..<4_000 {
            let (host, allowedAt, endedAt) = members.removeFirst()
            set.setDue(host, at: allowedAt, now: endedAt)
            now = max(allowedAt, endedAt, now.advanced(byMs: page == 1_500 ? stallMs : pageMs))
            set.leased(host)
            set.fetched(host, at: now)
            set.released(host)
            guard set.contains(host) else { continue }
            members.append((host, now.advanced(byMs: 1_000), now.advanced(byMs: responseMs)))
        }
        return set.memberCount
    }

    @Test func `fewer hosts stay active when the crawler is overloaded, but not for slow hosts or a stall`() {
        // 100 hosts keep this lane busy. A real lane activates more hosts as soon as it is idle.
        #expect((90...300).contains(remainingMembers(pageMs: 10)))
        #expect(remainingMembers(pageMs: 1, responseMs: 4_000) == 1_000)
        #expect(remainingMembers(pageMs: 1, stallMs: 5_000) == 1_000)
    }

    @Test
    func `hosts waiting for a busy IP address go first if fetched before, without starving new ones`() throws
    {
        let address = try #require(InternetAddress("192.0.2.1"))
        let place = AddressSlots(address, fetchesMax: 1, turns: AddressTurnMachine(delayMs: 0))
        for host in 0...200 { _ = place.begin(for: .init(lane: 0, host: host), isReturning: host > 100) }
        let served = (0..<200).compactMap { _ in place.end()?.host }
        #expect(served.prefix(16).filter { $0 <= 100 } == [1, 2])
        #expect(served.sorted() == Array(1...200) && place.end() == nil)
    }

    @Test func `pages wait while too many discovered links await a store commit, and then resume in order`() {
        var (backlog, commits, resumed) = (CommitBacklog<Int>(), [Int](), [Int]())
        func begin(_ page: Int?) {
            guard let page else { return }
            resumed.append(page)
            commits.append(page.isMultiple(of: 3) ? 10_000 : 0)
            #expect(commits.reduce(0, +) < CommitBacklog<Int>.urlsMax + 10_000)
            begin(backlog.add(commits[commits.count - 1]))
        }
        for page in 0..<100 { if backlog.isFull { backlog.wait(page) } else { begin(page) } }
        #expect(resumed.count == 10)
        while !commits.isEmpty { begin(backlog.add(-commits.removeFirst())) }
        #expect(resumed == Array(0..<100))
    }

    /// Returns the number of fetches in flight after a minute. Without a load limit it would be 1,000.
    private func settledLoad(responseMs: (_ inFlight: Int) -> Int) -> Int {
        var (machine, now, inFlight) = (LoadLimitMachine(limitMax: 1_000, .shard), start, 40)
        for step in 0..<120 {
            now = now.advanced(byMs: 500)
            for _ in 0..<32 {
                machine.responded(
                    firstByteMs: step < 2 ? 50 : responseMs(inFlight), running: inFlight, at: now)
            }
            inFlight = machine.limit(at: now)?.workers ?? 1_000
        }
        return inFlight
    }

    @Test func `fetches in flight are reduced if latency rises with load, but not if hosts are just slow`() {
        #expect((64...150).contains(settledLoad { max(50, 2 * $0) }))
        #expect(settledLoad { _ in 900 } == 1_000)
    }

    @Test func `hosts that refuse every request are no longer assumed to share one rate limit`() {
        var (group, now) = (RateGroupMachine(), start)
        let isPaced = (0..<12).map { host in
            now = now.advanced(byMs: 2_000)
            group.refused(host: UInt64(host), startedAt: now, at: now)
            return group.intervalMs != nil
        }
        #expect(isPaced == (0..<12).map((2..<10).contains))
        #expect(group.intervalMs == nil)
    }

    @Test func `a wildcard host rule matches a domain and its subdomains, by whole labels`() {
        var rules = HostRules()
        rules.set(FrontierOrder(isDropped: true), for: "*.farm.test")
        rules.set(FrontierOrder(isDropped: true), for: "one.test")
        let hosts: [Substring] = ["farm.test", "a.b.farm.test.", "myfarm.test", "one.test", "www.one.test"]
        #expect(hosts.map { rules.order(for: $0).isDropped } == [true, true, false, true, false])
    }

    @Test func `a random block list file loads, or gives an error that names the file`() throws {
        var random = SeededRandom(seed: 9)
        let directory = try TemporaryDirectory()
        let pieces = ["a", "B", ".", "*", " ", "\t", "\n", "\r", "#", ":", "0", "[", "]", "/", "ü", "\u{1}"]
        for _ in 0..<500 {
            let text = (0..<Int.random(in: 0...8, using: &random)).compactMap { _ in
                pieces.randomElement(using: &random)
            }
            let path = try directory.write("list", "first.test\n" + text.joined())
            do {
                let list = try BlockList(path: path)
                #expect(list.contains("www.first.test") && !list.contains("second.test"))
            } catch {
                #expect("\(error)".contains(path))
            }
        }
    }

    @Test func `a domain's stored page count is right even if store partitions commit out of order`() throws {
        let (domains, store) = (DomainBudgets(pagesMax: 3), MemoryStore())
        var batches = [StoreBatch(), StoreBatch(), StoreBatch()]
        let (first, second) = (domains.budget(ofHost: "a.test"), domains.budget(ofHost: "a.test-b"))
        for index in 0..<3 {
            first.putRow(pages: first.countCommittedPage(), partition: index, &batches[index])
        }
        for _ in 0..<9 { second.putRow(pages: second.countCommittedPage(), partition: 0, &batches[0]) }
        for batch in batches.reversed() { try store.write(batch, durably: false) }
        #expect(try StoredDomain("a.test", in: store)?.pages == 3)
        #expect(try StoredDomain("a.tes", in: store) == nil)
    }

    @Test("per-domain page budgets are evicted from memory unless they are in use")
    func onlyTheDomainsInUseStayInMemory() {
        let domains = DomainBudgets(pagesMax: 3)
        let held = domains.budget(ofHost: "www.held.test")
        held.began(3)
        for number in 0..<20_000 { _ = domains.budget(ofHost: "d\(number).test"[...]) }
        #expect(domains.budget(ofHost: "held.test") === held)
        let returned = domains.budget(ofHost: "d0.test")
        #expect(!returned.isLoaded)
        returned.restore(StoredDomain(pages: 2))
        returned.restore(StoredDomain(pages: 2))
        #expect(returned.isLoaded && !returned.isUsed)
        domains.setBudget(2, of: "d0.test")
        #expect(returned.isUsed)
    }
}
