// Tells tables of data from tables that only arrange blocks.

extension Page {
    /// The role of a table whose descendants have theirs. Marks the rows and cells of a table of data.
    func settleTable(_ table: Node) -> Role {
        let contents = self[table].contents
        if contents.has(.codeCell), !contents.has(.pre | .table) { return .pre }
        guard !self[table].hints.has(.presentation), let rows = rows(of: table), let size = size(of: rows)
        else {
            return .block
        }
        if size.rows < 2, size.columns < 2 || contents.has(.block) { return .block }
        if size.headers == 0, size.columns < 2 || contents.has(.heading | .pre | .quote) { return .block }
        if contents.has(.table), size.headers < 2 || size.columns < 2 { return .block }
        let hints: Hints = contents.has(.table | .pre | .orderedList) ? .tagged : []
        self[table].hints |= hints
        for row in rows {
            self[row].role = .row
            self[row].hints |= hints
            var cells = tree.children(of: row)
            while let cell = cells.next() {
                guard isCell(cell) else { continue }
                self[cell].role = .cell
                self[cell].hints |= hints
            }
        }
        return .table
    }

    /// The written rows; nil if content other than a caption is outside them. XHTML may have rows without a
    /// row group.
    private func rows(of table: Node) -> [Node]? {
        var rows: [Node] = []
        var children = tree.children(of: table)
        while let child = children.next() {
            if isRow(child) {
                rows.append(child)
            } else if self[child].role != .block {
                if self[child].hasContent { return nil }
            } else if tree[child].tag != .caption {
                var group = tree.children(of: child)
                while let row = group.next() {
                    if isRow(row) { rows.append(row) } else if self[row].hasContent { return nil }
                }
            }
        }
        return rows
    }

    /// Counts only the rows and cells that have content; nil if some content is in no cell.
    private func size(of rows: [Node]) -> (rows: Int, columns: Int, headers: Int)? {
        var size = (rows: 0, columns: 0, headers: 0)
        for row in rows {
            var count = 0
            var cells = tree.children(of: row)
            while let cell = cells.next() {
                guard self[cell].hasContent else { continue }
                guard isCell(cell) else { return nil }
                count += 1
                if isHeaderCell(cell) { size.headers += 1 }
            }
            if count > 0 { size.rows += 1 }
            size.columns = max(size.columns, count)
        }
        return size
    }

    private func isRow(_ node: Node) -> Bool {
        self[node].role == .block && (tree[node].tag == .tr || self[node].hints.has(.row))
    }

    private func isCell(_ node: Node) -> Bool {
        let facts = self[node]
        if facts.hints.has(.cell) { return facts.role == .spaced || facts.role == .block }
        return facts.role == .block && (tree[node].tag == .td || tree[node].tag == .th)
    }
}
