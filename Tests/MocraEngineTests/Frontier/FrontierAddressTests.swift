// The limit on fetches at one address covers all its hosts and lanes, and starves none of them.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Addresses of hosts")
struct FrontierAddressTests {
    /// One frontier per lane, with shared addresses, and their fetches in flight.
    private struct Lanes {
        var frontiers: [FrontierMachine<String>]
        var now = LoopInstant(nanoseconds: 1_000_000_000)
        /// Returns a host's address, or nil if it has none.
        let address: (String) -> InternetAddress?

        init(
            count: Int, fetchesMax: Int, delayMs: Int = 0,
            address: @escaping (String) -> InternetAddress?,
            _ change: (inout FrontierLimits) -> Void = { _ in }
        ) {
            var limits = FrontierLimits()
            limits.obeysRobots = false
            limits.delayMs = 0
            change(&limits)
            let places = AddressLimiters(fetchesMax: fetchesMax, delayMs: delayMs)
            frontiers = (0..<count).map { FrontierMachine(limits, places: places, lane: $0) }
            self.address = address
        }

        mutating func discover(_ text: String, lane: Int) throws {
            let url = try WebURL(text)
            _ = frontiers[lane].discover(
                FrontierCandidate(
                    url: url, identity: url.fingerprint, depth: 0, priority: 0, payload: text))
        }

        /// Starts the lane's next page, which must exist.
        mutating func begin(lane: Int) throws -> RequestID {
            let id = fetch(lane: lane)
            return try #require(id)
        }

        /// Resolves lookups and returns the lane's next page, or nil if none is ready.
        mutating func fetch(lane: Int) -> RequestID? {
            while true {
                let action = frontiers[lane].next(at: now)
                for served in frontiers[lane].takeServedElsewhere() {
                    frontiers[served.lane].served(served.host)
                }
                switch action {
                case .lookup(let url, let host): frontiers[lane].found(host, at: address(String(url.host)))
                case .fetch(let id): return id
                default: return nil
                }
            }
        }

        mutating func expectIdle(_ lane: Int) {
            let id = fetch(lane: lane)
            #expect(id == nil, "lane \(lane) fetches where it may not")
        }

        mutating func finish(_ id: RequestID, lane: Int) {
            frontiers[lane].fetchEnded(id, sentAt: nil)
            frontiers[lane].finish(id)
        }
    }

    private static let one = InternetAddress("192.0.2.1")

