package import MocraFastPath

/// A queued request with its provenance, as the frontier stores it.
package struct PendingRequest: Sendable {
    package var request: Request
    /// The position of its module among those registered.
    package var moduleIndex: Int
    /// The index, in the module's workflow, of the step that parses the response.
    package var nodeIndex: Int
    /// The page that had the link; nil for a seed.
    package var parent: WebURL?
    /// The URLs that redirected to this one, the first one first.
    package var redirectChain: [WebURL] = []
    /// How many times the chain of work that led here has returned to a step.
    package var laps: UInt16 = 0
    /// One plus the index of the step for which this page is refetched as a fallback, after the input that
    /// the step got from it led to nothing. 0 for an ordinary request.
    package var fallsBackFor: UInt16 = 0
    /// Tells equal requests apart. It counts only while `request.dontFilter` is set.
    package var lineage = Lineage.root
    /// Its location in a persistent run's store. Nil before it is stored, and in an in-memory run.
    package var place: StoredPlace?

    package init(
        request: Request, moduleIndex: Int, nodeIndex: Int, parent: WebURL? = nil,
        redirectChain: [WebURL] = [], laps: UInt16 = 0, fallsBackFor: UInt16 = 0,
        lineage: Lineage = Lineage.root, place: StoredPlace? = nil
    ) {
        self.request = request
        self.moduleIndex = moduleIndex
        self.nodeIndex = nodeIndex
        self.parent = parent
        self.redirectChain = redirectChain
        self.laps = laps
        self.fallsBackFor = fallsBackFor
        self.lineage = lineage
        self.place = place
    }

    /// A refetch of this page for one step only. Its other results are already known.
    package func askedAgain(for node: Int) -> PendingRequest {
        var again = self
        // Setting `dontFilter` makes the lineage count. It must be the root, so that the page keeps its
        // identity.
        if !request.dontFilter { again.lineage = .root }
        again.request.dontFilter = true
        again.fallsBackFor = UInt16(clamping: node + 1)
        again.place = nil
        return again
    }

    /// Whether it is an ordinary link, which is stored like the other such links of its page.
    package var isBare: Bool { request.isBare && isStoredBare }

    /// As `isBare`, for a stored row. That has the step's number, whether or not the request named it.
    package var isStoredBare: Bool {
        request.isBareForItsStep && redirectChain.isEmpty && fallsBackFor == 0 && lineage == .root
    }

    /// Whether fetching it again later gives the same page. One that reads the server's session may not.
    package var isRepeatable: Bool { request.work?.restart.isEmpty ?? true }

    /// Whether it continues a request that has just ended.
    package var isRedirect: Bool { !redirectChain.isEmpty || request.has(.fallback) }

    /// Whether this is a seed URL, or a redirect from one.
    package var isStart: Bool { parent == nil }
}
