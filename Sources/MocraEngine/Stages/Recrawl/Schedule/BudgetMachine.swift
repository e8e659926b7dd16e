/// Divides a pass's pages and bytes between known and new pages. Each takes what the other leaves.
struct BudgetMachine: Sendable {
    enum Kind: Sendable {
        case known
        case new
        /// A seed or sitemap that is read ahead of its turn. Like a redirect, it costs both shares alike.
        case list
        case redirect
    }

    /// For a shard, its part of the run's.
    let pagesMax: Int?
    let bytesMax: Int?
    /// A shard gets the pages that others leave, so its part grows with what it has used.
    let isShard: Bool
    /// The part that known pages get.
    let share: Double
    /// Whether an odd page goes to the known ones. Passes take turns, so that a tiny budget serves both.
    let roundsUp: Bool
    /// The known pages that were chosen, apart from those that then needed no request.
    var chosen: Int = 0
    var newPages: Int = 0
    private(set) var lists: Int = 0
    private var redirects: Int = 0
    private var bytes: (known: Int, new: Int) = (0, 0)
    /// The pages that new ones have left to known ones.
    private var extraPages: Int = 0
    private var hasExtraBytes: Bool = false

    init(pagesMax: Int?, bytesMax: Int?, isShard: Bool, share: Double, roundsUp: Bool) {
        self.isShard = isShard
        self.pagesMax = pagesMax
        self.bytesMax = bytesMax
        self.share = share
        self.roundsUp = roundsUp
    }

    mutating func started(_ kind: Kind) {
        switch kind {
        case .known: break
        case .new: newPages += 1
        case .list: lists += 1
        case .redirect: redirects += 1
        }
    }

    mutating func received(bytes count: Int, isKnown: Bool) {
        if isKnown { bytes.known += count } else { bytes.new += count }
    }

    /// The run has nothing to do. Known pages get most of what is left, and may reveal new ones for the rest.
    mutating func idled() {
        hasExtraBytes = true
        guard pagesMax != nil, pageAllowance <= 0 else { return }
        let left = max(1, shared - chosen - newPages)
        extraPages += left - left / 4 - pageAllowance
    }

    /// The known pages' part of `pagesMax`.
    var knownShare: Int { Int((Double(shared) * share).rounded(roundsUp ? .up : .down)) }

    /// How many more known pages may be chosen.
    var allowance: Int {
        guard let bytesMax, !hasExtraBytes, Double(bytes.known) >= share * Double(bytesMax) else {
            return pageAllowance
        }
        return 0
    }

    var isNewShareUsed: Bool {
        pagesMax != nil && newPages >= shared - knownShare
            || bytesMax.map { Double(bytes.new) >= (1 - share) * Double($0) } == true
    }

    private var shared: Int {
        let own = pagesMax ?? 0
        return max(own - lists - redirects, isShard ? chosen + newPages + max(4, own / 8) : 0)
    }
    private var pageAllowance: Int { pagesMax == nil ? .max : knownShare + extraPages - chosen }
}
