import MocraFastPath

/// Reads a seed list that has one URL per line, or is a table.
struct SeedParser: SeedRows {
    let columnProblem: String?
    private let layout: SeedLayout
    private var rows: DelimitedRows
    private var hasURLs = false
    private(set) var invalidRows = RowProblems()
    private var firstWarnings: [String]
    /// The first line with invalid bytes that was of use all the same.
    private var inexactLine: Int?
    private var wideLine: Int?
    private var ranks: RankReader = RankReader()
    /// The column names for rows that have their URL in one column.
    private var names: (urlColumn: Int, all: [String]) = (0, [])

    /// - Parameter text: The list's first lines, which decide its layout.
    init(_ text: [UInt8], name: String, column: String?) {
        let lines = LineCursor(text)
        var layout = SeedLayout.detect(in: lines, name: name)
        columnProblem = column.flatMap { layout.choose($0) }
        self.layout = layout
        rows = DelimitedRows(lines: lines, delimiter: layout.delimiter, shape: layout.shape)
        firstWarnings = [layout.warning, layout.columnNotice].compactMap { $0 }
    }

    var remainingCount: Int { rows.lines.remainingCount }
    var sampleHasURLs: Bool { layout.hasURLs }
    var endedInQuotes: Bool { rows.endedInQuotes }

    var warnings: [String] {
        var warnings = firstWarnings
        if let wideLine {
            warnings.append("line \(wideLine) has more cells than the header; quote URLs that need it")
        }
        if let inexactLine { warnings.append("line \(inexactLine): \(SeedList.encodingWarning)") }
        if let warning = ranks.warning { warnings.append(warning) }
        return warnings
    }

    mutating func append(_ text: [UInt8], isLast: Bool) { rows.lines.append(text) }

    mutating func parseRow() -> Seed? {
        let seed = parseSimpleRow() ?? rows.popRow().flatMap { self.seed(in: $0) }
        if seed != nil { hasURLs = true }
        return seed
    }

    mutating func parseInput() -> ListInput? {
        guard let row = rows.popRow() else { return nil }
        guard let column = urlColumn(of: row) else {
            let (number, isHeader) = (row.line.number, row.line.number == layout.headerLine)
            if !row.isUnicode { inexactLine = inexactLine ?? number }
            if number < layout.headerLine || isHeader && layout.isHeaderDoubtful,
                firstWarnings.count < RowProblems.messagesMax
            {
                firstWarnings.append(
                    "line \(number) was read as a \(isHeader ? "header" : "title"), not an input")
            }
            return nil
        }
        let isTable = max(row.cells.count, layout.header.count) > 1
        let input = ListInput(
            column < row.cells.count ? layout.url(in: row.cells[column]) : "", line: row.line.number,
            columns: isTable ? otherCells(of: row, except: column) : nil)
        if !row.isUnicode, input.problem != SeedList.unreadableProblem {
            inexactLine = inexactLine ?? row.line.number
        }
        return input
    }

    /// The row's cells other than the URL, with their column names.
    private mutating func otherCells(of row: DelimitedRows.Row, except column: Int) -> [(
        name: String, cell: String
    )] {
        let width: Int = max(row.cells.count, layout.header.count)
        if names.urlColumn != column || names.all.count < width {
            names = (column, layout.names(ofColumns: width, except: column))
        }
        var cells: [(name: String, cell: String)] = []
        cells.reserveCapacity(width)
        for index in 0..<width where index != column {
            cells.append((names.all[index], index < row.cells.count ? row.cells[index] : ""))
        }
        return cells
    }

    /// The fast path for a one-line row whose URL cell is printable ASCII. Consumes nothing if the row needs
    /// any other rule or a message.
    private mutating func parseSimpleRow() -> Seed? {
        guard rows.lines.number > layout.headerLine, let (cell, rank, end) = simpleCell(),
            layout.column >= layout.header.count || cell != layout.header[layout.column],
            var seed = try? Seed(layout.url(in: cell))
        else { return nil }
        seed.rank = rank
        rows.lines.advance(past: end)
        return seed
    }

