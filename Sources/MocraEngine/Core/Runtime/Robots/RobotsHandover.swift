package import MocraFastPath

/// The robots.txt rules that a shard's owner passes to its successor, which then need not fetch them again.
package struct RobotsHandover: Sendable {
    private struct Origin: Codable {
        var home: String
        var usesSearchDomains: Bool
        var ageMs: Int
        var freshMs: Int?
        var rules: [RobotsRules.Rule]
        var patterns: [UInt8]
        var crawlDelayMs: Int?
        var sitemaps: [String]

        var isValid: Bool {
            ageMs >= 0 && (crawlDelayMs ?? 0) >= 0
                && rules.allSatisfy { $0.start <= $0.end && $0.end <= patterns.count }
        }
    }

    private struct Content: Codable {
        /// The rules are those for this agent.
        var userAgent: String
        var origins: [Origin]
    }

    /// The most rules to export, in bytes as the cache counts them. The least recently used origins are left
    /// out.
    private static let bytesMax: Int = 8 << 20

    private let content: Content
    private let requestedAt: LoopInstant

    /// The rules for the hosts of `shards.own`.
    static func export(from client: RobotsCache.Client, _ shards: ShardMap) -> [UInt8]? {
        let now = LoopInstant.now()
        let entries = client.cache.entries(in: client.scope, bytesMax: bytesMax) { home in
            // The cache's keys were serialized from valid URLs, so they parse.
            (try? WebURL(home)).map { ShardMap.shard(ofHost: $0.host, count: shards.count) } == shards.own
        }
        let origins = entries.map { entry in
            Origin(
                home: entry.home, usesSearchDomains: entry.usesSearchDomains,
                ageMs: max(0, entry.receivedAt.milliseconds(to: now)), freshMs: entry.freshMs,
                rules: entry.rules.rules, patterns: entry.rules.patterns,
                crawlDelayMs: entry.rules.crawlDelay?.millisecondsRoundedUp, sitemaps: entry.rules.sitemaps)
        }
        // If encoding fails, the successor fetches the files itself.
        return try? MessagePackEncoder(.standard).encode(
            Content(userAgent: client.scope.userAgent, origins: origins))
    }

    /// Nil for bytes that `export` did not write.
    package init?(_ bytes: [UInt8], requestedAt: LoopInstant) {
        // If decoding fails, this node fetches the files itself.
        guard let content = try? MessagePackDecoder(.standard).decode(Content.self, from: bytes),
            content.origins.allSatisfy(\.isValid)
        else { return nil }
        (self.content, self.requestedAt) = (content, requestedAt)
    }

    /// The hosts that the last owner used last. Their pages need not wait for robots.txt.
    var recentHosts: [String] {
        // `export` took only valid URLs.
        content.origins.prefix(FrontierWindowMachine.resumeHosts).compactMap { origin in
            (try? WebURL(origin.home)).map { String($0.host) }
        }
    }

    func add(to client: RobotsCache.Client) {
        guard content.userAgent == client.scope.userAgent else { return }
        // Skip rules from before the start of this machine's monotonic clock, which cannot represent their
        // time.
        for origin in content.origins.reversed() where origin.ageMs <= requestedAt.nanoseconds / 1_000_000 {
            let rules = RobotsRules(
                rules: origin.rules, patterns: origin.patterns,
                crawlDelay: origin.crawlDelayMs.map { .milliseconds($0) }, sitemaps: origin.sitemaps)
            let receivedAt = LoopInstant(
                nanoseconds: requestedAt.nanoseconds - UInt64(origin.ageMs) * 1_000_000)
            let entry = RobotsCache.Entry(
                home: origin.home, usesSearchDomains: origin.usesSearchDomains, rules: rules,
                freshMs: origin.freshMs, receivedAt: receivedAt)
            client.cache.add(entry, in: client.scope)
        }
    }
}
