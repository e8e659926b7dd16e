/// The pages that led to a URL, as far as the crawl log has been followed. In a sharded run, each shard adds
/// the pages that it fetched.
package struct ReferrerChain: Sendable, Codable {
    private static let pagesMax: Int = 64

    /// The nearest page comes first.
    package private(set) var pages: [String] = []
    /// The log row of the next page, or 0 after a seed URL.
    private var nextLog: UInt64

    package init(from log: UInt64) { nextLog = log }

    package var reachesSeed: Bool { nextLog == 0 }
    package var isFull: Bool { pages.count >= Self.pagesMax }

    /// Set if another shard has the next page: that shard, and the chain for it to extend.
    package var continuation: (shard: Int, chain: ReferrerChain)? {
        let (prefix, log) = nextLog.quotientAndRemainder(dividingBy: ShardMessage.remoteLogMin)
        guard prefix > 0, !isFull else { return nil }
        var chain = self
        chain.nextLog = log
        return (Int(prefix) - 1, chain)
    }

    package func extended(in frontier: FrontierStore) throws(StoreError) -> ReferrerChain {
        var chain = self
        while !chain.reachesSeed, !chain.isFull, let page = try frontier.crawlLog.row(chain.nextLog) {
            chain.pages.append(page.url)
            chain.nextLog = page.parentLog
        }
        return chain
    }
}
