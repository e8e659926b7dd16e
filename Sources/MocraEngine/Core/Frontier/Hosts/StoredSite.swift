import MocraFastPath

/// What a run has learnt about a host and its twin with or without `www`, in table `meta`. The host's own row
/// may change with every page, so these larger ones stand beside it.
///
/// ```
/// "site/" | host without "www." | " r" | URL of a robots.txt:
///     agent | time received (signed ms) | patterns | start, end and flags of each rule
/// "site/" | host without "www." | " m" | `Mirrors.Verdict.site` (8 bytes): 1 if the name with www stays
/// "site/" | host without "www." | " s" | host: 1, once it has served `FailureBudget.provenPages`
/// "site/" | host without "www." | " p" | host: end (signed ms) | error kind | 1 for a Retry-After, else 0
/// ```
package struct StoredSite: Sendable {
    /// The last robots.txt of an origin that could be read.
    private struct Robots: Sendable {
        /// The rules are those for this crawler.
        let agent: String
        let receivedMs: Int64
        let rules: RobotsRules

        init(_ bytes: RawSpan) throws(RowError) {
            var reader = RowReader(bytes)
            agent = try reader.text()
            receivedMs = try reader.signed()
            let patterns = try reader.blob()
            var list: [RobotsRules.Rule] = []
            while !reader.isAtEnd {
                let (start, end) = (try reader.count(), try reader.count())
                let flags = try reader.byte()
                guard start <= end, end <= patterns.count else {
                    throw RowError(reason: "a rule out of range", offset: 0)
                }
                list.append(
                    RobotsRules.Rule(
                        start: UInt32(start), end: UInt32(end), isAllowed: flags & 1 != 0,
                        isAnchored: flags & 2 != 0))
            }
            rules = RobotsRules(rules: list, patterns: patterns, crawlDelay: nil, sitemaps: [])
        }
    }

    /// The cause of a host's last pause. `StoredHost.blockedUntil` enforces the pause itself.
    struct Pause: Sendable {
        /// A shorter pause is over before a later process could give the host up.
        static let lengthMsMin: Int = 1_000

        let end: WallClockInstant
        let kind: ErrorKind
        let isRetryAfter: Bool
    }

    package typealias Row = (key: [UInt8], value: [UInt8])

    private(set) var mirrors: [Mirrors.Verdict] = []
    private(set) var hasServed: Bool = false
    private(set) var pause: Pause?
    private var robots: [(home: WebURL, file: Robots)] = []

    init(_ host: String, in store: any Store) throws(StoreError) {
        let prefix = Self.prefix(host[...])
        var rows: [Row] = []
        try store.scan(.meta, from: prefix, below: prefix + [0xFF], reversed: false) { key, value in
            let name = unsafe key.withUnsafeBytes { unsafe Array($0.dropFirst(prefix.count)) }
            rows.append((name, unsafe value.withUnsafeBytes { unsafe Array($0) }))
            return true
        }
        // The crawl learns again what an unreadable row would have told it.
        for (name, value) in rows {
            if name.elementsEqual("s\(host)".utf8) {
                hasServed = true
            } else if name.elementsEqual("p\(host)".utf8) {
                pause = unsafe try? Self.readPause(value.span.bytes)
            } else if name.first == UInt8(ascii: "m") {
                let site: UInt64 = name.dropFirst().reduce(0) { $0 << 8 | UInt64($1) }
                mirrors.append(Mirrors.Verdict(site: site, keepsWWW: value == [1]))
            } else if let home = try? WebURL(String(decoding: name.dropFirst(), as: UTF8.self)),
                home.host == host,
                let file = unsafe try? Robots(value.span.bytes)
            {
                robots.append((home, file))
            }
        }
    }

    /// Visits the verdicts on mirrors of all sites, each with its host without `www`.
    package static func forEachMirror(in store: any Store, _ visit: (String, Mirrors.Verdict) -> Void)
        throws(StoreError)
    {
        try store.scanMeta("site") { key, value throws(RowError) in
            let name = key.dropFirst("site/".utf8.count).prefix { $0 != UInt8(ascii: " ") }
            let rest = key.dropFirst(name.endIndex + 1)
            guard rest.first == UInt8(ascii: "m") else { return true }
            var reader = RowReader(value)
            let site: UInt64 = rest.dropFirst().reduce(0) { $0 << 8 | UInt64($1) }
            let verdict = Mirrors.Verdict(site: site, keepsWWW: try reader.byte() == 1)
            visit(String(decoding: name, as: UTF8.self), verdict)
            return true
        }
    }

    /// The rules that stand in for a robots.txt that fails.
    func fallbacks(for agent: String, at now: WallClockInstant) -> [(home: WebURL, rules: RobotsRules)] {
        let oldestMs = now.milliseconds - Int64(RobotsMemory.failingMsMax)
        return robots.filter { $0.file.agent == agent && $0.file.receivedMs > oldestMs }.map {
            ($0.home, $0.file.rules)
        }
    }

    static func row(_ rules: RobotsRules, of home: WebURL, for agent: String, at now: WallClockInstant) -> Row
    {
        var writer = RowWriter(capacity: 32 + 2 * rules.patterns.count)
        writer.text(agent)
        writer.signed(now.milliseconds)
        writer.blob(rules.patterns)
        for rule in rules.rules {
            writer.number(Int(rule.start))
            writer.number(Int(rule.end))
            writer.byte((rule.isAllowed ? 1 : 0) | (rule.isAnchored ? 2 : 0))
        }
        return (prefix(home.host) + "r\(home.href)".utf8, writer.bytes)
    }

    package static func row(_ verdict: Mirrors.Verdict, of host: Substring) -> Row {
        var name = RowWriter()
        name.byte(UInt8(ascii: "m"))
        name.sortable(verdict.site)
        return (prefix(host) + name.bytes, [verdict.keepsWWW ? 1 : 0])
    }

    static func row(served host: Substring) -> Row { (prefix(host) + "s\(host)".utf8, [1]) }

    static func row(_ pause: Pause, of host: Substring) -> Row {
        var writer = RowWriter()
        writer.signed(pause.end.milliseconds)
        writer.text(pause.kind.rawValue)
        writer.byte(pause.isRetryAfter ? 1 : 0)
        return (prefix(host) + "p\(host)".utf8, writer.bytes)
    }

    private static func readPause(_ bytes: RawSpan) throws(RowError) -> Pause? {
        var reader = RowReader(bytes)
        let end = WallClockInstant(milliseconds: try reader.signed())
        guard let kind = ErrorKind(rawValue: try reader.text()) else { return nil }
        return Pause(end: end, kind: kind, isRetryAfter: try reader.byte() == 1)
    }

    private static func prefix(_ host: Substring) -> [UInt8] {
        Array("site/\(host.dropFirst(host.hasPrefix("www.") ? 4 : 0)) ".utf8)
    }
}
