import TestSupport

/// A web of sites whose latencies, rate limits and faults are known, and the machine that crawls it.
struct PlantedWeb {
    /// A token bucket, or with `windowMs` a sliding window.
    struct Limit {
        var perSecond: Double
        var windowMs: Int?
        var retryAfterMs: Int?
        var tokens = 5.0
        var servedAtMs: [Int] = []

        mutating func allows(atMs now: Int) -> Bool {
            if let windowMs {
                let count = max(1, Int(perSecond * Double(windowMs) / 1_000))
                guard servedAtMs.count < count || servedAtMs[servedAtMs.count - count] <= now - windowMs
                else {
                    return false
                }
            } else {
                let filled = min(5, tokens + Double(now - (servedAtMs.last ?? now)) / 1_000 * perSecond)
                guard filled >= 1 else { return false }
                tokens = filled - 1
            }
            servedAtMs.append(now)
            return true
        }
    }

    enum Fault: Equatable {
        case always(status: Int)
        case hangs, resets, dropsSYNs
        /// The share of its connections that break.
        case lossy(share: Double)
        case random(status: Int, share: Double)
        /// It also concerns robots.txt.
        case outage(ms: Range<Int>, status: Int = 503)
        /// Returns 503 with Retry-After for an hour, for the pages or also for robots.txt.
        case maintenance(ofRobots: Bool)
        /// Returns 429 during this time, with a Retry-After until its end.
        case pauses(ms: Range<Int>)
        /// Accepts no connection during this time.
        case unreachable(ms: Range<Int>)
        /// One page in eight always returns 429.
        case refusesSomePages
        case timesOut(share: Double)
        /// Its latency is ten times as long during this time.
        case slows(ms: Range<Int>)
    }

    struct Site {
        var name: String
        var address: Int
        var pages: Int
        /// Until the first byte, with the round trips.
        var latencyMs = 100
        var roundTripMs = 10
        /// The time for a body on an idle link.
        var bodyMs = 0
        var fault: Fault?
        /// An index into `limits`.
        var limit: Int?

        var isHealthy: Bool {
            switch fault {
            case .always, .hangs, .resets, .dropsSYNs, .maintenance: false
            case .random, .outage, .lossy, .refusesSomePages, .timesOut, .slows, .pauses, .unreachable, nil:
                true
            }
        }
    }

    var sites: [Site] = []
    var limits: [Limit] = []
    var delayMs = 0
    var concurrency = 1
    var lanes = 1
    var answersRetests = true
    var obeysRobots = false
    var adapts = true
    var pageBytes = 50_000.0
    /// The pages per second that the link, the disk and the sink can take.
    var linkRate = Double.infinity
    var diskRate = Double.infinity
    var sinkRate = Double.infinity

    /// Adds sites with addresses of their own, or at one address if they have a `platform` or a `limit`.
    mutating func add(
        _ count: Int, pages: Int, latencyMs: Int = 100, roundTripMs: Int = 10, bodyMs: Int = 0,
        platform: String? = nil, limit: Limit? = nil,
        fault: (Int) -> Fault? = { _ in nil }
    ) {
        let first = sites.count
        if let limit { limits.append(limit) }
        sites += (0..<count).map { index in
            Site(
                name: "s\(first + index).\(platform.map { $0 + "." } ?? "")test",
                address: first + (platform == nil && limit == nil ? index : 0), pages: pages,
                latencyMs: latencyMs, roundTripMs: roundTripMs, bodyMs: bodyMs,
                fault: fault(index), limit: limit.map { _ in limits.count - 1 })
        }
    }

