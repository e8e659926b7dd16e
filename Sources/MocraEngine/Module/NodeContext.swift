public import MocraFastPath

/// The context of a call to `generate`.
public struct GenerateContext: Sendable {
    /// The current run.
    public let run: RunIdentifier
    public let module: String
    public let node: NodeKey
    /// The depth that the requests will have.
    public let depth: Int
    let moduleCache: ModuleCache

    /// State shared with other runs, and in a cluster with other nodes.
    public var cache: SharedCache { moduleCache.shared }
}

/// The context of a call to `parse`, `handleStatus` or `handleFailure`.
public struct ParseContext: Sendable {
    /// The current run.
    public let run: RunIdentifier
    public let module: String
    public let node: NodeKey
    /// The depth of the page.
    public let depth: Int
    /// The page that had the link; nil for a seed URL.
    public let parent: WebURL?
    /// The URLs that redirected to this one, oldest first.
    public let redirectChain: [WebURL]
    /// When the response or the failure arrived.
    public let at: WallClockInstant
    /// The duration of the last fetch, or 0 if none was made.
    /// Units: milliseconds.
    public let fetchMs: Int
    let moduleCache: ModuleCache
    /// Counts missing fields. Nil if the page was already counted, and outside of a run.
    var fieldWatch: FieldWatch?
    /// Nil outside of a run.
    var selectorWatch: SelectorWatch?
    /// False only in a step whose `StepRules` reach beyond the scope.
    var isInScope = true
    /// Whether the step's requests will be fetched, which they are not in a replay or a test of one page.
    var isCrawling = false
    /// What the stages before the step have noted about the page.
    var notes: Notes = Notes()
    /// Empty for a run without an account.
    var account = ""

    /// State shared with other runs, and in a cluster with other nodes.
    public var cache: SharedCache { moduleCache.shared }

    /// Records which of the step's selectors matched on a page.
    func saw(_ results: [(selector: String, isMatched: Bool)], on url: WebURL) {
        selectorWatch?.saw(results, on: url, module: module, step: node.name)
    }
}
