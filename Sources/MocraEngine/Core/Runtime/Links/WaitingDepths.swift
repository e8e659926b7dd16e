import MocraFastPath

/// The shortest waiting path to each URL, for a run with a depth limit.
///
/// A page's links are one deeper than the page, so it must not be fetched with the depth of a longer path
/// while a shorter one waits for its batch.
struct WaitingDepths: Sendable {
    /// The memory for one link, here and in the batch before.
    static let linkBytes: Int = 96

    /// The rows for the next batch, and those of the batch that is being admitted.
    private var next: [URLFingerprint: WaitingLinks] = [:]
    private var admitting: [URLFingerprint: WaitingLinks] = [:]

    mutating func add(_ row: WaitingLinks) {
        for link in row.links where link.refusal == nil {
            guard let other = next.updateValue(row, forKey: link.identity) else { continue }
            if other.head.depth <= row.head.depth { next[link.identity] = other }
        }
    }

    mutating func beginBatch() { admitting = exchange(&next, with: Dictionary(minimumCapacity: next.count)) }

    /// Call it once every lane has heard of the paths that the batch has shortened.
    mutating func endBatch() { admitting = [:] }

    /// The row with the shortest path to a URL, if that is below `depth`.
    func row(for identity: URLFingerprint, below depth: Int) -> WaitingLinks? {
        var best: WaitingLinks?
        if let row = admitting[identity], row.head.depth < depth { best = row }
        if let row = next[identity], row.head.depth < best?.head.depth ?? depth { best = row }
        return best
    }
}
