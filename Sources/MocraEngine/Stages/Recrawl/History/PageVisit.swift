import MocraFastPath

/// What one attempt found out about a page. A lane prepares it, and the page's commit applies it.
struct PageVisit: Sendable {
    enum Outcome: Sendable {
        case content
        case notModified
        /// `FetchRecord.isMissing`.
        case gone
        case permanentRedirect
        case temporaryRedirect
        case failed
        /// It was not read, for example because of robots.txt or a usage preference.
        case refused
    }

    struct Item: Sendable {
        let key: URLFingerprint
        let isKeyed: Bool
        var digest: UInt64
        var line: [UInt8]
        var members: ChangeItem
        /// `PageReading.bodyDigest`.
        var bodyDigest: UInt64 = 0
        /// Its digest with `PageReading.strictDigest`.
        var strictDigest: UInt64?
        /// Its digest with `PageReading.formerDigest`.
        var formerDigest: UInt64?
    }

    let id: HistoryKeys.ID
    let page: PendingRequest
    let depth: Int
    var outcome: Outcome
    /// Whether it has used a turn of its host.
    var isFetched: Bool = false
    var startedAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// That of its domain, if the run has weights.
    var weight: Double?
    /// Nil leaves the stored request as it is.
    var request: [UInt8]?
    /// The step whose sinks take the items.
    var itemStep: Int
    var items: [Item] = []
    /// For `notModified`, the items of the stored trail.
    var knownItems: [(key: URLFingerprint, digest: UInt64)] = []
    var validators = Validators()
    /// An encoded `PageTrail`. It is stored if the page has validators, and else only compared.
    var trail: [UInt8]?
    var hasLinks = false
    /// Whether its gaps may hide items or links. Set it before `add`.
    var isIncomplete = false
    /// As `PageGaps.doubts`. Set it before `add`.
    var doubts: UInt64 = 0
    var reading: PageReading?
    var replacement: MarkdownFile?
    /// Whether `noindex` has kept the page from getting an item.
    var isUnindexed: Bool = false
    var document: DocumentText?
    var heldCopy: HeldCopy?
    /// Set if it is a `temporaryRedirect` because the page only forwards there.
    var forwardTarget: WebURL?
    var coverage: PageCoverage?
    /// Whether the pass reads all pages of the source that covers it.
    var isInFullPass: Bool = false
    /// Set for a sitemap or feed.
    var listing: Listing?

    /// A visit without items or links.
    init(_ outcome: Outcome, of page: PendingRequest, depth: Int, _ pass: HistoryPass) {
        self.outcome = outcome
        self.page = page
        self.depth = depth
        itemStep = page.nodeIndex
        id = pass.id(of: page.request, step: page.nodeIndex)
        guard RepeatedRequest.dueTime(of: page) == nil else { return }
        // Only its list decides whether an input is fetched.
        guard !pass.module.has(.answersInputs) else {
            request = []
            return
        }
        // A continuous run has no next pass that would make the request again.
        let isRepeated =
            RepeatedRequest.isLasting(page.request)
            || pass.revisits != nil && page.isRepeatable && page.request.idempotencyKey == nil
                && !page.request.has(.login)
        // The request for an item's file carries the item, and would bring a removed one back.
        let carriesItem = pass.module.nodes[page.nodeIndex].rules?.reach == .itemFile
        request =
            isRepeated && !carriesItem
            ? RepeatedRequest.row(page.request, depth: depth, parent: page.parent) : []
    }

    /// Whether its links matter more than its content. Those of other pages include adverts and the like.
    var leadsOnward: Bool { items.isEmpty || page.isStart || listing != nil }

    static func outcome(of record: FetchRecord, wasParsed: Bool, isRedirected: Bool) -> Outcome {
        switch record.status {
        case _ where record.isMissing: .gone
        case 200..<300 where wasParsed: .content
        // A search for sitemaps has read the frontier's robots.txt.
        case 0 where wasParsed: .content
        // The page forwards, or middleware has replaced the request.
        case let status where isRedirected && !Redirects.statuses.contains(status): .temporaryRedirect
        case 304: .notModified
        case 301 where isRedirected, 308 where isRedirected: .permanentRedirect
        case 300..<400 where isRedirected: .temporaryRedirect
        default: .failed
        }
    }

    /// Adds what the page's step has returned.
    mutating func add(
        _ output: NodeOutput, isRendered: Bool, _ pass: HistoryPass, _ warnings: inout [CrawlWarning]
    ) {
        let (module, url) = (pass.module, page.request.url)
        // The item of a file comes from another page.
        if module.nodes[page.nodeIndex].rules?.reach != .itemFile { reading = output.notes[.reading] }
        replacement = output.notes[.replacement]
        isUnindexed = module.has(.followsPageLinks) && output.skips[.noindex] != nil
        itemStep = output.itemStep.flatMap(module.nodeIndex) ?? page.nodeIndex
        items = pass.items(of: output, on: id, step: itemStep, &warnings, url: url)
        if items.count == 1 { (document, heldCopy) = (output.notes[.document], output.notes[.heldCopy]) }
        // A temporary redirect's target often has a changing token, so its item is not compared.
        if module.listsPages, outcome == .temporaryRedirect {
            for index in items.indices { items[index].digest = 0 }
        }
        hasLinks = output.hasRequests || !output.dispatches.isEmpty
        if outcome == .content { listing = Listing(output, of: id, host: url.host, pass) }
        // Its links are all that tells whether such a page has changed.
        let isCompared = (pass.revisits != nil || pass.plan.isScheduled) && leadsOnward && listing == nil
        // A duplicate must be read again, in case its original goes away.
        guard outcome == .content, !isRendered, !isIncomplete, doubts == 0, output.skips[.dropped] == nil,
            module.changes?.writesUnchanged != true,
            HistoryPass.mayBeConditional(page.request), let found = output.notes[.validators],
            !found.isEmpty || isCompared
        else { return }
        trail = PageTrail(output, items: module.listsPages ? [] : items)?.bytes
        if trail != nil { validators = found }
    }
}
