/// A node's place among the nodes that divide a limit.
package struct NodeShare: Sendable, Equatable {
    /// The share of a node that has the limit to itself.
    package static let whole: NodeShare = NodeShare(rank: 0, count: 1)

    package let rank: Int
    package let count: Int

    package init(rank: Int, count: Int) {
        precondition(0..<count ~= rank, "a rank out of range")
        (self.rank, self.count) = (rank, count)
    }

    /// This node's part of a concurrency limit. It is at least 1, so that no node starves.
    func portion(of limit: Int) -> Int { max(1, limit / count + (rank < limit % count ? 1 : 0)) }
}
