public import MocraFastPath

/// The context of a call to `generate`.
public struct GenerateContext: Sendable {
    /// The current run.
    public let run: RunIdentifier
    public let module: String
    public let node: NodeKey
    /// The depth that the requests will have.
    public let depth: Int
    package let moduleCache: ModuleCache

    package init(run: RunIdentifier, module: String, node: NodeKey, depth: Int, moduleCache: ModuleCache) {
        self.run = run
        self.module = module
        self.node = node
        self.depth = depth
        self.moduleCache = moduleCache
    }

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
    package let moduleCache: ModuleCache
    /// Counts missing fields. Nil if the page was already counted, and outside of a run.
    package var fieldWatch: FieldWatch?
    /// Nil outside of a run.
    package var selectorWatch: SelectorWatch?
    /// False only in a step whose `StepRules` reach beyond the scope.
    package var isInScope = true
    /// Whether the step's requests will be fetched, which they are not in a replay or a test of one page.
    package var isCrawling = false
    /// What the stages before the step have noted about the page.
    package var notes: Notes = Notes()
    /// Empty for a run without an account.
    package var account = ""

    package init(
        run: RunIdentifier, module: String, node: NodeKey, depth: Int, parent: WebURL?,
        redirectChain: [WebURL], at: WallClockInstant, fetchMs: Int, moduleCache: ModuleCache,
        fieldWatch: FieldWatch? = nil, selectorWatch: SelectorWatch? = nil, isInScope: Bool = true,
        isCrawling: Bool = false, account: String = ""
    ) {
        self.run = run
        self.module = module
        self.node = node
        self.depth = depth
        self.parent = parent
        self.redirectChain = redirectChain
        self.at = at
        self.fetchMs = fetchMs
        self.moduleCache = moduleCache
        self.fieldWatch = fieldWatch
        self.selectorWatch = selectorWatch
        self.isInScope = isInScope
        self.isCrawling = isCrawling
        self.account = account
    }

    /// State shared with other runs, and in a cluster with other nodes.
    public var cache: SharedCache { moduleCache.shared }

    /// Records which of the step's selectors matched on a page.
    package func saw(_ results: [(selector: String, isMatched: Bool)], on url: WebURL) {
        selectorWatch?.saw(results, on: url, module: module, step: node.name)
    }
}
