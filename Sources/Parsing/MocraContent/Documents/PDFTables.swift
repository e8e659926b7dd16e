/// The tables of a page, which poppler reads column by column. Lines on one baseline are a row, unless a
/// gutter between two columns of running text separates them.
struct PDFTables {
    struct Row {
        /// The first line of each cell.
        let cells: [Int]
        /// The first row of its table, and the row below it.
        var table: Int
        var next: Int?
        /// How far it reaches to the left and right, for a row that continues it.
        fileprivate var reach: PDFArea
    }

    /// How many of the latest rows a row below may continue.
    private static let openRowsMax = 8

    private(set) var rows: [Row] = []
    /// By line: its row, or the row whose cell it continues. Nil in running text.
    private(set) var rowOfLine: [Int?]
    /// By line: whether the next line continues its cell.
    private var isContinued: [Bool]
    private let page: PDFPage

    init(of page: PDFPage, columns: PDFColumns) {
        self.page = page
        rowOfLine = Array(repeating: nil, count: page.lines.count)
        isContinued = Array(repeating: false, count: page.lines.count)
        guard page.lines.count <= PDFPage.partsMax, page.blocks.count <= PDFPage.partsMax else { return }
        var order: [PDFPlace] = []
        // Text that runs up the margin has no row.
        for (index, line) in page.lines.enumerated()
        where line.text.count < 4 || line.area.height < 2 * line.area.width {
            order.append(PDFPlace(position: (line.area.top + line.area.bottom) / 2, index: index))
        }
        var rest = joiningCentredCells(order.sorted())[...]
        while let first = rest.first {
            let limit = first.position + 0.4 * page.lines[first.index].area.height
            let band = rest.prefix(1 + rest.dropFirst().prefix { $0.position <= limit }.count)
            add(
                band: band.map { PDFPlace(position: page.lines[$0.index].area.left, index: $0.index) }
                    .sorted().map(\.index), columns: columns)
            rest = rest.dropFirst(band.count)
        }
    }

    func lines(ofCell first: Int) -> ClosedRange<Int> {
        var last = first
        while isContinued[last] { last += 1 }
        return first...last
    }

    /// A cell of two lines may be centred on the single lines of its row. It takes their place in the order.
    private mutating func joiningCentredCells(_ sorted: [PDFPlace]) -> [PDFPlace] {
        var order = sorted
        var isJoined = [Bool](repeating: false, count: order.count)
        for at in order.indices.dropLast(3) where !isJoined[at] {
            let upper = order[at].index
            let area = page.lines[upper].area
            guard at == 0 || order[at].position - order[at - 1].position > 0.4 * area.height,
                order[at + 1].position - order[at].position > 0.4 * area.height
            else { continue }
            let end = (at + 1..<order.count).first {
                isJoined[$0] || order[$0].position - order[at].position >= 0.9 * area.height
                    || area.horizontalOverlap(with: page.lines[order[$0].index].area) > 0
            }
            guard let end, end - at >= 3, !isJoined[end], order[end].index == upper + 1,
                page.lines[upper + 1].block == page.lines[upper].block
            else { continue }
            isContinued[upper] = true
            order[at].position = order[at + 1].position
            isJoined[end] = true
        }
        return order.indices.filter { !isJoined[$0] }.map { order[$0] }
    }

    /// Divides the lines of one baseline, from left to right, at the gutters.
    private mutating func add(band: [Int], columns: PDFColumns) {
        // A table may be as wide as the page.
        let isWide =
            band.count >= 4
            && !band.contains {
                page.lines[$0].words > 4 || page.isProse(block: page.lines[$0].block, linesMin: 2)
            }
        var start = 0
        for end in 1...band.count {
            if end < band.count, case let left = page.lines[band[end - 1]],
                case let right = page.lines[band[end]],
                right.area.left > (left.area.left + left.area.right) / 2, !areColumns(left, right)
            {
                let mayCross = isWide && end - start >= 2 && band.count - end >= 2
                if mayCross || columns.gutterCount(between: left.area.left, and: right.area.left + 1) == 0 {
                    continue
                }
            }
            if end - start > 1 { add(row: Array(band[start..<end])) } else { add(single: band[start]) }
            start = end
        }
    }

    /// Whether two lines belong to adjacent columns of running text. This works even where no gutter could be
    /// measured.
    private func areColumns(_ left: PDFPage.Line, _ right: PDFPage.Line) -> Bool {
        left.block != right.block && left.words > 2 && right.words > 2
            && page.isProse(block: left.block, linesMin: 2) && page.isProse(block: right.block, linesMin: 2)
    }

    private mutating func add(row cells: [Int]) {
        var row = Row(cells: cells, table: rows.count, reach: page.lines[cells[0]].area)
        row.reach.right = page.lines[cells[cells.count - 1]].area.right
        for line in cells.flatMap(lines(ofCell:)) { rowOfLine[line] = rows.count }
        let above = rows.indices.suffix(Self.openRowsMax).last {
            rows[$0].next == nil && row.reach.horizontalOverlap(with: rows[$0].reach) > 0
        }
        if let above,
            let bottom = rows[above].cells.flatMap(lines(ofCell:)).map({ page.lines[$0].area.bottom }).max(),
            row.reach.top - bottom < 2.2 * row.reach.height
        {
            rows[above].next = rows.count
            row.table = rows[above].table
        }
        rows.append(row)
    }

    /// A line alone on its baseline may continue the cell above it in its block. Otherwise it ends the tables
    /// above it.
    private mutating func add(single index: Int) {
        let area = page.lines[index].area
        if index > 0, page.lines[index - 1].block == page.lines[index].block, !isContinued[index],
            let row = rowOfLine[index - 1], rows[row].next == nil
        {
            // A line below a row's first cell is as likely to be ordinary text as a continuation of that
            // cell.
            let first = page.lines[rows[row].cells[0]].area
            let limit = page.lines[rows[row].cells[1]].area.left
            if page.lines[index - 1].area.left >= limit ? area.left > first.right : area.right < limit {
                isContinued[index - 1] = true
                rowOfLine[index] = row
                return
            }
        }
        for row in rows.indices.suffix(Self.openRowsMax)
        where area.horizontalOverlap(with: rows[row].reach) > 0 {
            rows[row].reach.right = rows[row].reach.left
        }
    }
}
