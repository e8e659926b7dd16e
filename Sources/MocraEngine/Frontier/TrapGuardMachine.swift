// Whether a host makes URLs without end: which shapes of URLs are closed since their pages bring nothing new.
// Pure: must not know a clock, a socket or how a page is read.

import MocraFastPath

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
/// What a page says is held against the finest of its shapes that has a crowd: a calendar is closed with its
/// own URLs and not with the folder that it is in, while a folder of random names, each a shape of its own,
/// is closed as a folder.
struct TrapGuardMachine: Sendable {
    /// What the next process is to know of a shape.
    enum Finding: Sendable, Equatable {
        /// It is closed from now on.
        case closed(UInt64)
        /// So much speaks for traps now, by shape.
        case suspected([UInt64: UInt8])
    }

    /// How a page without new text differs from earlier pages.
    enum Repetition: Sendable, Equatable {
        case exact
        /// Its numbers are new. They may be data, or only a clock.
        case newFigures
    }

    /// What is known of a shape.
    private struct Crowd: Sendable {
        var pages: UInt32 = 0
        /// Pages that counted against it, less eight for each page with new text.
        var repeats: UInt8 = 0
        /// So many pages more are read without a gap.
        var watched: UInt8 = 0
        /// Pages with new figures since the last of them that counted.
        var figurePages: UInt8 = 0
        /// How many more pages count as having new figures, because an entry that it lists was new.
        var figureCredit: UInt8 = 0
        /// Whether a page without new text led to a new URL.
        var generates = false
        var depthMin = UInt32.max
    }

    /// Pages of a host before its shapes are counted: most hosts of a large crawl stay below, and cost
    /// nothing.
    static let hostPagesMin = 16
    /// Pages that make a crowd.
    static let crowdMin = 32
    /// Pages up to which a path is one of many.
    static let rareMax = 4
    /// One in so many pages of a crowd is read while they differ.
    static let readingGap: UInt32 = 16
    /// Pages that are read in a row when there is a suspicion.
    static let watchedMax: UInt8 = 8
    /// Repeats at which a shape is closed.
    static let repeatsMax: UInt8 = 48
    /// Pages with new figures that count as one repeat.
    static let figurePagesPerRepeat: UInt8 = 32
    /// List pages that one new entry vouches for. More than `readingGap`, since entries are sampled.
    static let creditMax: UInt8 = 32
    /// A finding comes after so many repeats more: a crawl that is killed often must get on with a trap.
    static let findingGap: UInt8 = 8
    /// What a page with something new counts against them.
    static let newWeight: UInt8 = 8
    /// Shapes that are counted, and shapes that are closed.
    static let crowdsMax = 512
    static let closedMax = 256
    /// Pieces of text that are remembered, in each of two generations.
    static let piecesMax = 1_024

    private var pagesStarted = 0
    private var crowds: [UInt64: Crowd] = [:]
    /// The keys of the shapes that are closed.
    private(set) var closed: Set<UInt64> = []
    private var pieces: Set<UInt32> = []
    private var olderPieces: Set<UInt32> = []

    // MARK: Events

    /// Closes shapes that were closed in an earlier process.
    mutating func close(_ keys: some Sequence<UInt64>) {
        for key in keys where closed.count < Self.closedMax { closed.insert(key) }
    }

    /// Goes on with shapes that an earlier process suspected.
    mutating func suspect(_ shapes: [UInt64: UInt8]) {
        guard !shapes.isEmpty else { return }
        pagesStarted = max(pagesStarted, Self.hostPagesMin)
        for (key, repeats) in shapes where crowds.count < Self.crowdsMax {
            crowds[key] = Crowd(
                pages: UInt32(Self.crowdMin), repeats: min(repeats, Self.repeatsMax - 1),
                watched: Self.watchedMax, generates: true, depthMin: 0)
        }
    }

    /// A page is fetched for the first time. Returns whether `read` is to be told what it says.
    mutating func started(_ url: WebURL, depth: Int) -> Bool {
        pagesStarted += 1
        guard pagesStarted > Self.hostPagesMin else { return false }
        if crowds.count > Self.crowdsMax - URLShape.levels { forgetSmallCrowds() }
        let shape = URLShape(url)
        for level in 0..<URLShape.levels {
            let key = shape.keys[level]
            // A path without a query is its own shape twice.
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
    mutating func read(_ url: WebURL, _ text: PageText, parent: WebURL?) -> (
        repetition: Repetition?, finding: Finding?
    ) {
        let shape = URLShape(url)
        // A page that was on its way when its shape was closed says nothing against the wider ones.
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
                // Less is not remembered.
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
    mutating func generated(by url: WebURL, _ repetition: Repetition, parent: WebURL, depth: Int) -> Finding?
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

    /// Shapes that are counted.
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

    /// The shape against which a page counts: the finest that has a crowd.
    ///
    /// A folder or an area only answers for pages whose paths are nearly all different. The first pages of a
    /// path that will have a crowd of its own would else close what is beside it.
    private func bearer(of shape: URLShape) -> UInt64? {
        for level in 0..<URLShape.levels {
            let pages = crowds[shape.keys[level]]?.pages ?? 0
            if pages >= Self.crowdMin { return shape.keys[level] }
            if level == URLShape.pathLevel, pages > Self.rareMax { return nil }
        }
        return nil
    }

    /// Remembers what a page says. Returns whether any of it is new in its area of the site.
    ///
    /// Two generations: what still occurs goes over into the younger one, the rest is forgotten with the
    /// older. Forgetting makes pages look new, so it cannot close a shape.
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

    /// Returns whether the piece was known.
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

    /// Makes room for new shapes. Those with many pages stay.
    private mutating func forgetSmallCrowds() {
        var pagesMin: UInt32 = 4
        while crowds.count > Self.crowdsMax / 2 {
            crowds = crowds.filter { $0.value.pages >= pagesMin }
            pagesMin *= 4
        }
    }
}