    @Test
    func `hosts on one IP address share its concurrency limit, and unresolved hosts are exempt`() throws {
        var lanes = Lanes(count: 1, fetchesMax: 2) { $0.hasPrefix("free") ? nil : Self.one }
        for host in ["a", "b", "c", "free1", "free2", "free3"] {
            try lanes.discover("http://\(host).test/", lane: 0)
        }
        var running: [RequestID] = []
        while let id = lanes.fetch(lane: 0) { running.append(id) }
        let hosts = running.map { lanes.frontiers[0].entry($0).url.host.prefix(1) }
        #expect(hosts.count { $0 != "f" } == 2 && hosts.count { $0 == "f" } == 3)
        #expect(
            lanes.frontiers[0].readyAt == nil, "a host that waits for a place is looked at again and again")
        for id in running { lanes.finish(id, lane: 0) }
        let last = try lanes.begin(lane: 0)
        #expect(lanes.frontiers[0].entry(last).url.host == "c.test")
    }

    @Test
    func `a freed fetch slot of an IP address skips a paused host and goes to the next waiting one`() throws {
        var lanes = Lanes(count: 2, fetchesMax: 1) { _ in Self.one }
        try lanes.discover("http://a.test/", lane: 0)
        try lanes.discover("http://b.test/", lane: 0)
        try lanes.discover("http://c.test/", lane: 1)
        let first = try lanes.begin(lane: 0)
        lanes.expectIdle(0)
        lanes.expectIdle(1)
        // Block the first waiting host.
        lanes.frontiers[0].block(
            hostOf: try WebURL("http://b.test/"), until: lanes.now.advanced(byMs: 60_000))
        lanes.finish(first, lane: 0)
        lanes.expectIdle(0)
        let second = try lanes.begin(lane: 1)
        lanes.now = lanes.now.advanced(byMs: 60_000)
        lanes.expectIdle(0)
        lanes.finish(second, lane: 1)
        lanes.expectIdle(1)
        _ = try lanes.begin(lane: 0)
    }

    @Test func `a host whose IP address changes counts towards the new address's fetch limit`() throws {
        var lanes = Lanes(count: 1, fetchesMax: 1) { _ in Self.one }
        for path in 0..<3 { try lanes.discover("http://a.test/\(path)", lane: 0) }
        try lanes.discover("http://b.test/", lane: 0)
        let first = try lanes.begin(lane: 0)
        let host = lanes.frontiers[0].entry(first).host
        lanes.frontiers[0].fetchEnded(first, sentAt: nil)
        lanes.frontiers[0].found(host, at: InternetAddress("2001:db8::2"))
        lanes.frontiers[0].finish(first)
        // The two hosts now have different addresses, so both can start a fetch.
        _ = try lanes.begin(lane: 0)
        _ = try lanes.begin(lane: 0)
    }

    @Test func `fetches to one IP address are spaced by the per-address delay, in order of arrival`() throws {
        var lanes = Lanes(count: 1, fetchesMax: 9, delayMs: 100) { $0.hasPrefix("free") ? nil : Self.one }
        for host in ["a", "b", "c", "free"] { try lanes.discover("http://\(host).test/", lane: 0) }
        var begun: [String: Int] = [:]
        let start = lanes.now
        while begun.count < 4 {
            if let id = lanes.fetch(lane: 0) {
                begun[String(lanes.frontiers[0].entry(id).url.host)] = start.milliseconds(to: lanes.now)
            } else {
                lanes.now = try #require(lanes.frontiers[0].readyAt)
            }
        }
        #expect(begun == ["a.test": 0, "b.test": 100, "c.test": 200, "free.test": 0])
    }

    @Test(arguments: TestSize.first(12, of: 0..<40))
    func `a random crawl fetches every page without exceeding any IP address's concurrency limit`(seed: Int)
        throws
    {
        var random = RandomSource(seed: UInt64(seed))
        func number(_ below: Int) -> Int { Int(random.next() % UInt64(below)) }
        let (laneCount, addressCount, fetchesMax) = (1 + number(3), 1 + number(4), 1 + number(3))
        let delayMs = seed % 4 == 3 ? 1 + number(30) : 0
        var begunAt: [InternetAddress?: LoopInstant] = [:]
        var lanes = Lanes(
            count: laneCount, fetchesMax: fetchesMax, delayMs: delayMs,
            address: { host in
                InternetAddress("192.0.2.\(host.utf8.reduce(0) { $0 &* 31 &+ Int($1) } % addressCount)")
            },
            {
                $0.delayMs = seed % 2 == 0 ? 0 : 50
                $0.perHostConcurrency = 1 + seed % 3
            })
        let pages = 300
        for page in 0..<pages {
            let host = number(20)
            try lanes.discover("http://h\(host).test/\(page)", lane: host % laneCount)
        }
        var running: [(lane: Int, id: RequestID, address: InternetAddress?)] = []
        var done = 0
        var steps = 0
        while done < pages {
            steps += 1
            try #require(steps < 100_000, "\(pages - done) pages are never fetched")
            let lane = number(laneCount)
            if let id = lanes.fetch(lane: lane) {
                let address = lanes.address(String(lanes.frontiers[lane].entry(id).url.host))
                running.append((lane, id, address))
                if let last = begunAt.updateValue(lanes.now, forKey: address) {
                    #expect(last.milliseconds(to: lanes.now) >= delayMs, "too early at its address")
                }
                #expect(running.count { $0.address == address } <= fetchesMax)
            }
            if !running.isEmpty, number(3) == 0 {
                let ended = running.remove(at: number(running.count))
                lanes.frontiers[ended.lane].fetchEnded(ended.id, sentAt: nil)
                if number(5) == 0 {
                    lanes.frontiers[ended.lane].retry(
                        ended.id, notBefore: lanes.now.advanced(byMs: number(100)))
                } else {
                    lanes.frontiers[ended.lane].finish(ended.id)
                    done += 1
                }
            }
            lanes.now = lanes.now.advanced(byMs: number(10))
        }
    }

    @Test(arguments: ["192.0.2.7", "0.0.0.0", "255.255.255.255", "2001:db8::7", "::", "::1"])
    func `an IP address prints as it was parsed`(text: String) {
        #expect(InternetAddress(text)?.description == text)
    }

    @Test(arguments: ["", "a.test", "1.2.3", "1.2.3.4.5", "2001:db8:::1", "1.2.3.4:80"])
    func `a malformed IP address is rejected`(text: String) {
        #expect(InternetAddress(text) == nil)
    }
}
