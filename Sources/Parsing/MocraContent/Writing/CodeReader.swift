/// Recovers the text of a code block from a highlighter's markup.
struct CodeReader: Visitor, ~Copyable, ~Escapable {
    private let page: Page
    private let block: Node
    /// The block is no `pre` element, and its style may collapse white space.
    private let isCollapsing: Bool
    private var code = TextBuffer()
    /// An element that is one line has ended without a line feed.
    private var owesLineFeed = false
    /// Nothing has been written since an element that is one line began.
    private var isLineEmpty = false

    var isStopped: Bool { false }
    private var isInLine: Bool { !code.isEmpty && code.last != "\n" }

    /// Without its last line feed.
    static func text(of block: Node, in page: Page) -> TextBuffer {
        var reader = CodeReader(block, in: page)
        reader.walk(block, in: page.tree)
        var code = reader.code
        if code.last == "\n" { code.truncate(to: code.count - 1) }
        return code
    }

    @_lifetime(copy page)
    private init(_ block: Node, in page: Page) {
        let tag = page.tree[block].tag
        self.page = page
        self.block = block
        isCollapsing = tag == .div || tag == .p || tag == .code
    }

    mutating func enter(_ node: Node) -> Bool {
        switch page[node].role {
        case .skip, .icon, .player: break
        case .text: add(shownText(node))
        case .math:
            let formula = Formula(node, in: page.tree)
            add(formula.tex.span)
        case .lineBreak: add(Bytes("\n"))
        case let role:
            if role == .superscript { add(Bytes(page.marks(ofExponent: node).opener)) }
            guard isLine(node) else { return true }
            if owesLineFeed || isInLine { code.append("\n") }
            owesLineFeed = false
            isLineEmpty = page[node].hints.has(.line) || page.tree[node].tag == .tr
            return true
        }
        return false
    }

    mutating func leave(_ node: Node) {
        if page[node].role == .superscript { add(Bytes(page.marks(ofExponent: node).closer)) }
        if isLine(node), isLineEmpty || isInLine { owesLineFeed = true }
    }

    /// The cells of a row are parts of one line.
    private func isLine(_ node: Node) -> Bool {
        guard page[node].role.isBlock || page[node].hints.has(.line) else { return false }
        return node != block && node != 0 && page.tree[node].tag != .td
    }

    /// White space between lines or the parts of a table only indents the markup.
    @_lifetime(copy self)
    private func shownText(_ node: Node) -> Bytes {
        let links = page.tree[node]
        if page.tree[links.parent].tag.isTablePart { return Bytes() }
        let text = page.text(node)
        guard isCollapsing, links.parent == block else { return text }
        if isLine(links.previous) || isLine(links.next), text.isAllSpace { return Bytes() }
        let startsLine = links.previous == 0 || page[links.previous].role == .lineBreak
        return startsLine && text.first == "\n" ? text.dropFirst() : text
    }

    private mutating func add(_ text: Bytes) {
        guard !text.isEmpty else { return }
        if owesLineFeed, text.first != "\n" { code.append("\n") }
        owesLineFeed = false
        isLineEmpty = false
        var rest = text
        while let at = rest.firstIndex(where: {
            $0 < 0x20 ? $0 != "\n" && $0 != "\t" : $0 == 0x7f || $0 == 0xc2
        }) {
            // Highlighters indent with no-break spaces, which compilers reject.
            let isSpace = rest[at] == 0xc2 && rest[orZero: at + 1] == 0xa0
            code.append(rest.prefix(rest[at] == 0xc2 && !isSpace ? at + 1 : at))
            if isSpace { code.append(" ") }
            rest = rest.dropFirst(isSpace ? at + 2 : at + 1)
        }
        code.append(rest)
    }
}
