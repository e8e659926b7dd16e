/// Reads a seed list of any length in a few MiB of memory.
package struct SeedReader {
    /// How far ahead a quoted cell may end.
    static let lookaheadBytes = 1 << 20

    /// A file that starts with more invalid rows is not a list of URLs.
    private static let firstProblemsMax: Int = 10_000

    private let text: TextReader
    private let lookaheadBytes: Int
    private var parser: any SeedRows
    private var hasRows: Bool = false

    /// - Parameter column: The name or number of the column with the URLs. Nil finds it.
    package init(_ text: TextReader, column: String? = nil) throws(TextFileError) {
        try self.init(text, lookaheadBytes: Self.lookaheadBytes, column: column)
    }

    init(_ text: TextReader, lookaheadBytes: Int, column: String? = nil) throws(TextFileError) {
        (self.text, self.lookaheadBytes) = (text, lookaheadBytes)
        let start = try text.read(countMin: 4 * lookaheadBytes)
        try SeedFormat.check(start, path: text.path)
        parser = SeedFormat.parser(for: start, name: text.textName, isLast: text.isAtEnd, column: column)
        if let problem = parser.columnProblem { throw TextFileError(path: text.path, reason: problem) }
    }

    /// The invalid rows so far, as `line 3: …`.
    package var problems: [String] { parser.invalidRows.messages }
    /// Those of them whose URL is in another encoding.
    package var unreadable: UnreadableSeeds? { parser.invalidRows.unreadable }
    /// The guesses about the layout so far, and the like.
    package var warnings: [String] { parser.warnings }

    /// The next URL in file order, including duplicates. Nil at the end.
    package mutating func next() throws(TextFileError) -> Seed? { try next { $0.parseRow() } }

    /// The next row, valid or not. Nil at the end.
    package mutating func nextInput() throws(TextFileError) -> ListInput? { try next { $0.parseInput() } }

    private mutating func next<Row>(_ parse: (inout any SeedRows) -> Row?) throws(TextFileError) -> Row? {
        while true {
            if parser.remainingCount < lookaheadBytes, !text.isAtEnd {
                let more = try text.read(countMin: 2 * lookaheadBytes)
                parser.append(more, isLast: text.isAtEnd)
            }
            guard parser.remainingCount > 0 else {
                // A stretch of XML may have no entry.
                if text.isAtEnd { return nil }
                continue
            }
            if let row = parse(&parser) {
                hasRows = true
                return row
            }
            guard hasRows || parser.invalidRows.count < Self.firstProblemsMax else {
                throw TextFileError(
                    path: text.path,
                    reason: "its first \(HumanText.count(Self.firstProblemsMax, "row")) have no valid URL;"
                        + " \(problems[0])")
            }
        }
    }
}
