import MocraFastPath

/// Reads a seed list that is a sitemap, a feed, OPML or a browser's bookmarks.
struct XMLSeedParser: SeedRows {
    private var list: XMLList
    private var locations: ArraySlice<String> = []
    private var number: Int = 0
    private(set) var invalidRows: RowProblems = RowProblems()
    private var isCut: Bool = false
    private var hasSitemaps: Bool = false
    private var hasOtherFiles: Bool = false
    /// Whether it has sitemaps or feeds, and is read as the inputs of a list.
    private var listsSitemaps: Bool = false

    let columnProblem: String?

    init(_ text: [UInt8], isLast: Bool, column: String?) {
        list = XMLList(head: text)
        columnProblem = column.map { SeedLayout.problem(choosing: $0, among: []) }
        append(text, isLast: isLast)
    }

    /// It stands for the bytes of a typical entry, since the reader keeps about a megabyte ahead.
    var remainingCount: Int { locations.count * 128 }
    var sampleHasURLs: Bool { !locations.isEmpty }
    var endedInQuotes: Bool { false }

    var warnings: [String] {
        let all: [String?] = [
            isCut ? "the XML ends too early, so the file may be incomplete" : nil,
            list.skipped > 0 ? "entries without a usable URL: \(HumanText.count(list.skipped))" : nil,
            hasOtherFiles
                ? "its pages' enclosures and images are no seeds: to save them, crawl its URL" : nil,
            listsSitemaps ? "it lists sitemaps or feeds, which --list fetches without their entries" : nil,
        ]
        return all.compactMap(\.self)
    }

    mutating func append(_ text: [UInt8], isLast: Bool) {
        let entries = list.read(text, isLast: isLast)
        locations = (Array(locations) + entries.map(\.seedText))[...]
        hasSitemaps = hasSitemaps || entries.contains { $0.kind == .sitemap }
        hasOtherFiles = hasOtherFiles || entries.contains { !$0.location.isEmpty && !$0.files.isEmpty }
        isCut = isLast && list.isCut
    }

    mutating func parseRow() -> Seed? {
        guard let text = locations.popFirst() else { return nil }
        number += 1
        do throws(SeedList.InvalidURL) {
            return Seed(try SeedList.url(inCell: text), writtenAs: text)
        } catch {
            invalidRows.add(error, at: "entry \(number)")
            return nil
        }
    }

    mutating func parseInput() -> ListInput? {
        guard let text = locations.popFirst() else { return nil }
        number += 1
        listsSitemaps = hasSitemaps
        return ListInput(text, line: number)
    }
}
