internal import CMocraContent
internal import CMocraHTML

/// The first pass: decides what each node is to a reader, and notes what it contains.
///
/// All its methods are `mutating`, because the compiler copies the whole pass for a call of any other.
struct RolePass: Visitor, ~Escapable {
    private let page: Page
    private let keep: Span<UInt8>
    private let reveals: ((Node) -> Bool)?
    private let tags: PageTree.TagCache<Facts>
    private let classes: PageTree.MarkupCache<Hints>
    private var urls: URLSource
    private var joint = Joint()
    private var sourceStart = UInt32.max
    private var sourceEnd: UInt32 = 0
    /// The numbers of open code blocks, code spans, table cells, list items, and links or buttons.
    private var depths = (pre: 0, code: 0, cell: 0, item: 0, control: 0)

    private var tree: PageTree { @_lifetime(copy self) get { page.tree } }
    var isStopped: Bool { false }

    /// Fills in the page's facts, and returns the number of source bytes that its root spans.
    static func run(on page: Page, keep: Span<UInt8>, reveals: ((Node) -> Bool)?, urls: inout URLSource)
        -> Int
    {
        var pass = RolePass(page, keep: keep, reveals: reveals, urls: urls)
        pass.walk(page.root, in: page.tree)
        urls = pass.urls
        return max(0, Int(pass.sourceEnd) - Int(pass.sourceStart))
    }

    @_lifetime(copy page, copy keep)
    private init(_ page: Page, keep: Span<UInt8>, reveals: ((Node) -> Bool)?, urls: URLSource) {
        self.page = page
        self.keep = keep
        self.reveals = reveals
        self.urls = urls
        tags = PageTree.TagCache(for: page.tree, repeating: Facts())
        classes = PageTree.MarkupCache(for: page.tree, repeating: Hints())
    }

    @inline(__always)
    mutating func enter(_ node: Node) -> Bool {
        guard tree[node].isText else { return enter(element: node) }
        if tree[node].isSpace {
            add(space: node)
        } else {
            add(text: node, isKept(node) || tree.isBlank(node) ? facts(ofText: node) : Facts())
        }
        return false
    }

    /// Over a third of a page's nodes only indent its source. They add nothing to their parent.
    @inline(__always)
    private mutating func add(space node: Node) {
        var facts = Facts(role: .text, hints: .space)
        inheritStyle(&facts, at: node)
        if depths.pre == 0, depths.code == 0 { joint = Joint() }
        noteSource(of: node)
        page[node] = facts
    }

    @inline(__always)
    private mutating func add(text node: Node, _ own: Facts) {
        var facts = own
        place(&facts, at: node)
        finish(node, facts)
    }

    @inline(__always)
    private mutating func enter(element node: Node) -> Bool {
        let isKept = isKept(node)
        var facts = node == 0 ? Facts(role: isKept ? .block : .skip) : facts(ofTag: node)
        if isKept, isPlain(node, facts) {
            if depths.cell > 0 { facts.hints = .value }
        } else if node != 0 {
            facts = isKept ? self.facts(of: node, facts) : self.facts(ofUnselected: node, facts)
        }
        place(&facts, at: node)
        switch facts.role {
        case .math, .icon:
            var part = tree.next(after: node, within: node)
            while part != 0 {
                noteSource(of: part)
                part = tree.next(after: part, within: node)
            }
        case .skip, .text, .player: break
        default:
            guard isKept else { break }
            page[node] = facts
            countDepths(facts, tree[node].tag, step: 1)
            return true
        }
        finish(node, facts)
        return false
    }

    @inline(__always)
    mutating func leave(_ node: Node) {
        countDepths(page[node], tree[node].tag, step: -1)
        let role = finalRole(of: node)
        page[node].role = role
        if joint.isOpen { joint.leave(node, in: page) }
        finish(node, page[node])
    }

    /// Adds what a node's parent and the nodes before it change about its facts.
    @inline(__always)
    private mutating func place(_ facts: inout Facts, at node: Node) {
        inheritStyle(&facts, at: node)
        if depths.pre == 0, depths.code == 0 {
            if facts.role == .inline, isBoxed(node) { facts.role = .spaced }
            if facts.role == .text || joint.isOpen { joint.enter(node, &facts, in: page) }
        }
        noteSource(of: node)
    }

    /// A script is left to its role, because it may hold a formula of the text around it.
    @inline(__always)
    private mutating func isKept(_ node: Node) -> Bool {
        if keep.isEmpty { return true }
        return keep[Int(node)] != 0 || tree[node].tag == .script
    }

    @inline(never)
    private mutating func showsHidden(_ node: Node) -> Bool {
        if keep[orZero: Int(node)] == UInt8(MOCRA_CONTENT_KEEP_HIDDEN) { return true }
        guard let reveals else { return false }
        return tree.mayHaveText(node) && reveals(node)
    }

