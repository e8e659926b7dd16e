// The four ways to ask a page, as a person names them. Must not know what the answer is for.

/// An expression in one of the languages that pages are asked in.
package enum PageExpression: Sendable {
    case css(HTMLSelector)
    case xpath(XPathExpression)
    case json(JSONPath)
    case regex(TextPattern)

    /// Their names, as commands and files have them.
    package static let languages = ["css", "xpath", "json", "regex"]

    /// Nil for a language that there is not.
    ///
    /// Errors: `ExtractionError.selector`.
    package init?(_ language: some StringProtocol, _ text: String, namespaces: [String: String] = [:])
        throws(ExtractionError)
    {
        switch language {
        case "css": self = .css(try HTMLSelector(text))
        case "xpath": self = .xpath(try XPathExpression(text, namespaces: namespaces))
        case "json": self = .json(try JSONPath(text))
        case "regex": self = .regex(try TextPattern(text))
        default: return nil
        }
    }
}

extension PageExpression: CustomStringConvertible {
    /// As `css "h1"`.
    package var description: String {
        switch self {
        case .css(let selector): "css \(selector.description.debugDescription)"
        case .xpath(let expression): "xpath \(expression.description.debugDescription)"
        case .json(let path): "json \(path.description.debugDescription)"
        case .regex(let pattern): "regex \(pattern.description.debugDescription)"
        }
    }
}
