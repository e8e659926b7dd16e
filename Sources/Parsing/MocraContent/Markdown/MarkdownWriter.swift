internal import CMocraHTML

/// GitHub-flavoured Markdown: turns the roles of a page's nodes into blocks and inline content.
struct MarkdownWriter: Visitor, ~Copyable, ~Escapable {
    private let page: Page
    private let tree: PageTree
    private var urls: URLSource
    private var url = TextBuffer()
    private var blocks: BlockWriter
    private var line = InlineWriter()
    private var rendered = TextBuffer()
    private var tagged = TaggedTable()
    private var formulas = FormulaFinder()
    private var repeatedBytes = 0
    /// The heading being written, and whether a cell is. Both have one line, so blocks inside them are
    /// flattened.
    private var heading: Node?
    private var isInCell = false
    /// The link around the current node. If it holds a heading, only that is linked.
    private var link: Node?
    private var linkAwaitsHeading = false

    private var isOneLine: Bool { isInCell || heading != nil }
    var isStopped: Bool { urls.isExhausted || blocks.out.count > page.bytesMax }

    static func write(_ page: Page, urls: inout URLSource, to out: consuming TextBuffer) -> TextBuffer {
        var writer = MarkdownWriter(page, urls: urls, out: out)
        writer.walk(page.root, in: page.tree)
        writer.finishBlock()
        urls = writer.urls
        return writer.blocks.out
    }

    @_lifetime(copy page)
    private init(_ page: Page, urls: URLSource, out: consuming TextBuffer) {
        self.page = page
        tree = page.tree
        self.urls = urls
        blocks = BlockWriter(out: out, bytesMax: page.bytesMax)
    }

    mutating func enter(_ node: Node) -> Bool {
        let facts = page[node]
        switch facts.role {
        case .skip: break
        case .text: if facts.isOnlyGap { line.gap = true } else { add(text: node, facts) }
        case .icon: add(label: page.label(of: node))
        case .player: add(player: node)
        case .image: add(image: node)
        case .math: add(Formula(node, in: tree))
        case .checkbox: add(checkbox: node)
        case .lineBreak: addBreak()
        case .pre: write(code: node)
        case _ where facts.role.isBlock: return open(block: node, facts)
        default:
            open(inline: node, facts)
            return true
        }
        return false
    }

    mutating func leave(_ node: Node) {
        let facts = page[node]
        if facts.role == .superscript, line.has(.code) {
            line.add(text: Bytes(page.marks(ofExponent: node).closer))
        }
        if let style = Style(of: facts) { line.pop(style) }
        if facts.role == .spaced { line.gap = true }
        if node == link {
            applyLink(false)
            linkAwaitsHeading = false
        }
        guard facts.role.isBlock else { return }
        if node == heading {
            finishBlock()
            heading = nil
        }
        separate()
        if facts.hints.has(.tagged), !isOneLine { tagged.close(node, in: page, to: &blocks) }
        blocks.close(node)
    }
}

// MARK: Inline content

extension MarkdownWriter {
    private mutating func open(inline node: Node, _ facts: Facts) {
        if facts.role == .link { return open(link: node) }
        if facts.role == .spaced { line.gap = true }
        let style = Style(of: facts)
        // A code span holds no styles and styles do not nest, but 2^2^n must not become 22n or 2^2n.
        if facts.role == .superscript, line.has(.code) {
            line.add(text: Bytes(page.marks(ofExponent: node).opener))
        } else if style == .superscript, line.has(.superscript), facts.hasText {
            line.add(text: Bytes("^"))
        }
        if let style { line.push(style) }
    }

    private mutating func open(link node: Node) {
        guard page[node].hasContent else { return }
        urls.read(link: node, in: tree, to: &url)
        guard !url.isEmpty else { return }
        // Links cannot nest, so an inner one ends the outer one.
        applyLink(false)
        line.setLink(url)
        link = node
        linkAwaitsHeading = page[node].contents.has(.heading) && !isOneLine
        applyLink(!linkAwaitsHeading)
    }

