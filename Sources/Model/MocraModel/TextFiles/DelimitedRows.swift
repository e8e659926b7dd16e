// Splits lines into cells, with RFC 4180 quoting and any delimiter.

/// The non-empty, non-comment rows of a table. Without a delimiter, each row has one cell.
struct DelimitedRows: Sequence, IteratorProtocol {
    struct Row {
        /// The row's first line.
        let line: TextFile.Line
        /// Unquoted and trimmed.
        var cells: [String] = []
        /// False if one of its lines is not.
        var isUnicode: Bool
    }

    /// What a table's complete rows have in common.
    struct Shape {
        let headerLine: Int
        let width: Int
        let urlColumn: Int
        /// Whether a space follows the delimiter in front of the URL.
        let isPadded: Bool
        /// Whether the first column has numbers, apart from the rows that start with `#`.
        let isNumbered: Bool
    }

    /// The unread part of a line.
    private struct Rest {
        let text: String
        /// Units: bytes.
        var offset: Int = 0

        var first: UInt8? {
            let bytes = text.utf8.span
            return offset < bytes.count ? bytes[offset] : nil
        }

        /// Consumes the next byte if it is this one.
        mutating func pop(_ byte: UInt8?) -> Bool {
            guard let first, first == byte else { return false }
            offset += 1
            return true
        }

        mutating func dropSpaces() {
            while pop(0x20) {}
        }

        /// Consumes the text before an ASCII byte, or else all of it.
        mutating func popText(before stop: UInt8?) -> String {
            let bytes = text.utf8.span
            let start: Int = offset
            offset = if let stop { bytes.position(of: stop, from: start) } else { bytes.count }
            return offset - start == bytes.count ? text : String(copying: bytes.extracting(start..<offset))
        }
    }

    /// The rest of a wider row is dropped. Such a row is too long for an input anyway.
    private static let cellsMax: Int = 8_192
    private static let quote = UInt8(ascii: "\"")
    private static let spreadsheetErrors: Set<String> = [
        "#N/A", "#REF!", "#VALUE!", "#NAME?", "#DIV/0!", "#NULL!", "#NUM!", "#ERROR!",
    ]

    var lines: LineCursor
    let delimiter: UInt8?
    /// Nil until the layout is known.
    var shape: Shape?
    /// Whether the text ended within a quoted cell of the last row.
    var endedInQuotes: Bool = false

    mutating func next() -> Row? {
        while lines.remainingCount > 0 {
            if let row = popRow() { return row }
        }
        return nil
    }

    /// Consumes one row. Nil if it is empty or a comment.
    mutating func popRow() -> Row? {
        endedInQuotes = false
        guard let line = lines.popFirst() else { return nil }
        guard line.isBlankOrComment else { return row(from: line) }
        if isDisabled(line) { return nil }
        if isDataDespiteHash(line.text) { return row(from: line) }
        guard let shape, line.number > shape.headerLine else { return nil }
        var trial = self
        guard let row = trial.row(from: line), isComplete(row, shape) else { return nil }
        self = trial
        return row
    }

    /// Whether the row has a space between a delimiter and this cell, as prose has after a comma.
    static func isPadded(_ cell: String, in row: Row, delimiter: UInt8) -> Bool {
        row.line.text.contains(String(Unicode.Scalar(delimiter)) + " " + cell)
    }

    /// Whether a cell is a number, or is empty.
    static func mayBeNumber(_ cell: some Collection<UInt8>) -> Bool {
        cell.allSatisfy { (0x30...0x39).contains($0) || " \".,-".utf8.contains($0) }
    }

    /// Whether a `#` stands in front of a numbered row. `#N/A` is a value of such a column.
    private func isDisabled(_ line: TextFile.Line) -> Bool {
        guard let shape, shape.isNumbered, line.number > shape.headerLine else { return false }
        let rest = line.text[...].trimmed.utf8.drop { $0 == UInt8(ascii: "#") }
        return rest.first == 0x20 || Self.mayBeNumber(rest.prefix { $0 != delimiter })
    }

