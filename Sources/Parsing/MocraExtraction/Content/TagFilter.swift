internal import CMocraHTML
import MocraFastPath

/// Narrows a page's content to some elements, and removes others.
package struct TagFilter: Sendable {
    private let included: HTMLSelector?
    private let excluded: HTMLSelector?

    package init(included: HTMLSelector? = nil, excluded: HTMLSelector? = nil) {
        (self.included, self.excluded) = (included, excluded)
    }

    /// Whether it chooses the content, so that the selection of main content is not needed.
    package var includes: Bool { included != nil }

    /// The absolute targets of the links that pass the filter. Nil if it filters nothing.
    package func linkTargets(in document: HTMLDocument) -> Set<String>? {
        guard included != nil || excluded != nil else { return nil }
        var keep = [UInt8](repeating: 1, count: document.nodeCount)
        apply(to: &keep, in: document)
        var targets: Set<String> = []
        var number = document.node(0).first_child
        while number != 0 {
            guard keep[Int(number)] != 0 else {
                number = document.node(skipping: number)
                continue
            }
            if !document.node(number).is_text,
                let link = document.attribute("href", of: number) ?? document.attribute("src", of: number),
                let url = document.resolve(link)
            {
                targets.insert(url.href)
            }
            number = document.node(behind: number)
        }
        return targets
    }

    /// Sets `keep`, which has one byte per node, to 0 for the nodes that the filter removes. Complexity:
    /// linear in the page.
    func apply(to keep: inout [UInt8], in document: HTMLDocument) {
        if let included {
            let isWanted = Self.withRelatives(document.css(included).nodes, in: document, count: keep.count)
            for index in keep.indices where !isWanted[index] { keep[index] = 0 }
        }
        if let excluded {
            for node in document.css(excluded).nodes where node.isElement { keep[Int(node.number)] = 0 }
        }
    }

    /// Marks the nodes, their descendants and their ancestors.
    private static func withRelatives(_ nodes: [HTMLNode], in document: HTMLDocument, count: Int) -> [Bool] {
        var isMarked = [Bool](repeating: false, count: count)
        var pending = nodes.filter(\.isElement).map(\.number)
        while let number = pending.popLast() {
            guard !isMarked[Int(number)] else { continue }
            isMarked[Int(number)] = true
            var child = document.node(number).first_child
            while child != 0 {
                pending.append(child)
                child = document.node(child).next
            }
        }
        for node in nodes where node.isElement {
            var parent = document.node(node.number).parent
            while !isMarked[Int(parent)] {
                isMarked[Int(parent)] = true
                parent = document.node(parent).parent
            }
        }
        isMarked[0] = true
        return isMarked
    }
}
