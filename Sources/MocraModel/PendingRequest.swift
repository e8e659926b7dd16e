// A request on its way through the engine: what the frontier keeps for a queued URL beside its place.
// Must not know of hosts and delays.

package import MocraFastPath

/// A request with where it comes from.
package struct PendingRequest: Sendable {
    package var request: Request
    /// The position of its module among those registered.
    package var moduleIndex: Int
    /// The position of the node, within the module's workflow, that parses the answer.
    package var nodeIndex: Int
    /// The page that had the link; nil for a start.
    package var parent: WebURL?
    /// The URLs that redirected to this one, the first one first.
    package var redirectChain: [WebURL] = []
    /// How often the work that led here came back to a node.
    package var laps: UInt16 = 0
    /// The page is asked again for this node's sake alone, whose input from it led to nothing: the position
    /// of the node behind it, from 1; 0: it is asked for itself.
    package var fallsBackFor: UInt16 = 0
    /// Tells equal requests apart. It counts only while `request.dontFilter` is set.
    package var lineage = Lineage.root
    /// Where a durable run keeps it; nil before it was taken in, and in a run that keeps nothing.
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

    /// The same page for one node's sake: what else it leads to is known.
    package func askedAgain(for node: Int) -> PendingRequest {
        var again = self
        // The page keeps its identity.
        if !request.dontFilter { again.lineage = .root }
        again.request.dontFilter = true
        again.fallsBackFor = UInt16(clamping: node + 1)
        again.place = nil
        return again
    }

    /// Whether it is an ordinary link, which is stored like the other such links of its page.
    package var isBare: Bool {
        request.isBare && redirectChain.isEmpty && fallsBackFor == 0 && lineage == .root
    }

    /// Whether fetching it again later gives the same page. One that reads the server's session may not.
    package var isRepeatable: Bool { request.work?.restart.isEmpty ?? true }

    /// Whether it continues a request that has just ended.
    package var isRedirect: Bool { !redirectChain.isEmpty || request.has(.fallback) }

    /// Whether a person named this URL, or one that redirected here.
    package var isStart: Bool { parent == nil }
}