    private mutating func applyLink(_ applies: Bool) {
        guard applies != line.has(.link) else { return }
        if applies { line.push(.link) } else { line.pop(.link) }
    }

    private mutating func add(text node: Node, _ facts: Facts) {
        var text = page.text(node)
        if facts.hints.has(.apart) { line.gap = true }
        if facts.isStruckText { line.push(.strike) }
        while let length = facts.lineLength(in: text) {
            add(words: text.prefix(length))
            addBreak()
            text = text.dropFirst(length + 1)
        }
        add(words: text)
        if facts.isStruckText { line.pop(.strike) }
    }

    /// Formulas in the text must not be escaped.
    private mutating func add(words: Bytes) {
        var written = 0
        while !line.has(.code), let range = formulas.next(in: words, from: written, of: tree) {
            line.add(text: words.extracting(written..<range.lowerBound))
            add(Formula(source: words.extracting(range), isDisplay: false))
            written = range.upperBound
        }
        line.add(text: words.dropFirst(written))
    }

    private mutating func add(_ formula: borrowing Formula) {
        guard !formula.tex.isEmpty else { return }
        let isDisplay = formula.isDisplay ? !isOneLine : false
        if isDisplay { finishBlock() }
        line.add(math: formula.tex.span, isDisplay: isDisplay)
        if isDisplay { finishBlock() }
    }

    /// Two breaks in a row end the paragraph, unless that would end a link.
    private mutating func addBreak() {
        if line.hasBreak, !line.has(.link) { separate() }
        line.hasBreak = true
    }

    private mutating func add(label: Bytes) {
        line.gap = true
        line.add(text: label)
        line.gap = true
    }

    private mutating func add(image node: Node) {
        urls.read(image: node, in: tree, to: &url)
        if !url.isEmpty { line.add(image: url, alt: tree.decodedAttribute(.alt, of: node)) }
    }

    private mutating func add(player node: Node) {
        urls.read(player: node, in: tree, to: &url)
        line.setLink(url)
        applyLink(true)
        add(label: tree.label(ofPlayer: node))
        applyLink(false)
    }

    private mutating func add(checkbox node: Node) {
        if line.isEmpty, !isOneLine, blocks.markTask(isChecked: tree.hasAttribute("checked", of: node)) {
            return
        }
        add(label: page.label(of: node))
    }
}

// MARK: Blocks

extension MarkdownWriter {
    /// Returns whether the block's content is still to be written.
    private mutating func open(block node: Node, _ facts: Facts) -> Bool {
        separate()
        if facts.role == .term { line.push(.strong) }
        guard !isOneLine else { return true }
        switch facts.role {
        case .heading:
            heading = node
            guard linkAwaitsHeading, facts.hasContent else { break }
            linkAwaitsHeading = false
            applyLink(true)
        case .list, .quote: blocks.open(node, in: page)
        case .item: blocks.start(item: node, in: tree)
        case .rule: blocks.hasRule = true
        case .table:
            writeCaptions(of: node)
            if facts.hints.has(.tagged) { return tagged.open(node, in: page, to: &blocks) }
            write(table: node)
            return false
        case .row, .cell: return tagged.open(node, in: page, to: &blocks)
        default: break
        }
        return true
    }

    @inline(__always)
    private mutating func separate() {
        if isOneLine { line.hasBreak = true } else if !line.isEmpty { finishBlock() }
    }

    private mutating func finishBlock() {
        guard !line.isEmpty else { return }
        blocks.startBlock(isParagraph: heading == nil)
        if let heading {
            blocks.out.append("#", count: tree[heading].tag.headingLevel ?? 1)
            blocks.out.append(" ")
        }
        rendered.removeAll()
        line.finish(in: heading == nil ? .paragraph : .heading, to: &rendered)
        blocks.write(lines: rendered)
        endSpentLink()
    }

