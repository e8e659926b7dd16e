import MocraFastPath

/// What the earlier pages of a list contained. It travels in the request's notes, so it survives a resume.
struct PaginationHistory {
    static let numberNote: RequestNote<Int> = RequestNote(.pageNumber)
    private static let seenNote: RequestNote<String> = RequestNote(.seenEntries)
    private static let staleNote: RequestNote<Int> = RequestNote(.stalePages)
    private static let itemsNote: RequestNote<String> = RequestNote(.lastItems)
    private static let identicalNote: RequestNote<Int> = RequestNote(.identicalPages)
    private static let positionNote: RequestNote<String> = RequestNote(.bodyPosition)
    private static let rowsNote: RequestNote<String> = RequestNote(.edgeRows)
    private static let modeNote: RequestNote<String> = RequestNote(.pagingMode)
    /// Rows from the end of the previous page by which an overlap is recognised.
    private static let tailRows = 3
    /// The history keeps this many hashes from the start of the list, and as many from its end: past the
    /// last page, sites serve the first or the last one again.
    private static let hashesMax = 64

    /// The current page's number, starting at 1.
    var number: Int
    /// Consecutive pages without anything new.
    var stalePages: Int
    /// The page number or cursor that was sent in the request body, if any.
    var bodyPosition: String?
    /// Consecutive pages with exactly the items of the page before, whatever else their rows contain.
    private(set) var identicalPages: Int
    /// Whether the counter has turned out to be an offset.
    var countsRows: Bool
    /// Whether the list is fetched with GET although the step's request has a body.
    var usesGet: Bool
    /// Whether the request only tests if the list counts from 0.
    var isProbe: Bool
    /// The number of rows on the previous page.
    private(set) var rowCount: Int
    /// Hashes of the previous page's first row and of its last ones.
    private var edgeRows: [UInt64]
    private var lastItems: String?
    private var seen: [UInt64]

    init(_ notes: RequestNotes) {
        number = notes[Self.numberNote] ?? 1
        stalePages = notes[Self.staleNote] ?? 0
        identicalPages = notes[Self.identicalNote] ?? 0
        lastItems = notes[Self.itemsNote]
        bodyPosition = notes[Self.positionNote]
        let mode = notes[Self.modeNote] ?? ""
        countsRows = mode.contains("r")
        usesGet = mode.contains("g")
        isProbe = mode.contains("p")
        let rows = (notes[Self.rowsNote] ?? "").split(separator: " ").compactMap { UInt64($0, radix: 36) }
        (rowCount, edgeRows) = (Int(clamping: rows.first ?? 0), Array(rows.dropFirst()))
        seen = (notes[Self.seenNote] ?? "").split(separator: " ").compactMap { UInt64($0, radix: 36) }
    }

    func write(to notes: inout RequestNotes) {
        notes[Self.numberNote] = number
        notes[Self.staleNote] = stalePages
        notes[Self.seenNote] = seen.map { String($0, radix: 36) }.joined(separator: " ")
        notes[Self.positionNote] = bodyPosition
        notes[Self.identicalNote] = identicalPages
        notes[Self.itemsNote] = lastItems
        notes[Self.modeNote] = (countsRows ? "r" : "") + (usesGet ? "g" : "") + (isProbe ? "p" : "")
        notes[Self.rowsNote] = ([UInt64(rowCount)] + edgeRows).map { String($0, radix: 36) }.joined(
            separator: " ")
    }

    static func hash(_ bytes: [UInt8]) -> UInt64 { URLFingerprint(bytes.span).low }

    /// How many rows at the start of a page were at the end of the previous one.
    func overlap(with rows: [UInt64]) -> Int {
        let tail = edgeRows.dropFirst()
        guard let last = tail.last, let index = rows.firstIndex(of: last), index < rowCount else { return 0 }
        return zip(rows[...index].reversed(), tail.reversed()).allSatisfy(==) ? index + 1 : 0
    }

    /// Whether a page has the previous one's first row, as lists with pinned entries do.
    func startsLikePrevious(_ rows: [UInt64]) -> Bool { rows.first != nil && rows.first == edgeRows.first }

    mutating func remember(rows: [UInt64]) {
        (rowCount, edgeRows) = (rows.count, rows.prefix(1) + rows.suffix(Self.tailRows))
    }

    /// Whether a probe has returned the first page again, apart from changes in the meantime.
    func repeatsFirstPage(_ entries: DeclaredPagination.Entries) -> Bool {
        var history = self
        history.compare(items: entries.items)
        let (known, sample) = (Set(seen), entries.all.prefix(Self.hashesMax - 1))
        return history.identicalPages > 0 || 2 * sample.count(where: known.contains) >= sample.count
            || 2 * overlap(with: entries.rows) > entries.rows.count
    }

    mutating func compare(items: [UInt64]) {
        let digest = items.isEmpty ? nil : String(items.reduce(0, &+), radix: 36)
        identicalPages = digest != nil && digest == lastItems ? identicalPages + 1 : 0
        lastItems = digest
    }

    /// Adds the hashes of a page's items or links, and returns whether any is new.
    mutating func add(_ entries: [UInt64]) -> Bool {
        // One hash for the whole page, in any order, covers pages with more entries than are kept.
        let whole = Set(entries).reduce(1, &+)
        let known = Set(seen)
        let fresh = known.contains(whole) ? [] : entries.filter { !known.contains($0) }
        stalePages = fresh.isEmpty ? stalePages + 1 : 0
        guard !fresh.isEmpty else { return false }
        seen += [whole] + fresh.prefix(Self.hashesMax - 1)
        if seen.count > 2 * Self.hashesMax {
            seen.removeSubrange(Self.hashesMax..<seen.count - Self.hashesMax)
        }
        return true
    }
}
