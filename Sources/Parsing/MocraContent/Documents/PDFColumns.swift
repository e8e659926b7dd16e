/// A page's columns of running text. Poppler alternates between them where they hold listings or figures.
struct PDFColumns {
    private static let guttersMax = 8
    private static let linesMin = 4

    /// Where columns meet.
    private var gutters: [Float] = []

    /// A column has another beside it, or fills one half of the page.
    init(of page: PDFPage) {
        guard page.blocks.count <= PDFPage.partsMax else { return }
        let width = page.width
        let prose = page.blocks.indices.filter { page.isProse(block: $0, linesMin: Self.linesMin) }.map {
            page.blocks[$0].area
        }
        for area in prose {
            let isHalf = area.width > 0.3 * width
            if isHalf, area.left > 0.47 * width, area.left < 0.55 * width {
                add(area.left - 4, pageWidth: width)
            }
            if isHalf, area.right > 0.45 * width, area.right < 0.52 * width {
                add(area.right + 4, pageWidth: width)
            }
            for beside in prose where beside.right < area.left && area.verticalOverlap(with: beside) > 0 {
                add(area.left - 4, pageWidth: width)
            }
        }
    }

    func gutterCount(between left: Float, and right: Float) -> Int {
        gutters.count { left < $0 && $0 < right }
    }

    /// The blocks, column by column. One across the columns, such as a title, starts a new set of them.
    /// Poppler's order stays within a column.
    func readingOrder(of page: PDFPage) -> [Int] {
        guard !gutters.isEmpty else { return Array(page.blocks.indices) }
        let margin = page.width / 30
        var order = page.blocks.indices.map { PDFPlace(position: page.blocks[$0].area.top, index: $0) }
            .sorted()
        var section = 0
        for at in order.indices {
            let area = page.blocks[order[at].index].area
            let isAcross = gutterCount(between: area.left + margin, and: area.right - margin) > 0
            if isAcross { section += Self.guttersMax + 2 }
            let column = isAcross ? 0 : 1 + gutterCount(between: 0, and: (area.left + area.right) / 2)
            order[at].position = Float(section + column)
        }
        return order.sorted().map(\.index)
    }

    private mutating func add(_ gutter: Float, pageWidth: Float) {
        guard gutters.count < Self.guttersMax else { return }
        if gutterCount(between: gutter - pageWidth / 8, and: gutter + pageWidth / 8) == 0 {
            gutters.append(gutter)
        }
    }
}
