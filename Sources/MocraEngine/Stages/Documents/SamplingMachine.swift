/// Decides whether one `SampledGroup` is closed, and which of its URLs are fetched as samples.
///
/// - A pattern closes once enough pages link to it and enough of its pages were fetched, each of which
///   refused both indexing and following. That a page had no new text or only `noindex` is no evidence:
///   rare and late documents look the same.
/// - URLs with a return address close once two have given the same text.
/// - The recombined links of views are closed from the start.
///
/// One exception opens a group for good.
struct SamplingMachine: Sendable, Equatable {
    /// The linking pages and the samples that close a pattern, and the waiting URLs that keep it closed.
    static let countMin: Int = 8
    /// The further URLs that are fetched after a sample with a little new text.
    private static let creditPerFind: Int = 16

    /// The progress of one run's audit.
    struct Audit: Sendable, Equatable {
        /// The URLs that have come up while the group was closed.
        var parked: Int = 0
        /// Those of them that have had their chance to be a sample.
        var passed: Int = 0
        var samples: Int = 0
        var credit: Int = 0
    }

    let kind: LinkNote.Kind
    var linkingPages: Int = 0
    /// The samples that speak for closing it.
    var refusals: Int = 0
    var hasException: Bool = false
    /// A hash of the text that URLs with a return address have given.
    var text: UInt64 = 0
    var audit: Audit = Audit()
    /// One page's links come up in a row.
    private var lastLinkingPage: UInt64?

    init(_ kind: LinkNote.Kind) { self.kind = kind }

    var isClosed: Bool {
        guard !hasException else { return false }
        switch kind {
        case .recombined: return audit.credit == 0
        case .returning: return refusals >= 2
        default: return min(linkingPages, refusals) >= Self.countMin
        }
    }

    mutating func linked(from page: UInt64) {
        if exchange(&lastLinkingPage, with: page) != page {
            linkingPages = min(Self.countMin, linkingPages + 1)
        }
    }

    mutating func fetched(isRefusal: Bool) {
        if isRefusal { refusals = min(Self.countMin, refusals + 1) } else { hasException = true }
    }

    mutating func fetched(text hash: UInt64) {
        if refusals == 0 { text = hash }
        fetched(isRefusal: hash == text)
    }

    mutating func fetched(_ find: Novelty.Find) {
        switch find {
        case .nothing: audit.credit = max(0, audit.credit - 1)
        case .little: audit.credit += Self.creditPerFind
        case .document: hasException = true
        }
    }

    mutating func park() { audit.parked += 1 }

    /// Whether the next parked URL is fetched. Of n URLs, about log2(n) are, evenly spread up to the last.
    mutating func takesSample() -> Bool {
        // A few URLs of a pattern may be the links of a chain of pages.
        if kind == .link, audit.parked < Self.countMin {
            audit.parked = max(0, audit.parked - 1)
            return true
        }
        audit.passed += 1
        // A resume does not know of the URLs that were parked after the last sample.
        audit.parked = max(audit.parked, audit.passed)
        let quota: Int = Int.bitWidth - audit.parked.leadingZeroBitCount - (kind == .recombined ? 0 : 1)
        guard audit.samples < quota * audit.passed / audit.parked else { return false }
        audit.samples += 1
        return true
    }
}
