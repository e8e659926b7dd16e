/// Decides whether one pattern of a host is closed, and which of its URLs are fetched as samples.
///
/// A pattern closes once enough pages link to it and enough of its pages were fetched, each of which refused
/// both indexing and following. One exception opens it for good. That a page had no new text is no evidence:
/// rare and late documents look the same.
struct SamplingMachine: Sendable, Equatable {
    /// The linking pages and the samples that close a pattern, and the waiting URLs that keep it closed.
    static let countMin: Int = 8

    /// The progress of one run's audit.
    struct Audit: Sendable, Equatable {
        /// The URLs that have come up while the pattern was closed.
        var parked: Int = 0
        /// Those of them that have had their chance to be a sample.
        var passed: Int = 0
        var samples: Int = 0
    }

    var linkingPages: Int = 0
    var refusals: Int = 0
    var hasException: Bool = false
    var audit: Audit = Audit()
    /// One page's links come up in a row.
    private var lastLinkingPage: UInt64?

    var isClosed: Bool { !hasException && min(linkingPages, refusals) >= Self.countMin }

    mutating func linked(from page: UInt64) {
        if exchange(&lastLinkingPage, with: page) != page {
            linkingPages = min(Self.countMin, linkingPages + 1)
        }
    }

    mutating func fetched(isRefusal: Bool) {
        if isRefusal { refusals = min(Self.countMin, refusals + 1) } else { hasException = true }
    }

    mutating func park() { audit.parked += 1 }

    /// Whether the next parked URL is fetched. Of n URLs, log2(n) are, evenly spread up to the last one.
    mutating func takesSample() -> Bool {
        // A few URLs may be the links of a chain of pages.
        guard audit.parked >= Self.countMin else {
            audit.parked = max(0, audit.parked - 1)
            return true
        }
        audit.passed = min(audit.parked, audit.passed + 1)
        let quota: Int = Int.bitWidth - 1 - audit.parked.leadingZeroBitCount
        guard audit.samples < quota * audit.passed / audit.parked else { return false }
        audit.samples += 1
        return true
    }
}
