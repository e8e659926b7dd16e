import MocraFastPath

/// What may be missing from one page, and why. The page's step and any stage add to it.
///
/// It commits with the page, as warnings of the run.
package struct PageGaps: Sendable {
    package private(set) var warnings: [CrawlWarning] = []
    /// A digest of the gaps that were added with `mayLackContent`, or 0. A page may always have the same
    /// ones.
    package private(set) var doubts: UInt64 = 0

    package init() {}

    /// Whether the page may have items or links that the run has not seen.
    package var isIncomplete: Bool { warnings.contains(where: \.meansMissedPages) }

    /// Whether a usage preference has kept the page from its step.
    package var isWithheld: Bool { warnings.contains { $0.code == CrawlWarning.usageReservedCode } }

    /// - Parameter mayLackContent: True keeps a recrawl from removing items that go missing with this gap.
    package mutating func add(_ warning: CrawlWarning, mayLackContent: Bool = false) {
        warnings.append(warning)
        if mayLackContent { doubts &+= URLFingerprint(Array((warning.code + warning.example).utf8).span).low }
    }

    package mutating func remove(where isRemoved: (CrawlWarning) -> Bool) {
        warnings.removeAll(where: isRemoved)
    }
}

extension CrawlWarning {
    package static let usageReservedCode: String = "usage_reserved"
    package static let undeliveredCode: String = "items_undelivered"
    package static let usageUnknownCode: String = "usage_unknown"
}
