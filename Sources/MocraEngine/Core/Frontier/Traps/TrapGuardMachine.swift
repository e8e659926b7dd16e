package import MocraFastPath

/// The trap guard of one host.
///
/// A trap is a URL pattern (a shape) that keeps generating URLs. Either the path alone shows that
/// (`URLShape.isEndless`), or enough pages count against the shape to close it. A page counts only if
/// - it has no new text, numbers and tokens aside,
/// - it is the first to link to some URL,
/// - it was found on a page whose shape also has pages with both properties, and
/// - its shape already occurred at a smaller depth.
///
/// Leaf pages and hierarchies of fixed depth therefore never count, in whatever order they are fetched. A
/// closed shape affects only URLs that were found on a page of a closed shape, not those that an index lists.
///
/// A page counts against the most specific of its shapes that has many pages (a *crowd*). A calendar is thus
/// closed without the rest of its folder, while a folder of random names, each a shape of its own, is closed
/// as a whole.
package struct TrapGuardMachine: Sendable {
    /// A change to persist for the next process.
    package enum Finding: Sendable, Equatable {
        /// This shape is now closed.
        case closed(UInt64)
        /// The new repeat counts of these shapes.
        case suspected([UInt64: UInt8])
    }

    /// How a page without new text differs from earlier pages.
    package enum Repetition: Sendable, Equatable {
        case exact
        /// Its numbers are new. They may be data, or only a clock.
        case newFigures
    }

    /// The statistics of one shape.
    private struct Crowd: Sendable {
        var pages: UInt32 = 0
        /// Pages that counted against it, less eight for each page with new text.
        var repeats: UInt8 = 0
        /// How many more pages are read in a row, without sampling.
        var watched: UInt8 = 0
        /// Pages with new figures since the last of them that counted.
        var figurePages: UInt8 = 0
        /// How many more pages count as having new figures, because an entry that it lists was new.
        var figureCredit: UInt8 = 0
        /// Whether a page without new text led to a new URL.
        var generates = false
        var depthMin = UInt32.max
    }

    /// Shapes are counted only after this many pages, so most hosts of a broad crawl cost nothing.
    static let hostPagesMin = 16
    /// The pages that a shape needs before any count against it.
    static let crowdMin = 32
    /// A path shape with at most this many pages is rare, and its pages count against its folder or area.
    static let rareMax = 4
    /// While a shape's pages differ, only one in this many is read.
    static let readingGap: UInt32 = 16
    /// The pages that are read in a row after a repetition.
    static let watchedMax: UInt8 = 8
    /// Repeats at which a shape is closed.
    static let repeatsMax: UInt8 = 48
    /// Pages with new figures that count as one repeat.
    static let figurePagesPerRepeat: UInt8 = 32
    /// List pages that one new entry vouches for. More than `readingGap`, since entries are sampled.
    static let creditMax: UInt8 = 32
    /// Repeat counts are persisted at this interval, so that a crawl that is killed often still closes traps.
    package static let findingGap: UInt8 = 8
    /// The repeats that a page with new text cancels.
    static let newWeight: UInt8 = 8
    /// The most shapes that are counted, and that are closed.
    static let crowdsMax = 512
    static let closedMax = 256
    /// The most text hashes in each of the two generations.
    static let piecesMax = 1_024

    private var pagesStarted = 0
    private var crowds: [UInt64: Crowd] = [:]
    /// The keys of the shapes that are closed.
    private(set) var closed: Set<UInt64> = []
    private var pieces: Set<UInt32> = []
    private var olderPieces: Set<UInt32> = []

    // MARK: Events

    /// Restores the shapes that an earlier process closed.
    mutating func close(_ keys: some Sequence<UInt64>) {
        for key in keys where closed.count < Self.closedMax { closed.insert(key) }
    }

    /// Restores the repeat counts of an earlier process.
    mutating func suspect(_ shapes: [UInt64: UInt8]) {
        guard !shapes.isEmpty else { return }
        pagesStarted = max(pagesStarted, Self.hostPagesMin)
        for (key, repeats) in shapes where crowds.count < Self.crowdsMax {
            crowds[key] = Crowd(
                pages: UInt32(Self.crowdMin), repeats: min(repeats, Self.repeatsMax - 1),
                watched: Self.watchedMax, generates: true, depthMin: 0)
        }
    }

    /// Counts a page's first fetch. Returns whether its text should be passed to `read`.
    mutating func started(_ url: WebURL, depth: Int) -> Bool {
        pagesStarted += 1
        guard pagesStarted > Self.hostPagesMin else { return false }
        if crowds.count > Self.crowdsMax - URLShape.levels { forgetSmallCrowds() }
        let shape = URLShape(url)
        for level in 0..<URLShape.levels {
            let key = shape.keys[level]
            // Adjacent levels can share a key, as for a URL without a query. Count it once.
            if level > 0, key == shape.keys[level - 1] { continue }
            var crowd = crowds[key] ?? Crowd()
            crowd.pages += 1
            crowd.depthMin = min(crowd.depthMin, UInt32(clamping: depth))
            if crowd.pages == Self.crowdMin { crowd.watched = Self.watchedMax }
            crowds[key] = crowd
        }
        guard let key = bearer(of: shape), let crowd = crowds[key] else { return false }
        return crowd.watched > 0 || crowd.pages % Self.readingGap == 0
    }

    /// A page was read. Returns whether it repeats earlier pages, and what to persist.
    package mutating func read(_ url: WebURL, _ text: PageText, parent: WebURL?) -> (
        repetition: Repetition?, finding: Finding?
    ) {
        let shape = URLShape(url)
        // A page whose shape was closed during its fetch must not count against wider shapes.
        guard !isClosed(shape), let key = bearer(of: shape), var crowd = crowds[key] else {
            return (nil, nil)
        }
        // The pages of a list may all look alike while their entries differ.
        let list = parent.flatMap { bearer(of: URLShape($0)) }.flatMap { $0 == key ? nil : $0 }
        if !text.saysEnough || learn(text, in: shape.area) {
            crowd.watched -= min(crowd.watched, 1)
            crowds[key] = crowd
            var lowered: [UInt64: UInt8] = [:]
            for level in 0..<URLShape.levels {
                let key = shape.keys[level]
                guard let repeats = crowds[key]?.repeats, repeats > 0 else { continue }
                let left = repeats - min(repeats, Self.newWeight)
                crowds[key]?.repeats = left
                // Lower counts were never persisted.
                if repeats >= Self.findingGap { lowered[key] = left }
            }
            // No words at all: a document or another file that is not HTML.
            if text.saysEnough || text.words == 0, let list { crowds[list]?.figureCredit = Self.creditMax }
            return (nil, lowered.isEmpty ? nil : .suspected(lowered))
        }
        crowds[key]?.watched = Self.watchedMax
        if learn(text.figures) { return (.exact, nil) }
        if let list { crowds[list]?.figureCredit = Self.creditMax }
        return (.newFigures, nil)
    }

    /// A page that repeats earlier ones was the first to link to some URL. Returns what to persist.
    package mutating func generated(by url: WebURL, _ repetition: Repetition, parent: WebURL, depth: Int)
        -> Finding?
    {
        let (shape, source) = (URLShape(url), URLShape(parent))
        guard !isClosed(shape), let key = bearer(of: shape) else { return nil }
        crowds[key]?.generates = true
        guard var crowd = crowds[key], depth > crowd.depthMin,
            isClosed(source) || bearer(of: source).flatMap({ crowds[$0] })?.generates == true
        else { return nil }
        if repetition == .newFigures || crowd.figureCredit > 0 {
            crowd.figureCredit -= min(crowd.figureCredit, 1)
            crowd.figurePages = (crowd.figurePages + 1) % Self.figurePagesPerRepeat
            crowds[key] = crowd
            guard crowd.figurePages == 0 else { return nil }
        }
        crowd.repeats = min(crowd.repeats + 1, Self.repeatsMax)
        crowds[key] = crowd
        guard crowd.repeats == Self.repeatsMax else {
            return crowd.repeats % Self.findingGap == 0 ? .suspected([key: crowd.repeats]) : nil
        }
        guard closed.count < Self.closedMax else { return nil }
        closed.insert(key)
        crowds[key] = nil
        return .closed(key)
    }

    // MARK: Queries

    /// The number of shapes that are counted.
    var crowdCount: Int { crowds.count }

    /// Whether any shape is on its way to being closed.
    var isSuspicious: Bool { crowds.values.contains { $0.generates } }

    var estimatedBytes: Int {
        32 * crowds.capacity + 12 * closed.capacity + 6 * (pieces.capacity + olderPieces.capacity)
    }

    /// Whether a trap generated this URL, which was found on `parent`.
    func refuses(_ url: WebURL, parent: WebURL?) -> Bool {
        if URLShape.isEndless(url) { return true }
        guard !closed.isEmpty, let parent else { return false }
        return isClosed(URLShape(url)) && isClosed(URLShape(parent))
    }

    private func isClosed(_ shape: URLShape) -> Bool {
        !closed.isEmpty && (0..<URLShape.levels).contains { closed.contains(shape.keys[$0]) }
    }

    // MARK: Helpers

    /// The shape that a page counts against: the most specific one with `crowdMin` pages.
    ///
    /// A folder or an area qualifies only if the page's path shape is rare. Otherwise the first pages of a
    /// common path shape could close its unrelated neighbours.
    private func bearer(of shape: URLShape) -> UInt64? {
        for level in 0..<URLShape.levels {
            let pages = crowds[shape.keys[level]]?.pages ?? 0
            if pages >= Self.crowdMin { return shape.keys[level] }
            if level == URLShape.pathLevel, pages > Self.rareMax { return nil }
        }
        return nil
    }

    /// Records a page's text. Returns whether any of it is new in its area of the site.
    ///
    /// Hashes that recur move to the younger of two generations, and the rest are evicted with the older.
    /// Eviction makes pages look new, so it cannot close a shape.
    private mutating func learn(_ text: PageText, in area: UInt64) -> Bool {
        let salt = UInt32(truncatingIfNeeded: area)
        var isNew = false
        for piece in text.pieces {
            let isWholeKnown = learn(piece.whole ^ salt)
            let isBareKnown = piece.bare == piece.whole ? isWholeKnown : learn(piece.bare ^ salt)
            if !isWholeKnown, !isBareKnown { isNew = true }
        }
        return isNew
    }

    /// Records one hash. Returns whether it was already known.
    private mutating func learn(_ piece: UInt32) -> Bool {
        guard !pieces.contains(piece) else { return true }
        let isKnown = olderPieces.contains(piece)
        if pieces.count >= Self.piecesMax {
            swap(&pieces, &olderPieces)
            pieces.removeAll(keepingCapacity: true)
        }
        pieces.insert(piece)
        return isKnown
    }

    /// Evicts the shapes with the fewest pages.
    private mutating func forgetSmallCrowds() {
        var pagesMin: UInt32 = 4
        while crowds.count > Self.crowdsMax / 2 {
            crowds = crowds.filter { $0.value.pages >= pagesMin }
            pagesMin *= 4
        }
    }
}
