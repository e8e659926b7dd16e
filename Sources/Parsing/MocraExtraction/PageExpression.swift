/// A selector in any of the languages, as commands and module files write it.
package enum PageExpression: Sendable {
    case css(HTMLSelector)
    case xpath(XPathExpression)
    case json(JSONPath)
    case regex(TextPattern)
    /// The values that scripts assign to this name.
    case js(String)
    /// The response's header fields with this lowercase name.
    case header(String)
    /// The URLs of the page's links with this relation.
    case rel(String)
    /// A query of the response's headers, address, protocol and certificate.
    case response(JSONPath)
    /// Two or more selectors, each applied to the matches of the one before.
    case chain([PageExpression])

    /// The names of the selector languages, as written in commands and module files.
    package static let languages = ["css", "xpath", "json", "regex", "js", "header", "rel", "response"]

    private static let link = TextPattern(literal: #"\s+>>\s*(\#(languages.joined(separator: "|"))):"#)

    /// `text` may continue with further selectors: `script >> json:$.id`. Nil for an unknown language.
    ///
    /// Errors: `ExtractionError.selector`.
    package init?(_ language: some StringProtocol, _ text: String, namespaces: [String: String] = [:])
        throws(ExtractionError)
    {
        var steps: [PageExpression] = []
        var (language, rest) = (String(language), text)
        while let match = Self.link.firstMatch(in: rest), let range = rest.firstRange(of: match.text) {
            guard let step = try Self.step(language, String(rest[..<range.lowerBound]), namespaces) else {
                return nil
            }
            guard !["header", "rel", "response"].contains(match.value) else {
                let offset = text.count - rest[range.upperBound...].count - match.value.count - 1
                throw .selector(text, offset: offset, reason: "\(match.value): can only start a chain")
            }
            steps.append(step)
            (language, rest) = (match.value, String(rest[range.upperBound...]))
        }
        guard let last = try Self.step(language, rest, namespaces) else { return nil }
        self = steps.isEmpty ? last : .chain(steps + [last])
    }

    private static func step(
        _ language: String, _ text: String, _ namespaces: [String: String]
    ) throws(ExtractionError) -> PageExpression? {
        switch language {
        case "css": .css(try HTMLSelector(text))
        case "xpath": .xpath(try XPathExpression(text, namespaces: namespaces))
        case "json": .json(try JSONPath(text))
        case "regex": .regex(try TextPattern(text))
        case "js": .js(try name(text, punctuation: "_$.", example: "window.__STATE__"))
        case "header": .header(try name(text, punctuation: "!#$%&'*+-.^_`|~", example: "etag").lowercased())
        case "rel": .rel(try name(text, punctuation: "-_.=:/", example: "canonical or hreflang=de"))
        case "response": .response(try JSONPath(text))
        default: nil
        }
    }

    private static func name(
        _ text: String, punctuation: String, example: String
    ) throws(ExtractionError) -> String {
        let name = text[...].trimmed
        let valid = name.prefix { $0.isLetter || $0.isNumber || punctuation.contains($0) }
        guard !name.isEmpty, valid.count == name.count else {
            throw .selector(text, offset: valid.count, reason: "expected a name, such as \(example)")
        }
        return String(name)
    }

    /// The selectors of a chain, or else this one.
    package var steps: [PageExpression] { if case .chain(let steps) = self { steps } else { [self] } }

    package var readsMarkup: Bool {
        switch steps[0] {
        case .css, .xpath: true
        default: false
        }
    }

    /// Whether it selects the same from every part of a page.
    package var isPageLevel: Bool {
        switch steps[0] {
        case .header, .rel, .response: true
        case .xpath(let expression): expression.isAbsolute
        default: false
        }
    }

    /// For lists: `td::text` also selects the empty cells, which have no text node.
    package var includingEmptyCells: PageExpression {
        guard case .css(let selector)? = steps.last else { return self }
        let last = PageExpression.css(selector.includingEmptyCells)
        return steps.count == 1 ? last : .chain(steps.dropLast() + [last])
    }
}

extension PageExpression: CustomStringConvertible {
    /// The language and the quoted selector, such as `css "h1"`.
    package var description: String {
        switch self {
        case .css(let selector): "css \(selector.description.debugDescription)"
        case .xpath(let expression): "xpath \(expression.description.debugDescription)"
        case .json(let path): "json \(path.description.debugDescription)"
        case .regex(let pattern): "regex \(pattern.description.debugDescription)"
        case .js(let name): "js \(name.debugDescription)"
        case .header(let name): "header \(name.debugDescription)"
        case .rel(let type): "rel \(type.debugDescription)"
        case .response(let path): "response \(path.description.debugDescription)"
        case .chain(let steps): steps.map(\.description).joined(separator: " >> ")
        }
    }
}