    /// The next line's URL cell and rank, and where that line ends.
    private func simpleCell() -> (cell: String, rank: Int?, end: Int)? {
        let (text, start) = (rows.lines.bytes, rows.lines.offset)
        let bytes = text.span
        guard start < bytes.count, (0x21...0x7E).contains(bytes[start]), bytes[start] != UInt8(ascii: "#")
        else { return nil }
        var position = start
        var column = 0
        var urlCell = start..<start
        var rank: Int?
        while true {
            guard let (content, end) = cell(in: bytes, at: position) else { return nil }
            if column == layout.column { urlCell = content }
            if column == layout.rankColumn, !content.isEmpty {
                rank = RankReader.plainRank(in: text[content])
                if rank == nil { return nil }
            }
            position = end
            if end == bytes.count || bytes[end] == 0x0A || bytes[end] == 0x0D { break }
            guard bytes[end] == layout.delimiter else { return nil }
            (position, column) = (end + 1, column + 1)
        }
        guard !urlCell.isEmpty, bytes.extracting(urlCell).isWithin(0x21...0x7E),
            layout.header.isEmpty || column < layout.header.count || wideLine != nil,
            column == 0 || inexactLine != nil
                || (try? UTF8Span(validating: bytes.extracting(start..<position))) != nil
        else { return nil }
        return (String(copying: bytes.extracting(urlCell)), rank, position)
    }

    /// Scans a cell up to its closing quote, or else to the first delimiter, quote or line ending.
    private func cell(in bytes: Span<UInt8>, at start: Int) -> (content: Range<Int>, end: Int)? {
        let quote = UInt8(ascii: "\"")
        let isQuoted = start < bytes.count && bytes[start] == quote
        let (first, stop) = isQuoted ? (start + 1, quote) : (start, layout.delimiter ?? quote)
        var end = first
        while end < bytes.count {
            let byte = bytes[end]
            if byte == stop || byte == quote || byte == 0x0A || byte == 0x0D { break }
            end += 1
        }
        guard isQuoted else { return (first..<end, end) }
        return end < bytes.count && bytes[end] == quote ? (first..<end, end + 1) : nil
    }

    /// Where a row has its URL. Nil if it is a header or a title.
    private mutating func urlColumn(of row: DelimitedRows.Row) -> Int? {
        let number = row.line.number
        if row.cells == layout.header { return nil }
        if !layout.header.isEmpty, row.cells.count > layout.header.count,
            row.cells.dropFirst(layout.header.count).contains(where: { !$0.isEmpty })
        {
            wideLine = wideLine ?? number
        }
        if number < layout.headerLine, !row.line.text.contains("://") { return nil }
        let isEmpty = layout.column >= row.cells.count || row.cells[layout.column].isEmpty
        guard isEmpty, layout.header.isEmpty, !layout.isChosen else { return layout.column }
        // Without a header, indentation or a missing rank can shift a row's URL.
        return row.cells.firstIndex(where: SeedList.looksLikeURL) ?? layout.column
    }

    private mutating func seed(in row: DelimitedRows.Row) -> Seed? {
        if row.line.isBlankOrComment, !row.cells.contains(where: SeedList.looksLikeURL) { return nil }
        guard let column = urlColumn(of: row) else { return nil }
        let (cell, number) = (
            column < row.cells.count ? layout.url(in: row.cells[column]) : "", row.line.number
        )
        do throws(SeedList.InvalidURL) {
            let url = try SeedList.url(inCell: cell)
            if !row.isUnicode { inexactLine = inexactLine ?? number }
            var seed = Seed(url, writtenAs: cell)
            if let index = layout.rankColumn, index < row.cells.count {
                seed.rank = ranks.read(row.cells[index], at: "line \(number)")
            }
            return seed
        } catch {
            let isPreamble =
                !hasURLs && !row.line.text.contains("/") && error.message != SeedList.unreadableProblem
            if isPreamble, layout.headerLine == 0, layout.hasURLs,
                firstWarnings.count < RowProblems.messagesMax
            {
                firstWarnings.append("line \(number) has no URL and was skipped as a title")
                return nil
            }
            invalidRows.add(error, at: "line \(number)")
            return nil
        }
    }
}
