// Splits lines into cells, with RFC 4180 quoting and any delimiter.

/// The non-empty, non-comment rows of a table. Without a delimiter, each row has one cell.
struct DelimitedRows: Sequence, IteratorProtocol {
    struct Row {
        /// The row's first line.
        let line: TextFile.Line
        /// Unquoted and trimmed.
        var cells: [String] = []
    }

    private static let quote = UInt8(ascii: "\"")
    private static let spreadsheetErrors: Set<String> = [
        "#N/A", "#REF!", "#VALUE!", "#NAME?", "#DIV/0!", "#NULL!", "#NUM!", "#ERROR!",
    ]

    var lines: LineCursor
    let delimiter: UInt8?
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
        guard let line = lines.popFirst(), !line.isBlankOrComment || isDataDespiteHash(line.text) else {
            return nil
        }
        var row = Row(line: line)
        var rest = (delimiter == nil && !line.isBlankOrComment ? line.withoutComment : line.text[...]).utf8
        repeat {
            let cell = quotedCell(&rest) ?? plainCell(&rest)
            row.cells.append(String(cell[...].trimmed))
        } while rest.popFirst() != nil
        return row.cells.contains { !$0.isEmpty } ? row : nil
    }

    /// A table row can start with `#1` or `#N/A`. It is a comment if a space or a URL follows the `#`.
    private func isDataDespiteHash(_ text: String) -> Bool {
        if Self.spreadsheetErrors.contains(text) { return true }
        guard let delimiter, text.first == "#", let end = text.utf8.firstIndex(of: delimiter) else {
            return false
        }
        let first = String(decoding: text.utf8[..<end].dropFirst(), as: UTF8.self)
        return first.first != " " && !SeedList.looksLikeURL(first)
    }

    private func plainCell(_ rest: inout Substring.UTF8View) -> String {
        let cell = rest.prefix { $0 != delimiter }
        rest = rest[cell.endIndex...]
        return String(decoding: cell, as: UTF8.self)
    }

    /// Consumes nothing unless the quote is properly closed, so that a stray quote cannot swallow later rows.
    private mutating func quotedCell(_ rest: inout Substring.UTF8View) -> String? {
        var (input, following) = (rest.drop { $0 == 0x20 }, lines)
        guard input.popFirst() == Self.quote else { return nil }
        var cell: [UInt8] = []
        while true {
            guard let byte = input.popFirst() else {
                guard let line = following.popFirst() else {
                    endedInQuotes = true
                    return nil
                }
                cell.append(0x0A)
                input = line.text[...].utf8
                continue
            }
            if byte == Self.quote {
                guard input.first == Self.quote else { break }
                input.removeFirst()
            }
            cell.append(byte)
        }
        input = input.drop { $0 == 0x20 }
        guard input.isEmpty || input.first == delimiter else { return nil }
        (rest, lines) = (input, following)
        return String(decoding: cell, as: UTF8.self)
    }
}
