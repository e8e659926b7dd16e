// What a node is told beside its input or response.
// Must not give access to the engine's parts.

public import MocraFastPath

/// Where a `generate` runs.
public struct GenerateContext: Sendable {
    /// The run that this is part of.
    public let run: RunIdentifier
    public let module: String
    public let node: NodeKey
    /// The depth that the requests will have.
    public let depth: Int
    let moduleCache: ModuleCache

    /// State shared with other runs, and in a cluster with other nodes.
    public var cache: SharedCache { moduleCache.shared }
}

/// Where a `parse` runs.
public struct ParseContext: Sendable {
    /// The run that this is part of.
    public let run: RunIdentifier
    public let module: String
    public let node: NodeKey
    /// The depth of the page.
    public let depth: Int
    /// The page that had the link; nil for a seed URL.
    public let parent: WebURL?
    /// The URLs that redirected to this one, the first one first.
    public let redirectChain: [WebURL]
    /// When the response or the failure arrived.
    public let at: WallClockInstant
    /// From the start of the last fetch. 0 when none was made.
    /// Units: milliseconds.
    public let fetchMs: Int
    let moduleCache: ModuleCache
    /// Counts missing fields; nil for a page that was counted, and outside of a run.
    var fieldWatch: FieldWatch?
    /// Nil outside of a run.
    var selectorWatch: SelectorWatch?
    /// False only in a step whose `StepRules` reach beyond the scope.
    var isInScope = true
    /// Whether the step's requests will be fetched, which they are not in a replay or a test of one page.
    var isCrawling = false
    /// Empty for a run without an account.
    var account = ""

    /// State shared with other runs, and in a cluster with other nodes.
    public var cache: SharedCache { moduleCache.shared }

    /// Records which of the step's selectors matched on a page.
    func saw(_ results: [(selector: String, isMatched: Bool)], on url: WebURL) {
        selectorWatch?.saw(results, on: url, module: module, step: node.name)
    }
}
