import MocraFastPath

/// What the requests of one page or one step input have in common.
package struct RequestSource {
    var module: Int
    /// The step that gets the responses, unless a request names another.
    var node: Int
    var depth = 0
    /// The depth of requests that are no step deeper than their page.
    var stayDepth = 0
    var parent: WebURL?
    var laps: UInt16 = 0
    /// Set if the requests are made for an item that came along an edge.
    var input: Lineage?

    /// Creates the source of seed URLs.
    package init(module: Int, node: Int) {
        (self.module, self.node) = (module, node)
    }

    init(_ page: RequestEntry<PendingRequest>) {
        module = page.payload.moduleIndex
        node = page.payload.nodeIndex
        laps = page.payload.laps
        depth = page.depth + 1
        stayDepth = page.depth
        parent = page.payload.request.url
    }

    init(_ input: StepInput) {
        module = input.moduleIndex
        node = input.nodeIndex
        laps = UInt16(clamping: input.laps)
        depth = input.depth
        stayDepth = input.depth
        parent = input.parent
        if !(input.value is NoInput) { self.input = input.lineage }
    }
}

/// Requests after a lane has dropped those that it knows to be duplicates.
package struct FoundRequests {
    package var found: [FrontierCandidate<PendingRequest>] = []
    /// Links that were left unparsed for the store to deduplicate. Always nil in an in-memory run.
    var plain: PlainLinks?
    /// Like `plain`, for the links that the URL patterns rule out.
    var excluded: PlainLinks?
    /// Takes the links that may wait for a batch.
    var outside: OutsideLinks?
    /// The URL patterns that judge these requests.
    var patterns: URLFilter.Patterns?
    /// Whether no page has led to them.
    var isOfSeeds: Bool = false
    var tally: LinkTally = LinkTally()
    /// The number of duplicates that were dropped.
    var known = 0
    /// The links to other hosts, duplicates included, if domains have weights.
    var outbound: [WebURL] = []
    var errors: [StepError] = []
}
