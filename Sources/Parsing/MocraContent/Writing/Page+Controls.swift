// Recognizes what is on a page but is no content: its controls, and the copies of images and formulas.
internal import CMocraHTML

extension PageTree {
    func isCopyButton(_ node: Node) -> Bool {
        let classes = attribute(.classes, of: node)
        return source(self[node].firstChild).trimmed().equals(anyOf: ["copy", "copy code"])
            || classes.contains("clipboard") || (classes.contains("copy") && !classes.contains("copyright"))
            || attribute(.ariaLabel, of: node).hasPrefix("copy ")
    }

    /// A tracking pixel or spacer, unless it stands in for an image that loads later.
    func isSpacer(_ image: Node) -> Bool {
        guard let width = number(.width, of: image), width < 2, let height = number(.height, of: image),
            height < 2
        else { return false }
        return !hasAttribute(.dataSrc, of: image)
    }

    /// Pages also open their menus and tabs with checkboxes and radio buttons, which stand in no line of
    /// text.
    func showsState(_ checkbox: Node) -> Bool {
        let links = self[checkbox]
        if self[links.next].isText, !isBlank(links.next) { return true }
        return self[links.parent].tag == .li || isInParagraph(checkbox)
            || hasAttribute("disabled", of: checkbox)
            || (source(links.parent).equals("label") && links.next != 0)
    }

    private func isInParagraph(_ node: Node) -> Bool {
        let wrappersMax = 4
        var node = node
        for _ in 0..<wrappersMax where node != 0 {
            node = self[node].parent
            if self[node].tag == .p || self[node].tag == .dd { return true }
            if self[node].tag.isBlock { break }
        }
        return false
    }

    /// A link to a place on a page whose whole text is a sign such as the pilcrow.
    fileprivate func isPermalink(_ link: Node) -> Bool {
        var node = link
        for _ in 0..<3 where self[node].hasOneChild { node = self[node].firstChild }
        guard self[node].isText, source(node).count <= 64 else { return false }
        var sign = text(node).trimmed()
        if sign.count > 2, sign.hasSuffix("\u{a0}") { sign = sign.dropLast(2) }
        switch sign {
        case "#", "¶", "§", "\u{200b}", "\u{2693}", "\u{25c6}", "\u{f0c1}", "\u{1f517}":
            return attribute(.href, of: link).contains(byte: "#")
        default: return false
        }
    }

    fileprivate func hasLetters(_ node: Node) -> Bool {
        self[node].isText && source(node).firstIndex { $0.isLetter || $0 >= 0xc3 } != nil
    }
}

extension Page {
    /// Whether a link is a permalink mark or leads to an editor.
    func isToolLink(_ link: Node) -> Bool { tree.isPermalink(link) || isEditLink(link) }

    /// Whether a `noscript` element is the copy of a lazily loaded image.
    func isImageFallback(_ node: Node) -> Bool {
        var previous = tree[node].previous
        if previous != 0, self[previous].contents.isEmpty { previous = tree[previous].previous }
        return previous != 0 && self[previous].role == .image && !self[node].hasText
            && !tree.reference(ofImage: previous).isEmpty
    }

    /// KaTeX puts the source before the rendered formula, and MathJax 2 puts it in a script after it.
    func hasMathSource(beside node: Node) -> Bool {
        let siblingsMax = 4
        let previous = tree[node].previous
        if previous != 0, self[previous].contents.has(.math),
            tree.attribute(.classes, of: node).contains("katex")
        {
            return true
        }
        var next = tree[node].next
        for _ in 0..<siblingsMax where next != 0 {
            if tree[next].tag == .script { return tree.role(ofElement: next) == .math }
            next = tree[next].next
        }
        return false
    }

    /// A link to a wiki's or a repository's editor, unless it is a part of a sentence. Long labels and URLs
    /// are not examined.
    private func isEditLink(_ link: Node) -> Bool {
        let links = tree[link]
        let label = tree.source(links.lastChild)
        guard tree[links.lastChild].isText, label.count <= 64 else { return false }
        let isInHeading = self[links.parent].role == .heading && links.previous != 0
        guard isInHeading || !tree.hasLetters(links.previous), !tree.hasLetters(links.next) else {
            return false
        }
        let saysEdit = Self.offersEditing(label)
        guard saysEdit || isInHeading else { return false }
        let url = tree.attribute(.href, of: link)
        // A wiki links the name of a missing page to its editor.
        guard url.count <= 512, !url.contains("redlink=") else { return false }
        // In another language, only the URL shows that the link edits the heading's section.
        guard saysEdit || url.contains("section=") else { return false }
        return url.contains(anyOf: ["action=edit", "do=edit"])
            || (saysEdit && url.contains(anyOf: ["/edit/", "/_edit"]))
    }

    /// Whether a label offers to edit the page itself, and not some other document.
    private static func offersEditing(_ label: Bytes) -> Bool {
        var rest = label.trimmed()
        _ = rest.take("[")
        guard rest.take("edit") else { return false }
        return rest.isEmpty
            || rest.hasPrefix(anyOf: [
                "]", " on ", " in ", " page", " source", " section", " this page", " this section",
                " this article",
            ])
    }
}
