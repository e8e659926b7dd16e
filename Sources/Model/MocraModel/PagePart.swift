import MocraFastPath

/// What a selector is applied to, and what it yields.
package enum PagePart: Sendable {
    case page
    /// An element, a text node, an attribute or a value that XPath computed.
    case element(HTMLNode)
    case value(JSONNode)
    case match(TextMatch)
    /// A header field's value, or a link's URL.
    case text(String)

    /// The part's text. Empty for `.page`.
    package var text: String {
        switch self {
        case .page: ""
        case .element(let node): node.meteredText
        case .value(let node): node.text
        case .match(let match): match.value
        case .text(let text): text
        }
    }

    /// The element or text node that `text` is taken from.
    package var textOrigin: TextOrigin? {
        switch self {
        case .element(let node): node.textOrigin
        case .match(let match): match.origin
        case .page, .value, .text: nil
        }
    }

    /// Like `text`, but a `script` element keeps its white space.
    fileprivate var source: String {
        if case .element(let node) = self, node.isElement, node.name == "script" {
            node.writtenText
        } else {
            text
        }
    }
}

extension Response {
    /// The matches of a selector in a part of the page.
    ///
    /// - Parameter wantsFirst: Only the first match is needed, and the others may be missing.
    package func select(_ expression: PageExpression, in part: PagePart = .page, wantsFirst: Bool = false)
        -> [PagePart]
    {
        guard case .chain(let steps) = expression else {
            return apply(expression, to: part, isChained: false, wantsFirst: wantsFirst)
        }
        var parts = [part]
        for (index, step) in steps.enumerated() {
            let wantsFirst = wantsFirst && index == steps.count - 1
            parts = apply(step, to: parts, isChained: index > 0, wantsFirst: wantsFirst)
        }
        return parts
    }

    /// The first match of a selector in a part of the page.
    package func first(_ expression: PageExpression, in part: PagePart = .page) -> PagePart? {
        first(expression, in: part, isChained: false)
    }

    private func first(_ step: PageExpression, in part: PagePart, isChained: Bool) -> PagePart? {
        switch step {
        case .css(let selector): markup(of: part, isChained: isChained)?.first(selector).map(PagePart.element)
        case .xpath(let expression):
            markup(of: part, isChained: isChained)?.first(expression).map(PagePart.element)
        case .json(let path):
            if case .value(let node) = part {
                node.first(path).map(PagePart.value)
            } else {
                json(path, in: part).nodes.first.map(PagePart.value)
            }
        default: apply(step, to: part, isChained: isChained, wantsFirst: true).first
        }
    }

    private static let sourceEscapes: KeyValuePairs = [
        #"\/"#: "/", #"\u002F"#: "/", #"\u002f"#: "/", #"\u0026"#: "&", "&amp;": "&",
    ]

    /// Where a match leads, as written: an element's `href` or `src`, or the text of any other match.
    package static func link(of part: PagePart) -> String? {
        switch part {
        case .element(let node): node.link
        case .value(let node) where node.isNull: nil
        // A pattern sees the page's source, where a link is escaped for HTML or for a script.
        case .match(let match):
            sourceEscapes.reduce(match.value) { $0.replacing($1.key, with: $1.value) }.asLink
        default: part.text.asLink
        }
    }

    private func apply(_ step: PageExpression, to parts: [PagePart], isChained: Bool, wantsFirst: Bool)
        -> [PagePart]
    {
        // The parts are parsed as JSON together, so that an invalid one is skipped if another is valid.
        if isChained, case .json(let path) = step, let found = json(path, inAll: parts) {
            return found.nodes.map(PagePart.value)
        }
        var found: [PagePart] = []
        var seen: Set<HTMLNode> = []
        for part in parts where found.isEmpty || !wantsFirst {
            var matches = apply(step, to: part, isChained: isChained, wantsFirst: wantsFirst)
            if isChained, matches.isEmpty, step.readsMarkup, case .element(let node) = part,
                node.holdsMarkupAsText
            {
                matches = apply(step, to: .text(node.writtenText), isChained: true, wantsFirst: wantsFirst)
            }
            guard parts.count > 1 else { return matches }
            found += matches.filter { match in
                guard case .element(let node) = match, !node.isComputed else { return true }
                return seen.insert(node).inserted
            }
        }
        return found
    }

