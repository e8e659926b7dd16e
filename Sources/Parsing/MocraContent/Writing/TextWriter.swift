internal import CMocraHTML

/// Plain text: a blank line between paragraphs, a line for each list item and table row, and tabs between
/// cells.
struct TextWriter: Visitor, ~Copyable, ~Escapable {
    private let page: Page
    private var out: TextBuffer
    /// What separates the next text from the last. Only the strongest is written.
    private var lineFeeds = 0
    private var gap = false
    private var itemDepth = 0
    /// The cell being written, and where it starts in the output.
    private var cell: (node: Node, start: Int)?
    private var repeatedBytes = 0
    /// Where the open superscripts, subscripts and struck texts start. Inserting a mark shifts the text after
    /// it, so nesting is limited to bound the cost.
    private var markStarts = [4 of Int](repeating: 0)
    private var markDepth = 0
    private var strikeDepth = 0
    /// Where the last marked index ended.
    private var indexEnd = 0

    var isStopped: Bool { out.count > page.bytesMax }
    /// Whether the next text starts a line or a cell.
    private var startsLine: Bool { lineFeeds > 0 || out.count == cell?.start }

    static func write(_ page: Page, to out: consuming TextBuffer) -> TextBuffer {
        var writer = TextWriter(page, out: out)
        writer.walk(page.root, in: page.tree)
        return writer.out
    }

    @_lifetime(copy page)
    private init(_ page: Page, out: consuming TextBuffer) {
        self.page = page
        self.out = out
    }

    mutating func enter(_ node: Node) -> Bool {
        switch page[node].role {
        case .skip, .player: break
        case .text: write(text: node)
        case .checkbox, .icon: write(apart: page.label(of: node))
        case .image:
            // A picture that is all of a cell is its value.
            if let cell, !page[cell.node].hasText {
                write(apart: page.tree.decodedAttribute(.alt, of: node))
            }
        case .math:
            let formula = Formula(node, in: page.tree)
            separate(by: formula.isDisplay ? 1 : 0)
            write(words: formula.tex.span)
            separate(by: formula.isDisplay ? 1 : 0)
        case .pre: write(code: node)
        case .lineBreak: writeBreak()
        case .table where cell == nil:
            separate(block: node)
            write(table: node)
            separate(block: node)
        case let role:
            open(node, as: role)
            return true
        }
        return false
    }

    mutating func leave(_ node: Node) {
        let role = page[node].role
        if role == .item { itemDepth -= 1 }
        if role.isIndex || role == .strike { closeMark(role) }
        if role == .spaced { gap = true }
        if role.isBlock { separate(block: node) }
    }

    private mutating func open(_ node: Node, as role: Role) {
        switch role {
        case .link:
            // Style sheets set adjacent links apart.
            if node != page.root, page[page.tree[node].previous].role == .link { gap = true }
        case .spaced: gap = true
        case .superscript, .subscript, .strike:
            if role == .strike { strikeDepth += 1 }
            if markDepth < markStarts.count { markStarts[markDepth] = out.count }
            markDepth += 1
        default:
            if role.isBlock { separate(block: node) }
            if role == .item { itemDepth += 1 }
        }
    }

    private mutating func separate(by count: Int) {
        if cell != nil { gap = true } else { lineFeeds = max(lineFeeds, count) }
    }

    private mutating func separate(block node: Node) {
        let role = page[node].role
        separate(by: itemDepth > 0 || role == .item || role == .term || page.tree[node].tag == .dd ? 1 : 2)
    }

    private mutating func writeBreak() { separate(by: lineFeeds > 0 ? 2 : 1) }

    private mutating func writeSeparator() {
        if !out.isEmpty { out.append("\n", count: lineFeeds) }
        lineFeeds = 0
        gap = false
    }

    private mutating func write(words: Bytes) {
        var words = words
        if startsLine {
            words = words.droppingBlanks()
            guard !words.isEmpty else { return }
            writeSeparator()
        }
        out.append(collapsing: words, gap: &gap)
    }

    private mutating func write(apart words: Bytes) {
        gap = true
        write(words: words)
        gap = true
    }

    private mutating func write(text node: Node) {
        let facts = page[node]
        guard !facts.isOnlyGap else {
            if !startsLine { gap = true }
            return
        }
        let start = out.count
        var text = page.text(node)
        // What follows an exponent must not extend it.
        if facts.hints.has(.apart | .apartInText) || (start == indexEnd && text.first.isAlphanumeric) {
            gap = true
        }
        while let length = facts.lineLength(in: text) {
            write(words: text.prefix(length))
            writeBreak()
            text = text.dropFirst(length + 1)
        }
        write(words: text)
        if facts.hints.has(.struck), strikeDepth == 0 { enclose(from: start, in: "~~", "~~") }
    }

    private mutating func write(code node: Node) {
        let block = CodeReader.text(of: node, in: page)
        let code = block.span.drop { $0 == "\n" }.dropLast { $0.isSpace }
        separate(by: 2)
        if cell != nil {
            write(words: code)
        } else if !code.isEmpty {
            writeSeparator()
            out.append(code)
        }
        separate(by: 2)
    }

    private mutating func write(table: Node) {
        let tree = page.tree
        var children = tree.children(of: table)
        while let child = children.next() {
            if tree[child].tag == .caption { walk(child, in: tree) }
        }
        var grid = Grid(table, in: page, isMarkdown: false, repeatedBytes: repeatedBytes)
        while !isStopped, grid.startRow() {
            separate(by: 1)
            writeSeparator()
            while let node = grid.startCell(in: &out) {
                cell = (node, out.count)
                walk(node, in: tree)
                cell = nil
                grid.endCell(in: &out)
            }
            out.removeLast { $0 == "\t" }
        }
        repeatedBytes = grid.repeatedBytes
    }

    private mutating func closeMark(_ role: Role) {
        if role == .strike { strikeDepth -= 1 }
        markDepth -= 1
        guard markDepth < markStarts.count else { return }
        let start = markStarts[markDepth]
        if role == .strike {
            if strikeDepth == 0 { enclose(from: start, in: "~~", "~~") }
            return
        }
        let isRaised = role == .superscript
        let base = out.span[orZero: start - 1]
        guard !base.isSpace, out.span.dropFirst(start).needsIndexMark(after: base, isRaised: isRaised) else {
            return
        }
        if out.span.dropFirst(start).isCompoundIndex {
            enclose(from: start, in: isRaised ? "^(" : "_(", ")")
        } else {
            enclose(from: start, in: isRaised ? "^" : "_", "")
        }
        indexEnd = out.count
    }

    /// Puts marks around what was written from `start` on, without the white space before it.
    private mutating func enclose(from start: Int, in opening: StaticString, _ closing: StaticString) {
        guard let offset = out.span.dropFirst(start).firstIndex(where: { !$0.isSpace }) else { return }
        out.insert(opening, at: start + offset)
        out.append(closing)
    }
}