    @inline(__always)
    private mutating func noteSource(of node: Node) {
        guard let extent = tree[node].extent else { return }
        sourceStart = min(sourceStart, extent.start)
        sourceEnd = max(sourceEnd, extent.end)
    }

    @inline(__always)
    private mutating func countDepths(_ facts: Facts, _ tag: Tag, step: Int) {
        if facts.role == .pre { depths.pre &+= step }
        if facts.role == .code { depths.code &+= step }
        if facts.role == .item { depths.item &+= step }
        if facts.role == .link || tag == .button { depths.control &+= step }
        if tag == .td || facts.hints.has(.cell) { depths.cell &+= step }
    }
}

// MARK: Before a node's content

extension RolePass {
    /// What an element's start tag says, wherever it stands.
    @inline(__always)
    private mutating func facts(ofTag node: Node) -> Facts {
        tags[tree.tagNumber(of: node)] ?? read(tag: node)
    }

    @inline(never)
    private mutating func read(tag node: Node) -> Facts {
        let facts = Facts(role: tree.role(ofElement: node), hints: tree.hints(of: node, classes: classes))
        tags.store(facts, at: tree.tagNumber(of: node))
        return facts
    }

    /// Whether an element has the role of its name, as most have.
    @inline(__always)
    private mutating func isPlain(_ node: Node, _ ofTag: Facts) -> Bool {
        guard ofTag.hints.isEmpty, node != 0 else { return false }
        switch ofTag.role {
        case .inline, .link, .item, .list, .heading, .strong, .emphasis: return true
        case .block: return !page[tree[node].parent].hints.has(.listing)
        default: return false
        }
    }

    @inline(never)
    private mutating func facts(of node: Node, _ ofTag: Facts) -> Facts {
        var facts = ofTag
        if facts.hints.has(.hidden) || tree[node].tag == .dialog, showsHidden(node) {
            facts.hints -= .hidden
            if tree[node].tag == .dialog { facts.role = .block }
        }
        if facts.role == .skip { return Facts() }
        // Only one of a set of tabs is visible at a time.
        if facts.hints.has(.hidden), tree.attribute(.role, of: node).equals("tabpanel") {
            facts.hints -= .hidden
        }
        // A root is written even if it is hidden, because the caller asked for it.
        if node != page.root, isLeftOut(node, facts.hints) { return Facts() }
        if depths.cell > 0 { facts.hints |= .value }
        // In code, it is a name such as "widget@2.4.1" or part of a command. Other addresses stay hidden.
        if facts.hints.has(.obfuscated) {
            if depths.pre + depths.code > 0, tree.isObfuscated(node) {
                return Facts(role: .inline, hints: .obfuscated)
            }
            facts.hints -= .obfuscated
        }
        facts.role = adjustedRole(of: node, facts)
        return facts
    }

    @inline(__always)
    private mutating func facts(ofText node: Node) -> Facts {
        var text = tree.source(node).droppingBlanks()
        if text.first == "&" { text = tree.text(node).droppingBlanks() }
        if text.isEmpty { return Facts(role: .text) }
        if depths.pre == 0, page[tree[node].parent].hints.has(.math), text.isTeX { return Facts(role: .math) }
        let hasWords = text.firstIndex { !$0.isSpace && !$0.isDigit } != nil
        return Facts(role: .text, contents: hasWords ? .text | .plainText | .words : .text | .plainText)
    }

    /// A node outside the selection still separates the words around it, and a cell still fills its column.
    private mutating func facts(ofUnselected node: Node, _ ofTag: Facts) -> Facts {
        let tag = tree[node].tag
        guard !tag.isTablePart || tag == .table, ofTag.role.isBlock, !ofTag.hints.has(.hidden) else {
            return Facts()
        }
        // An item keeps its number, so that the later ones keep theirs.
        return Facts(role: tag == .li ? .item : .block)
    }

    private mutating func isLeftOut(_ node: Node, _ hints: Hints) -> Bool {
        switch tree[node].tag {
        // Pages hide these only until a script has run.
        case .html, .body: return false
        case .code: return hints.has(.hidden)
        case .button: if depths.pre > 0 || tree.isCopyButton(node) { return true }
        case .img: if tree.isSpacer(node) { return true }
        case .textarea: if tree[node].firstChild == 0 { return true }
        default: break
        }
        if hints.has(depths.pre > 0 ? .hidden | .copy : .hidden) { return true }
        return hints.has(.renderedMath) && page.hasMathSource(beside: node)
    }

