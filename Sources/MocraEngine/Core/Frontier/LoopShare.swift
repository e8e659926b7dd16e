/// A lane's part of its I/O loop, which the shards of a run divide among themselves.
struct LoopShare: Sendable, Equatable {
    static let whole: LoopShare = LoopShare(lanes: 1)
    private static let shareMin: Int = 64

    /// The number of lanes on the loop.
    let lanes: Int

    /// The lane's part of the loop's connections, workers or hosts.
    func of(_ total: Int) -> Int { min(total, max(Self.shareMin, total / lanes)) }
}