    private mutating func row(from line: TextFile.Line) -> Row? {
        var row = Row(line: line, isUnicode: line.isUnicode)
        row.cells.reserveCapacity(shape?.width ?? 1)
        var rest = Rest(
            text: delimiter == nil && !line.isBlankOrComment ? String(line.withoutComment) : line.text)
        repeat {
            var cell = quotedCell(&rest, in: &row) ?? rest.popText(before: delimiter)
            cell.trim()
            row.cells.append(cell)
        } while rest.pop(delimiter) && row.cells.count < Self.cellsMax
        return row.cells.contains { !$0.isEmpty } ? row : nil
    }

    /// Whether a line that starts with `#` has all columns and a URL. A URL after the `#` is commented out.
    private func isComplete(_ row: Row, _ shape: Shape) -> Bool {
        guard let delimiter, row.cells.count == shape.width, shape.urlColumn < shape.width else {
            return false
        }
        let url = row.cells[shape.urlColumn]
        return SeedList.looksLikeURL(url) && !SeedList.looksLikeURL(String(row.cells[0].dropFirst().trimmed))
            && (shape.isPadded || !Self.isPadded(url, in: row, delimiter: delimiter))
    }

    /// Whether a line that a quote would join to `first` is a row of its own. Writers of commas and
    /// semicolons quote properly, so there a valid cell wins.
    private func isOwnRow(_ line: TextFile.Line, after first: TextFile.Line) -> Bool {
        guard let delimiter, delimiter == 0x09 || delimiter == UInt8(ascii: "|"),
            line.text.utf8.contains(delimiter)
        else { return false }
        let cells = [first, line].map {
            $0.text.utf8.split(
                separator: delimiter, maxSplits: Self.cellsMax, omittingEmptySubsequences: false)
        }
        guard cells[0].count == cells[1].count else { return false }
        let isURL = { (cell: Substring.UTF8View) in SeedList.looksLikeURL(String(Substring(cell).trimmed)) }
        // A line that closes the quote may have the later cells of a real row.
        let mayClose = line.text.utf8.contains(Self.quote)
        return zip(cells[0], cells[1]).contains { isURL($1) && (!mayClose || isURL($0)) }
    }

    /// A table row can start with `#1` or `#N/A`. A space or a URL after the `#` suggests a comment.
    private func isDataDespiteHash(_ text: String) -> Bool {
        if Self.spreadsheetErrors.contains(text) { return true }
        guard let delimiter, text.first == "#", let end = text.utf8.firstIndex(of: delimiter) else {
            return false
        }
        let first = String(decoding: text.utf8[..<end].dropFirst(), as: UTF8.self)
        return first.first != " " && !SeedList.looksLikeURL(first)
    }

    /// Consumes nothing unless the quote is properly closed, so that a stray quote cannot swallow later rows.
    private mutating func quotedCell(_ rest: inout Rest, in row: inout Row) -> String? {
        var input = rest
        input.dropSpaces()
        guard input.pop(Self.quote) else { return nil }
        var following = lines
        var cell: String = input.popText(before: Self.quote)
        var isUnicode = row.isUnicode
        while true {
            if input.pop(Self.quote) {
                guard input.pop(Self.quote) else { break }
                cell += "\""
            } else {
                guard let line = following.popFirst() else {
                    endedInQuotes = true
                    return nil
                }
                if isOwnRow(line, after: row.line) { return nil }
                isUnicode = isUnicode && line.isUnicode
                cell += "\n"
                input = Rest(text: line.text)
            }
            cell += input.popText(before: Self.quote)
        }
        input.dropSpaces()
        guard input.first == nil || input.first == delimiter else { return nil }
        (rest, lines) = (input, following)
        row.isUnicode = isUnicode
        return cell
    }
}
