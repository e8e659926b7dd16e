package import MocraFastPath

/// Tells a `CandidateBuilder` which URLs it can drop as duplicates.
package protocol SeenFilter {
    /// Records a link, or returns true to drop it. A link is dropped if its URL was found before, unless it
    /// is a shorter path that matters, or the rules accept it where they refused the earlier one.
    mutating func recordOrDrop(_ identity: URLFingerprint, depth: Int, isRefused: Bool) -> Bool
}

extension FrontierMachine: SeenFilter {}

/// The URLs that a lane's pages have recently submitted to the store, which need not be submitted again.
struct SubmittedURLs: SeenFilter {
    private var cache: SeenCache
    private let hasDepthLimit: Bool

    init(_ limits: RunLimits) {
        cache = SeenCache(bytesMax: 0)
        hasDepthLimit = limits.frontier.maxDepth != nil
    }

    /// The cache may grow to a thirty-second of the memory for the lane's queued URLs.
    mutating func setBudget(_ urls: Int) { cache.bytesMax = urls * RunContext.heldBytes / 32 }

    /// Records the URL at once: the store commits a lane's pages in order, so later ones may drop it.
    mutating func recordOrDrop(_ identity: URLFingerprint, depth: Int, isRefused: Bool) -> Bool {
        // A refused link has a key of its own, so a wider scope or other patterns need not clear the cache.
        let key = isRefused ? URLFingerprint(high: ~identity.high, low: identity.low) : identity
        guard let knownDepth = cache.record(key, depth: depth) else { return false }
        return isRefused || !hasDepthLimit || knownDepth <= depth
    }
}

/// Drops the duplicates within one list of requests. Such a list may commit on another partition, so it must
/// not use `SubmittedURLs`: a page could drop a URL and commit before the list does.
package struct ListedURLs: SeenFilter {
    /// `Int.max` for a refused URL.
    private var depths: [URLFingerprint: Int] = [:]

    package init() {}

    package mutating func recordOrDrop(_ identity: URLFingerprint, depth: Int, isRefused: Bool) -> Bool {
        let depth = isRefused ? .max : depth
        if let known = depths[identity], known <= depth { return true }
        depths[identity] = depth
        return false
    }
}
