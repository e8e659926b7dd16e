/// The rows of seed lists whose URLs have bytes that their encoding lacks, and so cannot be fetched.
package struct UnreadableSeeds: Codable, Sendable, Equatable {
    package private(set) var count: Int = 1
    /// Where the first one is, as `line 3`.
    private let first: String

    package init(at place: String) { first = place }

    package var warning: CrawlWarning { CrawlWarning("urls_unreadable", count: count, example: first) }

    package static func add(_ more: UnreadableSeeds?, to total: inout UnreadableSeeds?) {
        if total == nil { total = more } else { total?.count += more?.count ?? 0 }
    }
}
