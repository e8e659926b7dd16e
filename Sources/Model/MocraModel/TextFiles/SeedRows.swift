/// Finds the URL in each row of a seed list, and keeps an account of the rows that gave none.
protocol SeedRows {
    /// Positive while there is text to parse.
    var remainingCount: Int { get }
    /// Whether the text that decided the layout has a URL.
    var sampleHasURLs: Bool { get }
    /// Whether the text ended within a quoted cell of the last row, whose quote was then read as text.
    var endedInQuotes: Bool { get }
    /// Why the column that the user has chosen cannot be used.
    var columnProblem: String? { get }
    var invalidRows: RowProblems { get }
    /// Guesses about the layout, and the like.
    var warnings: [String] { get }

    /// Adds the next text of the list, as `LineDecoder` returns it.
    mutating func append(_ text: [UInt8], isLast: Bool)
    /// Consumes one row. Nil if it has no valid URL.
    mutating func parseRow() -> Seed?
    /// Consumes one row. Nil if it is empty, a comment or a header: an invalid URL is an input too.
    mutating func parseInput() -> ListInput?
}

enum SeedFormat {
    /// - Parameters:
    ///   - text: The start of the list, which decides its format and layout.
    ///   - column: The name or number of the column with the URLs. Nil finds it.
    static func parser(for text: [UInt8], name: String, isLast: Bool, column: String?) -> any SeedRows {
        if XMLList.root(of: text) != nil { return XMLSeedParser(text, isLast: isLast, column: column) }
        guard JSONEntries.isJSON(text, name: name) else {
            return SeedParser(text, name: name, column: column)
        }
        return JSONSeedParser(text, isLast: isLast, column: column)
    }

    /// Refuses markup that is no list of URLs, whose namespaces and attributes would pass for some.
    static func check(_ text: [UInt8], path: String) throws(TextFileError) {
        guard let root = XMLList.root(of: text), !root.isList else { return }
        throw TextFileError(
            path: path,
            reason:
                "its root element is <\(HumanText.printable(root.name))>; of XML and HTML, only a sitemap, an"
                + " RSS or Atom feed, OPML and a browser's bookmarks are lists")
    }
}

/// The messages about a list's first invalid rows, and the number of the others.
struct RowProblems {
    static let messagesMax: Int = 20

    private var first: [String] = []
    private(set) var count: Int = 0
    private(set) var unreadable: UnreadableSeeds?

    /// As `line 3: …`.
    var messages: [String] {
        let more = count - Self.messagesMax
        return first + (more > 0 ? [HumanText.count(more, "more invalid row")] : [])
    }

    mutating func add(_ error: SeedList.InvalidURL, at place: @autoclosure () -> String) {
        count += 1
        if count <= Self.messagesMax { first.append("\(place()): \(error.message)") }
        if error.message == SeedList.unreadableProblem {
            UnreadableSeeds.add(UnreadableSeeds(at: place()), to: &unreadable)
        }
    }
}
