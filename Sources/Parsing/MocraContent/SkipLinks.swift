// Finds the links for keyboard users that stand between a page's headline and its text.
internal import CMocraHTML

extension PageTree {
    /// Only links before the first text of this length are examined, and only a few short ones.
    private static let proseBytesMin = 80
    private static let linksMax = 6
    private static let labelBytesMax = 60

    /// Removes from the content the links that stand alone and lead to another part of the same page, such as
    /// its menu or its search box. A table of contents leads into the content, and stays.
    func dropSkipLinks(from mask: inout [UInt8]) {
        var links: [Node] = []
        var node = next(after: 0)
        while node != 0, links.count < Self.linksMax {
            let isKept = mask[Int(node)] != 0
            if isKept, self[node].isText, source(node).trimmed().count >= Self.proseBytesMin { break }
            if isKept, self[node].tag == .a, mayBeSkipLink(node) { links.append(node) }
            node = isKept ? next(after: node) : next(skipping: node)
        }
        for link in links {
            let target = element(withID: attribute(.href, of: link).dropFirst())
            guard let target, mask[Int(target)] == 0, isNavigation(target) else { continue }
            mask[Int(link)] = 0
            mask[Int(self[link].firstChild)] = 0
        }
    }

    private func mayBeSkipLink(_ link: Node) -> Bool {
        let links = self[link]
        let reference = attribute(.href, of: link)
        guard reference.first == "#", reference.count > 1, links.hasOneChild, self[links.firstChild].isText,
            source(links.firstChild).trimmed().count <= Self.labelBytesMax,
            self[links.parent].tag.headingLevel == nil
        else { return false }
        func hasWords(_ node: Node) -> Bool { self[node].isText && source(node).wordCount > 0 }
        return !hasWords(links.previous) && !hasWords(links.next)
    }

    /// A field, or an element that soon comes to a menu or a form. An empty anchor in the text is neither.
    private func isNavigation(_ target: Node) -> Bool {
        let nodesMax = 60
        var node = target
        for _ in 0..<nodesMax where node != 0 {
            switch self[node].tag {
            case .nav, .form, .input: return true
            case .a where node != target && hasAttribute(.href, of: node): return true
            case _ where self[node].isText && source(node).trimmed().count >= Self.proseBytesMin: return false
            default: node = next(after: node, within: target)
            }
        }
        return false
    }

    private func element(withID identifier: Bytes) -> Node? {
        (1..<Node(count)).first {
            self[$0].hasAttributes && attribute(.id, of: $0).isIdentical(with: identifier)
        }
    }
}
