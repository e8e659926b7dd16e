internal import FoundationEssentials

/// A set of pages with one bit per page, since a long crawl discovers a hundred million.
struct PageSet {
    private(set) var count = 0
    /// Whether each host's root page is in the set. It is separate because most hosts have no other page.
    private var roots: [Bool]
    private var words: [Int: UInt64] = [:]

    init(hosts: Int) {
        roots = Array(repeating: false, count: hosts)
    }

    /// Returns whether the page is new.
    @discardableResult
    mutating func insert(host: Int, page: Int) -> Bool {
        if page == 0 {
            if roots[host] { return false }
            roots[host] = true
        } else {
            let (key, bit) = (host << 8 | page >> 6, UInt64(1) << UInt64(page & 63))
            let word = words[key, default: 0]
            if word & bit != 0 { return false }
            words[key] = word | bit
        }
        count += 1
        return true
    }
}

/// Checks a crawl's items and ledger against the links that its pages are known to contain.
struct LinkAudit {
    /// The part of `mocra crawl --json` that accounts for URLs.
    struct Ledger: Decodable {
        var discovered, done, queued, leased, filtered, dead: Int
    }

    private struct Item: Decodable {
        var url: String
        var status: Int?
    }

    /// Distinct URLs with status 200.
    private(set) var pages = 0
    /// URLs of live hosts whose item has another status, or none.
    private(set) var failedPages = 0
    private(set) var failures: [String] = []

    init(_ web: BroadWeb, seeds: Int, itemsPath: String, ledger: Ledger) {
        var (known, written) = (PageSet(hosts: web.hosts), PageSet(hosts: web.hosts))
        var (deadHosts, unexpected) = (0, 0)
        func discover(host: Int, page: Int) {
            if known.insert(host: host, page: page), web.health(of: host).isDead { deadHosts += 1 }
        }
        for host in 0..<seeds { discover(host: host, page: 0) }
        let decoder = JSONDecoder()
        TemporaryFolder.forEachLine(of: itemsPath) { line in
            guard let item = try? decoder.decode(Item.self, from: Data(line)),
                let (host, page) = BroadWeb.location(of: item.url), (0..<web.hosts).contains(host),
                written.insert(host: host, page: page)
            else {
                unexpected += 1
                return
            }
            if item.status == 200 {
                pages += 1
                web.forEachLink(host: host, page: page, discover)
            } else if !web.health(of: host).isDead {
                failedPages += 1
            }
        }
        // A dead host has only its root URL, which the crawler may filter because robots.txt is unavailable.
        let accounted =
            ledger.done + ledger.queued + ledger.leased + ledger.dead + min(ledger.filtered, deadHosts)
        if accounted < known.count {
            failures.append(
                "dropped links: \(known.count - accounted) of \(known.count) URLs are not in the frontier")
        } else if ledger.discovered != known.count {
            failures.append("the ledger has \(ledger.discovered) URLs, but the pages link to \(known.count)")
        }
        if written.count < ledger.done { failures.append("\(ledger.done - written.count) items are missing") }
        if unexpected > 0 { failures.append("\(unexpected) items are repeated or malformed") }
    }
}

/// Checks the origin's log for early requests, and counts what only the origin can see.
struct RequestAudit {
    /// mocra's default politeness delay.
    static let delayMs = 1_000

    private struct Host {
        var last: BroadOrigin.Request
        var pages: Int
    }

    private(set) var firstMs: Int?
    private(set) var connections = 0
    private(set) var early = 0
    private(set) var firstEarly: String?
    private(set) var pageRequests = 0
    private(set) var compressed = 0
    private(set) var overHTTP2 = 0
    private(set) var pagesByMinute: [Int: Int] = [:]
    private let web: BroadWeb
    private let seeds: Int
    private var hosts: [Int: Host] = [:]
    private var lastMs = 0
    private var longestGapMs = 0

    init(_ web: BroadWeb, seeds: Int) {
        self.web = web
        self.seeds = seeds
    }

    var hostCount: Int { hosts.count }

    /// The healthy seed hosts from which no page was requested.
    var unvisitedSeeds: Int {
        (0..<seeds).count { web.health(of: $0) == .normal && (hosts[$0]?.pages ?? 0) == 0 }
    }

    /// The longest time for which a healthy seed host had pages left and got no request.
    var longestWaitMs: Int {
        (0..<seeds).reduce(longestGapMs) { longest, number in
            let host = hosts[number]
            guard web.health(of: number) == .normal, host?.pages ?? 0 < web.pageCount(of: number) else {
                return longest
            }
            return max(longest, lastMs - (host?.last.latestMs ?? firstMs ?? lastMs))
        }
    }

    mutating func add(_ request: BroadOrigin.Request) {
        let startMs = firstMs ?? request.latestMs
        (firstMs, lastMs) = (startMs, request.latestMs)
        let before = hosts[request.host]
        hosts[request.host] = Host(last: request, pages: (before?.pages ?? 0) + (request.page < 0 ? 0 : 1))
        if let last = before?.last, request.latestMs - last.earliestMs < Self.delayMs {
            early += 1
            firstEarly =
                firstEarly ?? "\(web.rootURL(of: request.host)) after \(request.latestMs - last.latestMs) ms"
        }
        if request.host < seeds, web.health(of: request.host) == .normal {
            longestGapMs = max(longestGapMs, request.latestMs - (before?.last.latestMs ?? startMs))
        }
        if request.isFirstOnConnection { connections += 1 }
        guard request.page >= 0 else { return }
        pageRequests += 1
        pagesByMinute[(request.latestMs - startMs) / 60_000, default: 0] += 1
        if request.isCompressed { compressed += 1 }
        if request.isHTTP2 { overHTTP2 += 1 }
    }
}
