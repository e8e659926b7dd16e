internal import CMocraHTML

/// Clean HTML. Tag and attribute names come from the lists here, and never from the page.
struct HTMLWriter: Visitor, ~Copyable, ~Escapable {
    private let page: Page
    private var urls: URLSource
    private var url = TextBuffer()
    private var out: TextBuffer
    private var collapsed = TextBuffer()
    /// White space is pending, and whether it would show: it does not at the start of a block.
    private var gap = false
    private var isInLine = false
    /// The link whose start tag was written.
    private var link: Node?

    private var tree: PageTree { @_lifetime(copy self) get { page.tree } }
    var isStopped: Bool { urls.isExhausted || out.count > page.bytesMax }

    static func write(_ page: Page, urls: inout URLSource, to out: consuming TextBuffer) -> TextBuffer {
        var writer = HTMLWriter(page, urls: urls, out: out)
        if page[page.root].hasContent { writer.walk(page.root, in: page.tree) }
        urls = writer.urls
        return writer.out
    }

    @_lifetime(copy page)
    private init(_ page: Page, urls: URLSource, out: consuming TextBuffer) {
        self.page = page
        self.urls = urls
        self.out = out
    }

    mutating func enter(_ node: Node) -> Bool {
        switch page[node].role {
        case .skip: break
        case .text: write(text: node)
        case .player: write(player: node)
        case .checkbox, .icon:
            gap = true
            write(words: page.label(of: node))
            gap = true
        case .pre: write(code: node)
        case .math: write(Formula(node, in: tree))
        case .image: write(image: node)
        case .lineBreak: writeBreak()
        case .rule: if !out.isEmpty { startLine("<hr>\n") }
        case let role:
            if role == .link { open(link: node) } else { open(element: node) }
            return true
        }
        return false
    }

    mutating func leave(_ node: Node) {
        let name = node == link ? Bytes("a") : name(of: node)
        if node == link { link = nil }
        guard !name.isEmpty else {
            if page[node].role >= .spaced { gap = true }
            return
        }
        out.append("</")
        out.append(name)
        out.append(">")
        if page[node].role.isBlock { startLine("") }
    }

    /// Empty if only the element's content is written.
    @_lifetime(immortal)
    private func name(of node: Node) -> Bytes {
        let tag = tree[node].tag
        let role = page[node].role
        let holdsPlace =
            tag == .td || tag == .th || role >= .row || (role == .item && tree[tree[node].parent].tag == .ol)
        guard tag != .body, node != 0, page[node].hasContent || holdsPlace else { return Bytes() }
        switch tag {
        case .b, .blockquote, .caption, .code, .dd, .details, .dl, .dt, .em, .figcaption, .figure, .h1, .h2,
            .h3, .h4,
            .h5, .h6, .i, .li, .ol, .p, .s, .small, .strong, .sub, .summary, .sup, .table, .tbody, .td,
            .tfoot, .th,
            .thead, .tr, .u, .ul, .var:
            return tag.name()
        default: return Bytes(substitute(for: node, as: role))
        }
    }

    private func substitute(for node: Node, as role: Role) -> StaticString {
        switch role {
        case .cell: return page.isHeaderCell(node) ? "th" : "td"
        case .row: return "tr"
        case .table: return "table"
        case .list: return "ul"
        case _ where role.isBlock:
            // A wrapper around blocks alone adds nothing.
            return tree.children(of: node).contains { !page[$0].role.isBlock && page[$0].hasContent }
                ? "div" : ""
        case _ where tree[node].tag != .other: return role == .code ? "code" : role == .strike ? "s" : ""
        default:
            let names: [_ of StaticString] = [
                "abbr", "cite", "del", "dfn", "ins", "kbd", "mark", "q", "samp",
            ]
            for index in names.indices where tree.source(node).equals(names[index]) { return names[index] }
            return ""
        }
    }

    private mutating func open(element node: Node) {
        let name = name(of: node)
        guard !name.isEmpty else {
            if page[node].role >= .spaced { gap = true }
            return
        }
        if page[node].role.isBlock { startLine("<") } else { startInline("<") }
        out.append(name)
        switch tree[node].tag {
        case .ol:
            out.append(numberAttribute: "start", of: node, in: tree)
            if case let numbering = tree.numbering(of: node), numbering != .decimal {
                out.append(" type=\"")
                out.append(numbering.rawValue)
                out.append("\"")
            }
            if tree.hasAttribute("reversed", of: node) { out.append(" reversed") }
        case .li: out.append(numberAttribute: "value", of: node, in: tree)
        case .td, .th: out.append(spansOf: node, in: tree)
        default: break
        }
        out.append(">")
    }