    /// A link around blocks is repeated in each of them, so it ends after the first that has text.
    private mutating func endSpentLink() {
        if line.linkHasText { applyLink(false) }
    }

    private mutating func write(code node: Node) {
        separate()
        guard page[node].hasText else { return }
        let code = CodeReader.text(of: node, in: page)
        guard !isOneLine else { return add(codeLines: code.span) }
        let fence = max(3, code.span.longestRunOfBackticks + 1)
        blocks.startBlock(isParagraph: false)
        blocks.out.append("`", count: fence)
        blocks.out.append(page.language(ofCode: node))
        rendered.removeAll()
        rendered.append("\n")
        rendered.append(code.span)
        rendered.append("\n")
        rendered.append("`", count: fence)
        blocks.write(lines: rendered)
    }

    private mutating func add(codeLines code: Bytes) {
        var rest = code
        line.push(.code)
        while !rest.isEmpty {
            let length = (rest.firstIndex(of: "\n") ?? rest.count) + 1
            line.add(text: rest.prefix(length))
            line.hasBreak = true
            rest = rest.dropFirst(length)
        }
        line.pop(.code)
    }
}

// MARK: Tables

extension MarkdownWriter {
    /// Captions come first, as paragraphs.
    private mutating func writeCaptions(of table: Node) {
        let tree = tree
        var children = tree.children(of: table)
        while let child = children.next() {
            guard tree[child].tag == .caption else { continue }
            walk(child, in: tree)
            page[child].role = .skip
        }
        finishBlock()
    }

    private mutating func write(table: Node) {
        var grid = Grid(table, in: page, isMarkdown: true, repeatedBytes: repeatedBytes)
        var isFirst = true
        let tree = tree
        while !isStopped, grid.startRow() {
            let isHeader = isFirst ? isHeader(grid.row) : false
            if isFirst { blocks.startBlock(isParagraph: false) }
            if isFirst, !isHeader {
                // Markdown has no table without a header, so it gets an empty one.
                writeRow(of: " |", count: grid.columns)
                writeDelimiterRow(count: grid.columns)
            }
            if isHeader { grid.padsRow = true } else { blocks.startLine() }
            blocks.out.append("|")
            while let cell = grid.startCell(in: &blocks.out) {
                isInCell = true
                walk(cell, in: tree)
                isInCell = false
                line.finish(in: .cell, to: &blocks.out)
                endSpentLink()
                grid.endCell(in: &blocks.out)
            }
            if isHeader { writeDelimiterRow(count: grid.columns) }
            isFirst = false
        }
        repeatedBytes = grid.repeatedBytes
    }

    private func isHeader(_ row: Node) -> Bool {
        if tree[tree[row].parent].tag == .thead { return true }
        // Many tables have bold text instead of header cells.
        var cells = tree.children(of: row)
        while let cell = cells.next() {
            if page[cell].role == .cell, !page.isHeaderCell(cell), page[cell].contents.has(.plainText) {
                return false
            }
        }
        return page[row].hasText
    }

    private mutating func writeDelimiterRow(count: Int) {
        blocks.startLine()
        writeRow(of: " --- |", count: count)
    }

    private mutating func writeRow(of place: StaticString, count: Int) {
        blocks.out.append("|")
        for _ in 0..<count { blocks.out.append(place) }
    }
}

extension Style {
    /// The style that an element gives its text.
    @inline(__always)
    fileprivate init?(of facts: Facts) {
        switch facts.role {
        case .strong, .term: self = .strong
        case .emphasis: self = .emphasis
        case .strike: self = .strike
        case .code: self = .code
        case .superscript, .subscript:
            // A footnote's link is clear without the tags, unless it touches a number.
            guard !facts.contents.has(.link) || facts.hints.has(.afterDigit) else { return nil }
            self = facts.role == .superscript ? .superscript : .subscript
        default: return nil
        }
    }
}