    private func apply(_ step: PageExpression, to part: PagePart, isChained: Bool, wantsFirst: Bool)
        -> [PagePart]
    {
        switch (step, part) {
        case (.css, _) where wantsFirst, (.xpath, _) where wantsFirst, (.json, _) where wantsFirst:
            return first(step, in: part, isChained: isChained).map { [$0] } ?? []
        case (.css(let selector), _):
            return markup(of: part, isChained: isChained)?.css(selector).nodes.map(PagePart.element) ?? []
        case (.xpath(let expression), _):
            return markup(of: part, isChained: isChained)?.xpath(expression).nodes.map(PagePart.element) ?? []
        case (.json(let path), _): return json(path, in: part).nodes.map(PagePart.value)
        case (.regex(let pattern), _):
            let matches =
                if case .page = part { regex(pattern) } else {
                    TextMatches(
                        pattern, in: [Array((isChained ? part.source : part.text).utf8)], faults: facts.faults
                    )
                }
            return (wantsFirst ? matches.firstMatch.map { [$0] } ?? [] : Array(matches)).map { match in
                var match = match
                match.origin = part.textOrigin
                return .match(match)
            }
        case (.js(let name), .page): return js(name, wantsFirst: wantsFirst).nodes.map(PagePart.value)
        case (.js(let name), _):
            var scripts = [part.source]
            if case .element(let node) = part, node.isElement, node.name != "script" {
                scripts = node.css("script").map(\.writtenText)
            }
            return JSONSelection(js: name, in: scripts, wantsFirst: wantsFirst, faults: facts.faults).nodes
                .map(PagePart.value)
        case (.header(let name), _): return headers(name).map(PagePart.text)
        case (.rel(let type), _): return links(rel: type).map { .text($0.url.href) }
        case (.response(let path), _):
            return json(path, in: .text(ResponseFacts(download).text)).nodes.map(PagePart.value)
        case (.chain, _): return select(step, in: part, wantsFirst: wantsFirst)
        }
    }

    /// Where CSS and XPath start. Text is parsed as HTML, except that a field of `each` sees the element of a
    /// text node or attribute.
    private func markup(of part: PagePart, isChained: Bool) -> HTMLNode? {
        switch part {
        case .page: document.root
        case .element(let node) where node.isElement || !isChained: node
        case .value(let node) where node.kind != .string: nil
        default: fragment(part.text).root
        }
    }

    private func json(_ path: JSONPath, in part: PagePart) -> JSONSelection {
        switch part {
        case .page: json(path)
        case .element(let node): node.json(path.description)
        case .value(let node): node.json(path)
        case .match, .text: JSONSelection(path.description, inTexts: [part.text], faults: facts.faults)
        }
    }

    /// Parses all parts as JSON and applies `path`. Returns nil if a part is a JSON value other than a
    /// string, which needs no parsing.
    private func json(_ path: JSONPath, inAll parts: [PagePart]) -> JSONSelection? {
        let nodes = parts.compactMap { part -> HTMLNode? in
            if case .element(let node) = part { node } else { nil }
        }
        if !nodes.isEmpty { return HTMLSelection(nodes, faults: facts.faults).json(path.description) }
        let texts = parts.compactMap { part -> String? in
            if case .value(let node) = part, node.kind != .string { nil } else { part.text }
        }
        guard texts.count == parts.count else { return nil }
        return JSONSelection(path.description, inTexts: texts, faults: facts.faults)
    }
}
