import MocraFastPath

/// What a step's fields are selected from: the whole page, or one match of `each`.
typealias DeclaredPart = PagePart

extension PagePart {
    /// The text or JSON of a row, and the cost of reading it in bytes.
    var content: (bytes: [UInt8], cost: Int) {
        if case .element(let node) = self {
            let (text, cost) = node.readText()
            return (Array(text.utf8), cost)
        }
        let bytes = if case .value(let node) = self { node.json } else { Array(text.utf8) }
        return (bytes, bytes.count)
    }

    /// The elements of a JSON array; any other part alone.
    var elements: [PagePart] {
        if case .value(let node) = self, node.kind == .array {
            node.elements.map(PagePart.value)
        } else {
            [self]
        }
    }
}

extension PageExpression {
    /// At most `max` values of its matches.
    func values(in part: DeclaredPart, of page: borrowing Response, max: Int = .max) -> [DeclaredValue] {
        page.select(self, in: part, wantsFirst: max == 1).prefix(max).map(DeclaredValue.init)
    }

    /// The absolute URLs that its matches lead to. A match that is no http or https URL is left out.
    func urls(of page: borrowing Response) -> [WebURL] {
        var urls: [WebURL] = []
        for part in page.select(self).flatMap(\.elements) {
            guard let link = Response.link(of: part) else { continue }
            let url =
                if case .element(let node) = part { node.document.resolve(link) } else {
                    resolve(link, on: page)
                }
            if let url { urls.append(url) }
        }
        return urls
    }

    /// Resolves a link that it has matched. A link from a header ignores the page's `<base>`.
    func resolve(_ link: String, on page: borrowing Response) -> WebURL? {
        if case .header = steps[0] { try? WebURL(link, base: page.url) } else { page.resolve(link) }
    }

    /// Its matches as nodes of the page; nil unless it is CSS or XPath alone.
    func selection(of page: borrowing Response) -> HTMLSelection? {
        switch self {
        case .css(let selector): page.document.css(selector)
        case .xpath(let expression): page.document.xpath(expression)
        default: nil
        }
    }

    /// The parts of a page that `each` names.
    func parts(of page: borrowing Response) -> [DeclaredPart] { page.select(self) }
}
