/// Aligns text in columns, for a terminal. A cell that is wider than its column stays whole.
package enum TextTable {
    /// Pads each cell to the width of its column's widest one. All rows must have the same length.
    package static func aligned(_ rows: [[String]]) -> [[String]] {
        let widths: [Int] = (rows.first ?? []).indices.map { column in rows.map(\.[column].count).max() ?? 0 }
        return rows.map { zip($0, widths).map(left) }
    }

    package static func left(_ cell: String, _ width: Int) -> String { cell + padding(cell, width) }

    package static func right(_ cell: String, _ width: Int) -> String { padding(cell, width) + cell }

    private static func padding(_ cell: String, _ width: Int) -> String {
        String(repeating: " ", count: max(0, width - cell.count))
    }
}
