import MocraFastPath

/// The links that a `paginate` selector matches. Besides "next", they may be "previous" and page numbers.
struct PagerLinks {
    /// A URL as its numbers and the text around them.
    private struct Position {
        let shape: [Substring]
        let numbers: [Int]

        init(_ url: WebURL) {
            let text = url.href
            shape = text.split { $0.isASCII && $0.isNumber }
            numbers = text.split { !($0.isASCII && $0.isNumber) }.map { Int($0) ?? .max }
        }

        /// The first number in which another URL of the same shape differs, and by how much.
        func step(to other: Position) -> (value: Int, distance: Int)? {
            guard shape == other.shape, numbers.count == other.numbers.count else { return nil }
            return zip(numbers, other.numbers).first { $0 != $1 }.map { ($1, $1 - $0) }
        }
    }

    private let links: [(node: HTMLNode, url: WebURL)]

    init(_ selection: HTMLSelection, where isLink: (WebURL) -> Bool) {
        let base = selection.nodes.first?.document.baseURL
        links = selection.nodes.compactMap { node in
            guard let url = node.link.flatMap({ node.document.resolve($0, against: base) }), isLink(url)
            else { return nil }
            return (node, url)
        }
    }

    var isEmpty: Bool { links.isEmpty }

    /// Nil if the links only lead to earlier pages.
    ///
    /// - Parameter number: The page's place in the list, starting at 1.
    func next(after page: WebURL, number: Int, previous: WebURL?, canonical: (WebURL) -> WebURL) -> WebURL? {
        guard links.contains(where: { $0.url != links[0].url }) else { return links.first?.url }
        let others = links.filter { canonical($0.url) != previous }
        let isNext = { (node: HTMLNode) in
            node["rel"]?.lowercased().split(whereSeparator: \.isWhitespace).contains("next") == true
        }
        if let marked = others.first(where: { isNext($0.node) }) { return marked.url }
        let position = Position(page)
        let steps = others.compactMap { link in
            position.step(to: Position(canonical(link.url))).map { (url: link.url, step: $0) }
        }
        let lastStep = previous.flatMap { Position($0).step(to: position)?.distance }
        // Some lists count down. After a first page without a number, only a link to 0 or 1 rules that out.
        let countsUp = number == 1 || steps.contains { $0.step.value <= 1 }
        if let direction = lastStep?.signum() ?? (countsUp ? 1 : nil) {
            let ahead = steps.filter { $0.step.distance.signum() == direction }
            let nearest = ahead.min { $0.step.distance.magnitude < $1.step.distance.magnitude }
            // Page numbers and offsets count in equal steps. Cursors and dates may not.
            if let nearest, lastStep == nil || lastStep == nearest.step.distance { return nearest.url }
            let differsOnce: Bool = others.allSatisfy { link in
                zip(position.numbers, Position(canonical(link.url)).numbers).count { $0 != $1 } == 1
            }
            if lastStep == 1, ahead.isEmpty, steps.count == others.count, differsOnce { return nil }
        }
        // A first page without a number in its URL may link to itself as "1".
        return (others.first { number > 1 || $0.node.text != "1" } ?? links[0]).url
    }
}
