/// Writes a table with HTML tags, because its cells hold blocks. Tags collect until a cell needs Markdown or
/// the table ends.
struct TaggedTable: ~Copyable {
    private var tags = TextBuffer()

    /// Opens a table, a row or a cell. Returns whether its content is still to be written.
    mutating func open(_ node: Node, in page: Page, to blocks: inout BlockWriter) -> Bool {
        let role = page[node].role
        tags.append(role == .row && !tags.isEmpty ? "\n<" : "<")
        tags.append(Self.name(of: node, in: page))
        if role == .cell { tags.append(spansOf: node, in: page.tree) }
        tags.append(">")
        guard role == .cell else { return true }
        guard addIfPlain(node, in: page) else {
            flush(to: &blocks)
            return true
        }
        close(node, in: page, to: &blocks)
        return false
    }

    mutating func close(_ node: Node, in page: Page, to blocks: inout BlockWriter) {
        let isTable = page[node].role == .table
        tags.append(isTable && !tags.isEmpty ? "\n</" : "</")
        tags.append(Self.name(of: node, in: page))
        tags.append(">")
        if isTable { flush(to: &blocks) }
    }

    private static func name(of node: Node, in page: Page) -> StaticString {
        switch page[node].role {
        case .table: "table"
        case .row: "tr"
        default: page.isHeaderCell(node) ? "th" : "td"
        }
    }

    /// A renderer reads Markdown between tags only after a blank line, which plain text does not need.
    private mutating func addIfPlain(_ cell: Node, in page: Page) -> Bool {
        guard page[cell].hasContent else { return true }
        var node = cell
        while page[node].role == .cell || page[node].role == .block {
            guard page.tree[node].hasOneChild else { return false }
            node = page.tree[node].firstChild
        }
        guard page[node].role == .text, !page[node].hints.has(.struck | .keepsLines) else { return false }
        var text = TextBuffer()
        text.append(collapsing: page.tree.text(node))
        tags.append(escaping: text.span)
        return true
    }

    private mutating func flush(to blocks: inout BlockWriter) {
        blocks.hasRule = false
        blocks.startBlock(isParagraph: false)
        blocks.write(lines: tags)
        tags.removeAll()
    }
}
