public import MocraFastPath

/// An event of a run, from `Engine.events(buffering:)`.
public enum CrawlEvent: Sendable {
    /// A page, and the step that requested it.
    public struct Page: Sendable, Hashable {
        public let url: WebURL
        public let module: String
        public let node: NodeKey
        /// The depth from a seed URL.
        public let depth: Int
        /// The request's HTTP method.
        package let method: String
    }

    case runBegan(RunIdentifier)
    /// A fetch starts. A retried page has several.
    case request(Page)
    /// The response to a fetch.
    case response(Page, status: Int, bytes: Int, fetchMs: Int)
    /// A page produced items.
    case items(Page, count: Int)
    /// A page failed for good.
    case failure(Page, ErrorKind, message: String)
    /// A step starts to generate requests.
    case node(NodeKey, module: String)
    /// A step's input waits for approval.
    case suspended(Approval, node: NodeKey, module: String)
    /// A required field is missing so often that the site has probably changed. It is sent once per field.
    case fieldMissing(MissingField)
    case runEnded(RunSummary)
    /// This many events were dropped, because the listener was too slow.
    case lost(Int)
}
