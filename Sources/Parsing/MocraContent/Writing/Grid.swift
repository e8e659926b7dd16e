internal import CMocraHTML

/// Lays a table's cells out on a grid, for Markdown and plain text. A cell that spans several places is
/// repeated in each of them.
///
/// For each row, call `startCell` until it returns nil. Write each cell that it returns, and call `endCell`.
struct Grid: ~Escapable {
    /// A cell that covers a column of the rows below it.
    private struct Cover {
        var cell: Node = 0
        /// The first row that it does not cover.
        var freeFrom = 0
        var output = 0..<0
    }

    /// Spans are ignored in a table where they would reach past this column.
    private static let spanColumnsMax = 256
    /// Spans and padding may make this many places for each cell.
    private static let placesPerCellMax = 16

    private(set) var columns = 0
    private(set) var row: Node = 0
    /// Repeats may take a quarter of the output's limit, so that they do not cut off the page.
    private(set) var repeatedBytes: Int
    /// Whether the current row gets empty cells at its end, if it is short.
    var padsRow = false

    private let page: Page
    private let table: Node
    private let isMarkdown: Bool
    private var hasSpans = true
    private var pads = false
    /// By column.
    private var covers: [Cover] = []
    private var rowNumber = 0
    /// The next free column of the row, and the number of its places that are written.
    private var column = 0
    private var written = 0
    /// The cell that is being written, with its column and its start in the output.
    private var current: (cell: Node, column: Int, start: Int) = (0, 0, 0)
    private var pending: Node = 0

    /// `repeatedBytes` is that of the page's earlier tables.
    @_lifetime(copy page)
    init(_ table: Node, in page: Page, isMarkdown: Bool, repeatedBytes: Int) {
        self.page = page
        self.table = table
        self.isMarkdown = isMarkdown
        self.repeatedBytes = repeatedBytes
        var size = measure()
        if columns > Self.spanColumnsMax || size.places > size.cells * Self.placesPerCellMax {
            hasSpans = false
            size = measure()
        }
        pads = size.rows * columns <= size.cells * Self.placesPerCellMax
    }

    /// Moves to the next row that has content. Returns false after the last.
    mutating func startRow() -> Bool {
        while moveToNextRow() {
            padsRow = pads
            if page[row].hasContent { return true }
            while let cell = takeCell() { _ = place(cell) }
        }
        return false
    }

    /// Writes the places before the row's next cell, or those after its last.
    mutating func startCell(in out: inout TextBuffer) -> Node? {
        guard let cell = takeCell() else {
            if padsRow { writeCovered(upTo: columns, to: &out) }
            return nil
        }
        let column = place(cell)
        writeCovered(upTo: column, to: &out)
        if isMarkdown { out.append(" ") }
        current = (cell, column, out.count)
        return cell
    }

    /// Ends the cell's place, and repeats it in the other columns that it spans.
    mutating func endCell(in out: inout TextBuffer) {
        let output = min(current.start, out.count)..<out.count
        endPlace(in: &out)
        written = current.column + 1
        guard hasSpans else { return }
        // A cell that is the whole row is a heading or a note, and no value of the columns.
        let end = current.column == 0 && column >= columns ? written : max(written, min(column, columns))
        // Where spans overlap, the cell from above stays.
        for covered in (current.column..<end).clamped(to: covers.indices)
        where covers[covered].cell == current.cell {
            covers[covered].output = output
        }
        if padsRow || pending != 0 { writeCovered(upTo: end, to: &out) }
    }

    private mutating func measure() -> (rows: Int, cells: Int, places: Int) {
        var size = (rows: 0, cells: 0, places: 0)
        columns = 0
        while moveToNextRow() {
            var width = 0
            while let cell = takeCell() {
                width = place(cell) + 1
                size.cells += 1
            }
            columns = max(columns, width)
            size.places += min(width, Self.spanColumnsMax + 1)
            size.rows += 1
        }
        return size
    }

    /// Moves to the first row if there is no current one.
    private mutating func moveToNextRow() -> Bool {
        let tree = page.tree
        var node = row != 0 ? tree.next(skipping: row, within: table) : tree[table].firstChild
        while node != 0, page[node].role != .row {
            let isGroup = page[node].role == .block && tree[node].parent == table
            node = isGroup ? tree.next(after: node, within: table) : tree.next(skipping: node, within: table)
        }
        // Spans end with their row group.
        if row == 0 || tree[node].parent != tree[row].parent { covers.removeAll(keepingCapacity: true) }
        row = node
        rowNumber += 1
        column = 0
        written = 0
        pending = node == 0 ? 0 : firstCell(from: tree[node].firstChild)
        return node != 0
    }

    private mutating func takeCell() -> Node? {
        guard pending != 0 else { return nil }
        let cell = pending
        pending = firstCell(from: page.tree[cell].next)
        return cell
    }

    private func firstCell(from node: Node) -> Node {
        var node = node
        while node != 0, page[node].role != .cell { node = page.tree[node].next }
        return node
    }

    private func isCovered(_ column: Int) -> Bool {
        column < covers.count && covers[column].freeFrom > rowNumber
    }

    /// Returns the column of the row's next cell, and moves to the end of its span.
    private mutating func place(_ cell: Node) -> Int {
        while isCovered(column) { column += 1 }
        let start = column
        let width = hasSpans ? page.tree.number(.colspan, of: cell) ?? 1 : 1
        let height = hasSpans ? page.tree.number(.rowspan, of: cell) ?? 1 : 1
        column += max(width, 1)
        guard width > 1 || height != 1 else { return start }
        for covered in (start..<column).clamped(to: 0..<Self.spanColumnsMax) where !isCovered(covered) {
            while covers.count <= covered { covers.append(Cover()) }
            covers[covered] = Cover(cell: cell, freeFrom: height == 0 ? .max : rowNumber + height)
        }
        return start
    }

    private mutating func writeCovered(upTo end: Int, to out: inout TextBuffer) {
        while written < end {
            if isMarkdown { out.append(" ") }
            if isCovered(written), case let output = covers[written].output,
                repeatedBytes + output.count <= page.bytesMax / 4
            {
                repeatedBytes += output.count
                out.append(repeating: output)
            }
            endPlace(in: &out)
            written += 1
        }
    }

    private func endPlace(in out: inout TextBuffer) {
        out.append(!isMarkdown ? "\t" : out.last == " " ? "|" : " |")
    }
}