    /// What attributes and the parent's style change about the role of an element's name.
    private mutating func adjustedRole(of node: Node, _ facts: Facts) -> Role {
        switch facts.role {
        case .icon: return isIcon(node) ? .icon : .skip
        case .checkbox:
            if depths.cell > 0 { return .icon }
            return depths.pre == 0 && tree.showsState(node) ? .checkbox : .spaced
        case .player:
            guard depths.pre == 0, depths.control == 0 else { return .skip }
            var url = TextBuffer()
            urls.read(player: node, in: tree, to: &url)
            return url.isEmpty ? .skip : .player
        case .image:
            return facts.hints.has(.math) && !tree.attribute(.alt, of: node).isEmpty ? .math : .image
        default: if depths.pre > 0 { return facts.role }
        }
        if facts.role == .inline || (facts.role == .block && tree[node].tag == .div) {
            if facts.hints.has(.texAttribute) { return .math }
            if facts.hints.has(.table) { return .table }
            if facts.hints.has(.row) { return .block }
        }
        if facts.role != .inline { return page.isListing(node, facts) ? .pre : facts.role }
        return facts.hints.has(.spaced) ? .spaced : .inline
    }

    /// An icon in a link or button names an action, and says nothing about the content.
    private mutating func isIcon(_ node: Node) -> Bool {
        guard depths.pre == 0, depths.control == 0 || depths.cell > 0 else { return false }
        return !tree.label(of: node, isInCell: depths.cell > 0).isEmpty
    }

    /// Adds the styles that reach a node from its parent. An inline element that only a style strikes out is
    /// like `del`.
    @inline(__always)
    private mutating func inheritStyle(_ facts: inout Facts, at node: Node) {
        if facts.hints.has(.struck), facts.role == .inline || facts.role == .strike, depths.pre == 0 {
            facts.role = .strike
            facts.hints -= .struck
        }
        guard node != page.root else { return }
        let links = tree[node]
        facts.hints |=
            page[links.parent].hints
            & (facts.hints.has(.flowing) ? .struck : .struck | .keepsLines | .obfuscated)
        // White space that only lays out the source between blocks is no line.
        if facts.hints.has(.keepsLines), links.isText, facts.contents.isEmpty,
            page[links.previous != 0 ? links.previous : links.parent].role.isBlock
        {
            facts.hints -= .keepsLines
        }
    }

    /// The children of a flex or grid container have boxes of their own.
    private mutating func isBoxed(_ node: Node) -> Bool {
        let links = tree[node]
        guard node != page.root, links.previous != 0, page[links.parent].hints.has(.container) else {
            return false
        }
        return !tree[links.previous].isText && page[links.previous].contents.has(.words)
    }
}

// MARK: After a node's content

extension RolePass {
    @inline(__always)
    private mutating func finalRole(of node: Node) -> Role {
        let facts = page[node]
        let tag = tree[node].tag
        if facts.role == .table { return page.settleTable(node) }
        if node == page.root { return facts.role }
        if depths.pre > 0 || facts.hints.has(.gutter), page.isLineNumber(node, isInCode: depths.pre > 0) {
            return .skip
        }
        if !facts.hasContent, facts.role == .inline || tag == .i,
            facts.hints.has(.labelled | .value) || depths.item > 0, isIcon(node)
        {
            return .icon
        }
        if facts.role == .link ? page.isToolLink(node) : facts.hints.has(.edit) && !facts.contents.has(.block)
        {
            return .skip
        }
        return tag == .noscript && page.isImageFallback(node) ? .skip : facts.role
    }

    /// Stores a node's facts, and adds its contents to its parent's.
    @inline(__always)
    private mutating func finish(_ node: Node, _ facts: Facts) {
        var contents = facts.role == .skip ? [] : facts.contents
        if facts.role > .text { contents |= Self.ownContents(facts, tree[node].tag) }
        if facts.role == .strong { contents -= .plainText }
        page[node] = Facts(role: facts.role, contents: contents, hints: facts.hints)
        guard !contents.isEmpty, node != page.root else { return }
        let parent = tree[node].parent
        contents -= .severalTexts
        if (page[parent].contents & contents).has(.text) { contents |= .severalTexts }
        page[parent].contents |= contents
    }

    @inline(__always)
    private static func ownContents(_ facts: Facts, _ tag: Tag) -> Contents {
        switch facts.role {
        case .image, .player: return .image
        case .math: return .text | .plainText | .words | .math
        case .icon: return .text | .plainText | .words
        case .link: return .link
        case _ where !facts.hasContent: return []
        case .list: return tag == .ol ? .block | .orderedList : .block
        case .heading: return .block | .heading
        case .pre: return .block | .pre
        case .quote: return .block | .quote
        case _ where facts.hints.has(.row | .cell): return facts.hints.has(.headerCell) ? .headerCell : []
        case _ where !facts.role.isBlock: return []
        case _ where tag == .table || facts.role == .table: return .block | .table
        case _ where tag == .th: return .headerCell
        case _ where tag == .td: return facts.hints.has(.codeCell) ? .codeCell : []
        default: return tag.isTablePart || tag == .caption ? [] : .block
        }
    }
}
