import Synchronization

/// A run's block lists: the files that it began with, and the lists that its job has gained since.
///
/// Isolation: any thread.
package final class RunBlockLists: Sendable {
    private let files: BlockLists?
    private let added: Mutex<[BlockList]> = Mutex([])

    init(_ files: BlockLists?) { self.files = files }

    /// As `BlockLists.digest`. Nil without any list.
    var digest: UInt64? {
        added.withLock { added in
            files == nil && added.isEmpty ? nil : added.reduce(files?.digest ?? 0) { $0 &+ $1.digest }
        }
    }

    /// Lists are never removed, so the same number of them changes nothing.
    package func setAdded(_ lists: [BlockList], for lanes: [CrawlLane]) {
        if added.withLock({ exchange(&$0, with: lists).count }) != lists.count { send(to: lanes) }
    }

    /// The lock keeps an older set of lists from overtaking a newer one.
    func send(to lanes: [CrawlLane]) {
        added.withLock { added in
            for lane in lanes { lane.post(.blockLists((files?.current ?? []) + added)) }
        }
    }
}
