internal import CMocraHTML

/// What lies between the latest text and the current node.
///
/// It finds the places where two numbers or words would join, because only a style sheet or an icon keeps
/// them apart. It has to see each node outside code, in document order.
struct Joint {
    private var followsDigit = false
    /// The text ends in two small letters.
    private var followsWord = false
    /// The outermost element that has ended since, and the first that has started after it; 0 if none.
    private var closed: Node = 0
    private var opened: Node = 0
    /// Something is shown in between that has no text.
    private var hasPicture = false

    /// If not, only a text changes anything.
    var isOpen: Bool { followsDigit || followsWord }

    /// Adds hints to a node that has its role.
    @inline(__always)
    mutating func enter(_ node: Node, _ facts: inout Facts, in page: Page) {
        if facts.role == .text {
            let text = page.tree.source(node)
            guard !text.isEmpty else { return }
            if followsDigit, text.first.isDigit {
                facts.hints |= hintsBetweenDigits(in: page)
            } else if closed != 0, opened != 0, beginsOwnField(text, in: page) {
                facts.hints |= .apart
            }
            self = Joint()
            followsDigit = text.last.isDigit
            followsWord = text.last.isLowerASCII && text[orZero: text.count - 2].isLowerASCII
            return
        }
        guard isOpen else { return }
        switch facts.role {
        case _ where facts.role.separates: self = Joint()
        case .image: hasPicture = true
        case .skip: if page.tree[node].tag == .svg { hasPicture = true }
        case .superscript, .subscript:
            if followsDigit { facts.hints |= .afterDigit }
            opened = node
        default: if opened == 0 { opened = node }
        }
    }

    @inline(__always)
    mutating func leave(_ node: Node, in page: Page) {
        guard isOpen else { return }
        if page[node].role.separates {
            self = Joint()
        } else if page[node].hasText {
            closed = node
            opened = 0
        } else if opened == node {
            // An empty element with a class shows an icon or a separator.
            if page.tree[node].tag != .a, page.tree.hasAttribute(.classes, of: node) { hasPicture = true }
            opened = 0
        }
    }

    private func hintsBetweenDigits(in page: Page) -> Hints {
        if hasPicture { return .apart }
        let before = closed != 0 ? page[closed].role : .text
        let after = opened != 0 ? page[opened].role : .text
        switch (before, after) {
        case (.superscript, .superscript), (.subscript, .subscript), (.strike, .strike): return .apart
        case (_, .superscript), (_, .subscript): return []
        case (.inline, .inline): return areRuns(in: page.tree) ? [] : .apart
        // Markdown's own syntax separates these neighbours, so only plain text needs a space between them.
        case (.strike, _), (_, .strike), (.superscript, _), (.subscript, _), (.link, _), (_, .link):
            return .apartInText
        case (.text, _), (_, .text): return []
        default: return before == after ? [] : .apartInText
        }
    }

    /// A card puts a maker, a name and a price into elements of their own, with no space between them. A lone
    /// capital may be a unit or a part of a name, so it stays where it is.
    private func beginsOwnField(_ text: Bytes, in page: Page) -> Bool {
        guard text.first.isDigit || (text.first.isCapital && text[orZero: 1].isLowerASCII) else {
            return false
        }
        return page[opened].role == .inline && page[closed].role != .code && !areRuns(in: page.tree)
    }

    /// Word processors split a sentence, and even a number, into runs that differ only in their inline style.
    private func areRuns(in tree: PageTree) -> Bool {
        if tree[opened].tag == .font || tree[opened].tag == .u { return true }
        if tree.hasAttribute(.classes, of: closed) || tree.hasAttribute(.classes, of: opened) { return false }
        return tree[tree[opened].parent].tag == .p || tree.attribute(.style, of: opened).contains("font")
            || tree.hasAttribute("lang", of: opened)
    }
}