    private mutating func open(link node: Node) {
        guard link == nil, page[node].hasContent else { return }
        urls.read(link: node, in: tree, to: &url)
        guard !url.isEmpty else { return }
        link = node
        startInline("<a")
        out.append(attribute: "href", contentsOf: url)
        out.append(attribute: "title", tree.decodedAttribute(.title, of: node))
        out.append(">")
    }

    private mutating func startInline(_ markup: StaticString) {
        if gap, isInLine { out.append(" ") }
        gap = false
        isInLine = true
        out.append(markup)
    }

    private mutating func startLine(_ markup: StaticString) {
        if !out.isEmpty, out.last != "\n" { out.append("\n") }
        isInLine = false
        out.append(markup)
    }

    private mutating func writeBreak() {
        if !out.isEmpty { out.append("<br>") }
        isInLine = false
    }

    private mutating func write(words: Bytes) {
        let words = words.droppingBlanks(gap: &gap)
        guard !words.isEmpty else { return }
        startInline("")
        collapsed.removeAll()
        collapsed.append(collapsing: words, gap: &gap)
        out.append(escapingContentsOf: collapsed)
    }

    private mutating func write(text node: Node) {
        let facts = page[node]
        var text = page.text(node)
        if facts.hints.has(.apart) { gap = true }
        if facts.isStruckText { startInline("<s>") }
        while let length = facts.lineLength(in: text) {
            write(words: text.prefix(length))
            if isInLine { writeBreak() }
            text = text.dropFirst(length + 1)
        }
        write(words: text)
        if facts.isStruckText { out.append("</s>") }
    }

    private mutating func write(player node: Node) {
        urls.read(player: node, in: tree, to: &url)
        startInline("<a")
        out.append(attribute: "href", contentsOf: url)
        out.append(">")
        write(words: tree.label(ofPlayer: node))
        out.append("</a>")
        gap = true
    }

    private mutating func write(code node: Node) {
        guard page[node].hasText else { return }
        startLine("<pre><code")
        if case let language = page.language(ofCode: node), !language.isEmpty {
            out.append(" class=\"language-")
            out.append(language)
            out.append("\"")
        }
        out.append(">")
        let code = CodeReader.text(of: node, in: page)
        out.append(escaping: code.span)
        out.append("</code></pre>\n")
    }

    private mutating func write(_ formula: borrowing Formula) {
        guard !formula.tex.isEmpty else { return }
        startInline(formula.isDisplay ? "<span class=\"math\">\\[" : "<span class=\"math\">\\(")
        out.append(escaping: formula.tex.span)
        out.append(formula.isDisplay ? "\\]</span>" : "\\)</span>")
    }

    private mutating func write(image node: Node) {
        urls.read(image: node, in: tree, to: &url)
        guard !url.isEmpty else { return }
        startInline("<img")
        out.append(attribute: "src", contentsOf: url)
        out.append(attribute: "alt", tree.decodedAttribute(.alt, of: node))
        out.append(attribute: "title", tree.decodedAttribute(.title, of: node))
        out.append(">")
    }
}

extension TextBuffer {
    fileprivate mutating func append(attribute name: StaticString, _ value: Bytes) {
        guard !value.isEmpty else { return }
        append(" ")
        append(name)
        append("=\"")
        append(escaping: value, isAttribute: true)
        append("\"")
    }

    fileprivate mutating func append(attribute name: StaticString, contentsOf other: borrowing TextBuffer) {
        append(attribute: name, other.span)
    }

    fileprivate mutating func append(escapingContentsOf other: borrowing TextBuffer) {
        append(escaping: other.span)
    }

    mutating func append(spansOf cell: Node, in tree: PageTree) {
        append(numberAttribute: "colspan", of: cell, in: tree)
        append(numberAttribute: "rowspan", of: cell, in: tree)
    }

    /// Appends an element's attribute, if that is a number.
    fileprivate mutating func append(numberAttribute name: StaticString, of node: Node, in tree: PageTree) {
        guard let number = tree.number(name, of: node) else { return }
        append(" ")
        append(name)
        append("=\"")
        append(decimal: number)
        append("\"")
    }
}
