package import MocraFastPath

/// The result of parsing one response. Items are serialized to JSON as they are added, to avoid boxing.
///
/// Build it with the mutating methods, or return one of the static shorthands: `return .items(quotes)`.
public struct NodeOutput: Sendable {
    /// An input for another step, before it is routed and its type is checked.
    package struct Dispatch: Sendable {
        /// Nil for the next steps in the workflow.
        package var node: NodeKey?
        package var input: any Codable & Sendable
        /// The join key of a part; nil for an ordinary input.
        var joinKey: String?
        /// The approval that the input must wait for, if any.
        package var approval: Approval?
    }

    static var joinKeyBytesMax: Int { 1_000 }

    package private(set) var items = ItemBatch()
    /// The requests that come before `links`.
    package private(set) var listedRequests: [Request] = []
    /// Links of the page that are followed. Only those that prove new ever become requests.
    package private(set) var links: PageLinks?
    /// Set if `links` get annotations when they become requests.
    package private(set) var annotator: LinkAnnotator?
    /// The later entries of a large sitemap, which follow `listedRequests`.
    package var moreEntries: MoreEntries?
    package private(set) var dispatches: [Dispatch] = []
    package private(set) var skips: [SkipReason: Int] = [:]
    package private(set) var warnings: [CrawlWarning] = []
    package private(set) var isFinished = false
    package private(set) var stopsRun = false
    /// The exception that cut this output short, if any.
    package var failure: CallbackFailure?
    /// The step whose sinks take the items, if that is not the step that read this response.
    package var itemStep: NodeKey?
    /// What the step and the output stages tell later stages.
    package var notes: Notes = Notes()

    /// Creates an empty output.
    public init() {}

    /// All requests. Complexity: resolves each of `links`.
    package var requests: [Request] {
        let later = moreEntries.map { $0.sliceIndices.flatMap($0.requests) } ?? []
        return listedRequests + later + linkRequests
    }

    private var linkRequests: [Request] {
        var requests: [Request] = links?.map { Request(link: $0.url) } ?? []
        annotator?.attach(to: &requests)
        return requests
    }

    package var hasRequests: Bool { !listedRequests.isEmpty || links?.isEmpty == false }

    /// Whether the URL of any request passes the test.
    package func leads(to isWanted: (WebURL) -> Bool) -> Bool {
        listedRequests.contains { isWanted($0.url) } || links?.contains { isWanted($0.url) } == true
    }

    /// The output without its items and requests, for a page that is fetched again.
    var dispatchesAlone: NodeOutput {
        var output = NodeOutput()
        output.dispatches = dispatches
        output.isFinished = isFinished
        output.notes = notes.ofDispatches
        return output
    }

    package func replacing(dispatches: [Dispatch]) -> NodeOutput {
        var output = self
        output.dispatches = dispatches
        return output
    }

    /// A copy with these items, and these requests in place of all requests and links.
    package func replacing(requests: [Request], items: ItemBatch) -> NodeOutput {
        var output = self
        (output.listedRequests, output.links) = (requests, nil)
        output.moreEntries = nil
        output.items = items
        return output
    }

    /// Returns a copy with `requests` in place of `listedRequests`.
    package func replacing(requests: [Request], keepsLinks: Bool) -> NodeOutput {
        var output = self
        (output.listedRequests, output.links) = (requests, keepsLinks ? links : nil)
        if !keepsLinks { output.moreEntries = nil }
        return output
    }

    package mutating func replaceItems(with items: ItemBatch) { self.items = items }

    package mutating func takeWarnings() -> [CrawlWarning] { exchange(&warnings, with: []) }

    // MARK: Building

    /// Adds an item.
    public mutating func emit(_ item: some JSONRepresentable) {
        items.append(item)
    }

    /// Adds any encodable item, through Foundation's encoder.
    ///
    /// Errors: `JSONEncodingError` when it has no JSON form.
    @_disfavoredOverload
    public mutating func emit(_ item: some Encodable) throws(JSONEncodingError) {
        items.append(try EncodedJSON(item))
    }

    /// Adds a request, one level deeper. Its `node` parses the response, or this step if that is nil.
    public mutating func follow(_ request: Request) {
        listLinks()
        listedRequests.append(request)
    }

    /// Adds requests, one level deeper.
    public mutating func follow(contentsOf more: some Sequence<Request>) {
        listLinks()
        listedRequests.append(contentsOf: more)
    }

    /// Follows the entries of a sitemap, each as `change` makes it. That must not depend on its URL.
    package mutating func follow(entriesOf found: NodeOutput, _ change: (inout Request) -> Void) {
        for warning in found.warnings { warn(warning) }
        for var request in found.listedRequests {
            change(&request)
            follow(request)
        }
        guard var more = found.moreEntries else { return }
        more.changeAll(change)
        moreEntries = more
    }

