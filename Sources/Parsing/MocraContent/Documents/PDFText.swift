/// A PDF's title, paragraphs and tables as HTML, which the parser and the writers then handle as usual.
package struct PDFText: Sendable {
    package let html: String
    package private(set) var pageCount = 0
    package private(set) var textlessPageCount = 0

    /// From the output of `pdftotext -bbox-layout`.
    package init(layout: Span<UInt8>) {
        var out = TextBuffer()
        if case let title = layout.pdfTitle(), !title.isEmpty {
            out.append("<title>")
            out.append(title)
            out.append("</title>")
        }
        var input = layout
        var compounds = CompoundWords()
        while let page = PDFPage.take(from: &input, compounds: &compounds) {
            pageCount += 1
            if page.lines.isEmpty { textlessPageCount += 1 }
            var writer = PDFPageWriter(page, compounds: compounds)
            writer.write(to: &out)
        }
        out.repair()
        html = out.span.string
    }
}

extension Span<UInt8> {
    /// Empty if there is none. Programs fill in the name of a file or a placeholder where the author gave no
    /// title.
    @_lifetime(copy self)
    fileprivate func pdfTitle() -> Bytes {
        let head = prefix(4096)
        let opener = Bytes("<title>")
        guard let start = head.firstIndex(of: opener), case let rest = head.dropFirst(start + opener.count),
            let length = rest.firstIndex(of: "<")
        else { return Bytes() }
        let title = rest.prefix(length).trimmed()
        let stem = title.dropLast { $0 != "." }
        let isFileName =
            stem.count > 1
            && title.dropFirst(stem.count).equals(anyOf: [
                "doc", "docx", "dvi", "indd", "odt", "pdf", "ppt", "pptx", "ps", "qxd", "rtf", "tex", "xls",
                "xlsx",
            ])
        let isPlaceholder =
            title.hasPrefix(anyOf: ["untitled", "microsoft word - "])
            || title.equals(anyOf: ["powerpoint presentation", "(anonymous)"])
        return isFileName || isPlaceholder ? Bytes() : title
    }
}

private struct PDFPageWriter {
    private static let columnsMax = 64
    private static let wordBytesMax = 64

    private let page: PDFPage
    private let columns: PDFColumns
    private let tables: PDFTables
    private let compounds: CompoundWords
    /// By line.
    private var isWritten: [Bool]

    init(_ page: PDFPage, compounds: CompoundWords) {
        self.page = page
        self.compounds = compounds
        columns = PDFColumns(of: page)
        tables = PDFTables(of: page, columns: columns)
        isWritten = Array(repeating: false, count: page.lines.count)
    }

    mutating func write(to out: inout TextBuffer) {
        for block in columns.readingOrder(of: page) {
            var isInParagraph = false
            for line in page.lines.indices.dropFirst(page.blocks[block].firstLine) {
                guard page.lines[line].block == block else { break }
                if let row = tables.rowOfLine[line] {
                    if !isWritten[line] { write(table: tables.rows[row].table, to: &out) }
                } else {
                    if !isInParagraph { out.append("<p>") }
                    write(line: line, continues: isInParagraph, to: &out)
                }
                isInParagraph = tables.rowOfLine[line] == nil
            }
        }
    }

    private mutating func write(table first: Int, to out: inout TextBuffer) {
        let rows = sequence(first: tables.rows[first]) { [tables] in $0.next.map { tables.rows[$0] } }.map(
            \.cells)
        guard rows.count > 1, !rows.allSatisfy(isListItem) else {
            for cells in rows {
                for cell in cells {
                    out.append(cell == cells[0] ? "<p>" : " ")
                    write(cell: cell, to: &out)
                }
            }
            return
        }
        // The columns are those of the first row with the most cells.
        let widest = rows.map { $0.prefix(Self.columnsMax) }.reduce([]) { $1.count > $0.count ? $1 : $0 }
        let areas = widest.map { page.lines[$0].area }
        out.append("<table>")
        for cells in rows { write(row: cells, columns: areas, to: &out) }
        out.append("</table>")
    }

    private func isListItem(_ cells: [Int]) -> Bool {
        let first = page.lines[cells[0]]
        let text = first.text
        return cells.count == 2 && first.words == 1 && text.span.startsWithListMarker
    }

    private mutating func write(row cells: [Int], columns: [PDFArea], to out: inout TextBuffer) {
        out.append("<tr>")
        var skipped = 0
        for (index, cell) in cells.enumerated() {
            // A row with fewer cells leaves the columns empty that fit its cells worst.
            while skipped + cells.count < columns.count, case let area = page.lines[cell].area,
                area.horizontalOverlap(with: columns[index + skipped])
                    < area.horizontalOverlap(with: columns[index + skipped + 1])
            {
                out.append("<td>")
                skipped += 1
            }
            out.append("<td>")
            write(cell: cell, to: &out)
        }
    }

    private mutating func write(cell: Int, to out: inout TextBuffer) {
        for line in tables.lines(ofCell: cell) {
            write(line: line, continues: line > cell, to: &out)
            isWritten[line] = true
        }
    }

    /// If the line `continues` the one before it, the output ends with that.
    private func write(line: Int, continues: Bool, to out: inout TextBuffer) {
        let text = page.lines[line].text
        if continues {
            let previous = page.lines[line - 1].text
            let before = previous.span
            let hasHyphen = before.count > 1 && before.last == "-" && !before.dropLast().last.isOne(of: " -")
            let hasDash = before.hasSuffix("–") && before.dropLast(3).last.isDigit
            if hasHyphen {
                if isDivided(before, text.span) { out.truncate(to: out.count - 1) }
            } else if !hasDash {
                let isWrapped =
                    isFull(line - 1) && !before.last.isOne(of: ";{}") && !text.span.startsWithListMarker
                out.append(isWrapped ? " " : "<br>")
            }
        }
        out.append(text.span)
    }

    /// Whether a hyphen at the end of a line only divides a word. That of "10-15" or "anti-Roman" does not.
    private func isDivided(_ before: Bytes, _ after: Bytes) -> Bool {
        var after = after
        let head = before.dropFirst(before.dropLast { !$0.isSpace }.count)
        let tail = after.takeWord()
        let stem = head.dropLast()
        guard (2...Self.wordBytesMax).contains(stem.count), stem.last >= UInt8(ascii: "a"),
            stem.length(while: { $0.isLetter || $0 >= 0x80 || $0 == "(" }) == stem.count,
            !tail.contains(byte: "-")
        else { return false }
        // Lead bytes 0xc3 to 0xd1 begin Latin, Greek and Cyrillic letters.
        guard tail.first.isLowerASCII || (0xc3...0xd1).contains(tail.first) else { return false }
        return !compounds.contains(head: head, tail: tail)
    }

    /// Whether a line is one of running text, and the next line's first word did not fit into it.
    private func isFull(_ index: Int) -> Bool {
        let line = page.lines[index]
        let block = page.blocks[line.block]
        let isLong =
            line.area.width > page.width / 3
            || (line.words >= 5 && block.words >= 5 * block.lines && block.lines > 2)
        return isLong
            && block.area.right - line.area.right < page.lines[index + 1].firstWordWidth + line.area.height
    }
}