    /// When 99% of the healthy pages could have arrived, for a crawler that knows all limits. It cannot
    /// know the sites' sizes, so they share a limit equally.
    var idealMs: Int {
        var counts: [[Double]: Double] = [:]
        for site in sites where site.isHealthy {
            var periodMs = max(Double(delayMs), Double(site.latencyMs + site.bodyMs) / Double(concurrency))
            if case .random(_, let share) = site.fault { periodMs /= 1 - share }
            if case .lossy(let share) = site.fault { periodMs /= 1 - share }
            if let limit = site.limit {
                periodMs = max(
                    periodMs, Double(sites.count { $0.limit == limit }) * 1_000 / limits[limit].perSecond)
            }
            counts[[1_000 / periodMs, Double(site.pages)], default: 0] += 1
        }
        var kinds = counts.map { (rate: $0.key[0], left: $0.key[1], sites: $0.value) }.sorted {
            $0.rate < $1.rate
        }
        var wanted = 0.99 * kinds.map { $0.left * $0.sites }.reduce(0, +)
        var tenths = 0
        while wanted > 0 {
            tenths += 1
            var capacity = min(linkRate, diskRate, sinkRate) / 10
            var sharers = kinds.map(\.sites).reduce(0, +)
            for (index, kind) in kinds.enumerated() {
                let pages = min(kind.rate / 10, kind.left, capacity / sharers)
                kinds[index].left -= pages
                capacity -= pages * kind.sites
                wanted -= pages * kind.sites
                sharers -= kind.sites
            }
            kinds.removeAll { $0.left <= 0 }
        }
        return 100 * tenths
    }

    /// Sites of every kind, with enough pages for several minutes. Three of five have a slow machine.
    static func mixture(seed: UInt64) -> PlantedWeb {
        var random = SeededRandom(seed: seed)
        func pick<Value>(_ values: Value...) -> Value {
            values[Int.random(in: values.indices, using: &random)]
        }
        var web = PlantedWeb(delayMs: pick(250, 1_000), concurrency: pick(1, 4), lanes: pick(1, 2, 8, 64))
        let (delayMs, concurrency) = (web.delayMs, web.concurrency)
        func pages(periodMs: Int) -> Int { pick(130_000, 180_000, 240_000) / max(delayMs, periodMs) }
        for latencyMs in [20, 350, 4_000] {
            web.add(
                pick(1, 3), pages: pages(periodMs: latencyMs / concurrency), latencyMs: latencyMs,
                roundTripMs: min(300, latencyMs / 2))
        }
        web.add(pick(0, 2), pages: pages(periodMs: 0)) { _ in
            .random(status: pick(429, 503), share: pick(0.05, 0.1))
        }
        web.add(pick(0, 10), pages: 20) { _ in
            pick(.hangs, .resets, .dropsSYNs, .always(status: 503), .always(status: 429))
        }
        web.add(pick(0, 30), pages: pages(periodMs: 0) / 8, platform: "blogs") {
            $0 % 10 == 3 ? .always(status: 429) : nil
        }
        for count in [pick(0, 1), pick(0, 20)] where count > 0 {
            let perSecond = count == 1 ? 500 / Double(delayMs) : pick(3.0, 10.0)
            let limit = Limit(
                perSecond: perSecond, windowMs: pick(nil, 2_000, 60_000), retryAfterMs: pick(nil, 1_000))
            web.add(
                count, pages: pages(periodMs: Int(Double(count) * 1_000 / perSecond)),
                platform: pick(nil, "shops\(count)"),
                limit: limit)
        }
        web.add(pick(0, 3), pages: pages(periodMs: 0) / 2, bodyMs: 100) { _ in .lossy(share: 0.03) }
        web.add(pick(0, 20), pages: 20, latencyMs: 300, roundTripMs: 120, bodyMs: 5_000)
        let gateway: Fault? = pick(nil, nil, nil, .random(status: pick(429, 503), share: 0.05))
        let distanceMs = pick(20, 120, 330)
        web.add(
            pick(100, 400), pages: pick(5, 10), latencyMs: 100 + 2 * distanceMs, roundTripMs: distanceMs,
            bodyMs: 2 * distanceMs
        ) { _ in gateway }
        web.obeysRobots = pick(false, true)
        web.add(pick(0, 2), pages: 5) { _ in .outage(ms: 0..<pick(20_000, 45_000), status: pick(502, 503)) }
        web.add(pick(0, 2), pages: 3) { _ in .maintenance(ofRobots: pick(false, true)) }
        let parts: [WritableKeyPath<PlantedWeb, Double>] = [\.linkRate, \.diskRate, \.sinkRate]
        if seed % 5 < 3 { web[keyPath: parts[Int(seed % 5)]] = pick(10, 25, 50) }
        return web
    }
}