    /// A sitemap's requests, of which only one slice is in memory at a time.
    package var entrySlices: some Sequence<[Request]> {
        let (first, more) = (listedRequests, moreEntries)
        return (0...(more?.sliceIndices.count ?? 0)).lazy.map {
            $0 == 0 ? first : more?.requests(inSlice: $0 - 1) ?? []
        }
    }

    /// Follows an entry of a sitemap, which may have millions.
    package mutating func follow(entry: Request) {
        guard listedRequests.count >= MoreEntries.sliceCount else { return follow(entry) }
        if moreEntries == nil { moreEntries = MoreEntries(like: entry) }
        moreEntries?.append(entry)
    }

    /// Follows `response.followableLinks`, and counts the page's other links as skipped.
    ///
    /// Faster than a request for each link, because a link to a known URL is dropped before it is parsed.
    public mutating func followLinks(of response: borrowing Response) {
        listLinks()
        let all = response.writtenLinks
        let allowed = response.followable(among: all)
        skip(all.count - allowed.count, for: .nofollow)
        links = allowed
    }

    /// Turns `links` into `listedRequests`, so that requests which are added later stay behind them.
    package mutating func listLinks() {
        guard links != nil else { return }
        listedRequests += linkRequests
        links = nil
        annotator = nil
    }

    package mutating func annotateLinks(with annotator: LinkAnnotator) {
        annotator.attach(to: &listedRequests)
        self.annotator = annotator
    }

    /// Counts links or items that the module skips on purpose, for the summary. It does not refuse any URL.
    public mutating func skip(_ count: Int = 1, for reason: SkipReason) {
        if count > 0 { skips[reason, default: 0] += count }
    }

    /// Reports that data was left out or could not be read. The run's summary shows the totals.
    public mutating func warn(_ warning: CrawlWarning) { warnings.append(warning) }

    /// Starts the step of that type with `input`.
    public mutating func next<N: Node>(_ node: N.Type, _ input: N.Input) {
        dispatches.append(Dispatch(node: N.key, input: input))
    }

    /// Starts the step with that key. An input of the wrong type is an error of kind `generate`.
    public mutating func next(_ node: NodeKey, _ input: some Codable & Sendable) {
        dispatches.append(Dispatch(node: node, input: input))
    }

    /// Starts each next step in the workflow that accepts the type of `input`.
    public mutating func next(_ input: some Codable & Sendable) {
        dispatches.append(Dispatch(node: nil, input: input))
    }

    /// As `next(_:_:)`, once an operator or the timeout has approved the input.
    public mutating func next<N: Node>(_ node: N.Type, _ input: N.Input, after approval: Approval) {
        dispatches.append(Dispatch(node: N.key, input: input, approval: approval))
    }

    /// Starts the step with that key, once an operator or the timeout has approved the input.
    public mutating func next(
        _ node: NodeKey, _ input: some Codable & Sendable, after approval: Approval
    ) {
        dispatches.append(Dispatch(node: node, input: input, approval: approval))
    }

    /// Sends a part to a joining step, under a key of at most 1,000 bytes.
    public mutating func join<N: JoiningNode>(_ node: N.Type, _ part: N.Part, key: String = "") {
        dispatches.append(Dispatch(node: N.key, input: part, joinKey: key))
    }

    /// Ends this branch. The output's items are kept, and its requests and inputs are dropped.
    public mutating func finish() { isFinished = true }

    /// Ends the run. The output's items are kept, fetches in flight finish, and no more start.
    public mutating func stop() { stopsRun = true }

    /// Sends a part to the joining step with that key.
    package mutating func join(_ node: NodeKey, _ part: some Codable & Sendable, key: String) {
        dispatches.append(Dispatch(node: node, input: part, joinKey: key))
    }

    // MARK: Shorthands

    /// An output with only these items.
    public static func items(_ items: some Sequence<some JSONRepresentable>) -> NodeOutput {
        var output = NodeOutput()
        for item in items { output.emit(item) }
        return output
    }

    /// An output with only these requests.
    public static func requests(_ requests: some Sequence<Request>) -> NodeOutput {
        var output = NodeOutput()
        output.follow(contentsOf: requests)
        return output
    }

    /// An output that starts the step of that type with `input`.
    public static func next<N: Node>(_ node: N.Type, _ input: N.Input) -> NodeOutput {
        var output = NodeOutput()
        output.next(node, input)
        return output
    }

    /// An output that starts the step with that key with `input`.
    public static func next(_ node: NodeKey, _ input: some Codable & Sendable) -> NodeOutput {
        var output = NodeOutput()
        output.next(node, input)
        return output
    }

    /// An output that ends this branch.
    public static var finish: NodeOutput {
        var output = NodeOutput()
        output.finish()
        return output
    }

    /// An output that ends the run.
    public static var stop: NodeOutput {
        var output = NodeOutput()
        output.stop()
        return output
    }
}
