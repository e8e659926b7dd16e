// Recognizes code blocks that are no `pre` element, their line numbers and their language.
internal import CMocraHTML

extension Page {
    /// White space and a few anchors may come before a listing's first line.
    private static let leadingNodesMax = 4

    /// Whether an element that is not in a code block, and whose parent has its facts, is one.
    @inline(__always)
    func isListing(_ node: Node, _ facts: Facts) -> Bool {
        if facts.role == .code {
            return facts.hints.contains(.preformatted | .ownLine) || isCodeParagraph(node)
        }
        guard facts.role == .block, node != root, tree[node].tag == .div || tree[node].tag == .p else {
            return false
        }
        if facts.hints.contains(.preformatted | .listing) { return true }
        // SyntaxHighlighter names the cell around the lines' container.
        return (facts.hints | self[tree[node].parent].hints).has(.listing) && startsWithLine(node)
    }

    /// For an element whose descendants have their facts.
    @inline(never)
    func isLineNumber(_ node: Node, isInCode: Bool) -> Bool {
        let facts = self[node]
        guard !facts.contents.has(.words | .image), facts.role != .code else { return false }
        if isInCode, facts.role != .pre {
            // A number directly before a block is a line number, even without a class that says so.
            let leads = facts.role == .inline && tree[tree[node].next].tag == .div
            return facts.hints.has(.gutter) || (facts.hasText && (leads || facts.hints.has(.unselectable)))
        }
        guard facts.hints.has(.gutter) else { return false }
        // Some highlighters also put the gutter's class on the code, or on what surrounds it.
        if facts.role == .pre { return tree[part(after: node)].tag == .pre }
        if facts.contents.has(.pre), tree[node].tag != .td { return false }
        return isBesideCode(node)
    }

    /// The next sibling that is not white space; 0 if none.
    private func part(after node: Node) -> Node {
        let next = tree[node].next
        return tree.isBlank(next) ? tree[next].next : next
    }

    private func startsWithLine(_ node: Node) -> Bool {
        var children = tree.children(of: node)
        for _ in 0..<Self.leadingNodesMax {
            guard let child = children.next(), !tree[child].isText || tree.isBlank(child) else {
                return false
            }
            if !tree[child].isText, tree.hints(of: child).has(.line) { return true }
        }
        return false
    }

    /// A `code` element of several lines that is all of its paragraph.
    private func isCodeParagraph(_ node: Node) -> Bool {
        let parent = tree[tree[node].parent].tag
        guard parent == .p || parent == .div || parent == .figure else { return false }
        var previous = tree[node].previous
        if tree.isBlank(previous) { previous = tree[previous].previous }
        guard previous == 0, part(after: node) == 0 else { return false }
        var children = tree.children(of: node)
        while let child = children.next() {
            let links = tree[child]
            if links.tag == .br, links.next != 0 { return true }
            guard parent != .p, links.isText else { continue }
            let text =
                links.next == 0 || links.previous == 0 ? tree.source(child).trimmed() : tree.source(child)
            if text.contains(byte: "\n") { return true }
        }
        return startsWithLine(node)
    }

    /// A class such as "gutter" also serves layouts, so outside code it counts only next to code.
    private func isBesideCode(_ node: Node) -> Bool {
        if self[tree[node].parent].contents.has(.pre) { return true }
        var next = part(after: node)
        for _ in 0..<Self.leadingNodesMax where next != 0 && !tree[next].isText {
            if tree[next].tag == .pre || tree[next].tag == .code { return true }
            if tree.hints(of: next).has(.listing | .codeCell | .line) { return true }
            next = tree[next].firstChild
            if tree.isBlank(next) { next = tree[next].next }
        }
        return false
    }
}

// MARK: Language

extension Page {
    /// The language of a code block, in ASCII letters, digits and "+#._-". Empty if the page names none.
    @_lifetime(copy self)
    func language(ofCode block: Node) -> Bytes {
        let wrappersMax = 10
        let wrapperMarkupBytesMax = 1024
        var name = Bytes()
        if let code = tree.children(of: block).first(where: { tree[$0].tag == .code }) {
            name = language(namedBy: code, isCode: true)
        }
        if name.isEmpty { name = language(namedBy: block, isCode: true) }
        var node = block
        for depth in 0..<wrappersMax where name.isEmpty && node != root {
            node = tree[node].parent
            // The parent may also hold a title. Wrappers further out count only if they hold nothing else.
            if depth > 0, self[node].contents.has(.severalTexts) { break }
            if tree[node].tag == .body || tree.markup(node).count > wrapperMarkupBytesMax { break }
            name = language(namedBy: node, isCode: false)
        }
        return name
    }

    /// `isCode` is false for a wrapper, where "lang" is more likely to name a human language.
    @_lifetime(copy self)
    private func language(namedBy node: Node, isCode: Bool) -> Bytes {
        var name = tree.attribute("data-language", of: node)
        if name.isEmpty, isCode { name = tree.attribute("data-lang", of: node) }
        if !name.isEmpty { return name.checkedLanguage() }
        var classes = tree.attribute(.classes, of: node)
        var rest = classes
        while case let word = rest.takeWord(), !word.isEmpty {
            if word.equals("brush:") || (isCode && word.equals("sourcecode")) {
                return rest.takeWord().checkedLanguage()
            }
            var length = word.prefixLength(among: [
                "language-", "highlight-source-", "highlight-text-", "highlight-", "brush:",
            ])
            if length == nil, isCode { length = word.prefixLength(among: ["lang-", "lang:"]) }
            if let length { return word.dropFirst(length).checkedLanguage() }
        }
        // Older versions of highlight.js write the bare name beside their own.
        let first = classes.takeWord()
        let second = classes.takeWord()
        if first.equals("hljs") { return second.checkedLanguage() }
        if second.equals("hljs") { return first.checkedLanguage() }
        // GitHub's Markdown renderer writes <pre lang>.
        if isCode { name = tree.attribute("lang", of: node) }
        return name.equals("en") || name.hasPrefix("en-") ? Bytes() : name.checkedLanguage()
    }
}

extension Span<UInt8> {
    @_lifetime(copy self)
    fileprivate func checkedLanguage() -> Bytes {
        let name = last == ";" ? dropLast() : self
        guard name.count <= 32, !name.equals(anyOf: ["none", "default", "undefined"]),
            name.length(while: { $0.isAlphanumeric || $0.isOne(of: "+#._-") }) == name.count
        else { return Bytes() }
        return name
    }
}
