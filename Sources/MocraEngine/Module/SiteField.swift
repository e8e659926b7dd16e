/// A field of a page's item, found by a CSS selector, an XPath expression, a JSONPath query or a regular
/// expression.
public struct SiteField: Sendable {
    public let name: String
    private let expression: PageExpression
    /// Whether the value is an array of all matches. Otherwise it is the first match, or null.
    private let takesAll: Bool

    /// An invalid field definition.
    public struct Fault: Error, Sendable, CustomStringConvertible {
        public let description: String
    }

    /// Parses `price=css:.price::text` for the first match, or `links[]=css:a::attr(href)` for all. The other
    /// prefixes are `xpath:`, `json:`, `regex:`, `js:`, `header:`, `rel:` and `response:`, and `>>` chains
    /// expressions.
    ///
    /// Errors: `Fault`, which describes the error and the expected form.
    public init(_ text: String) throws(Fault) {
        let equals = text.firstIndex(of: "=") ?? text.endIndex
        let rest = text[equals...].dropFirst()
        let kind = rest.prefix { $0 != ":" }
        var name = text[..<equals]
        takesAll = name.hasSuffix("[]")
        if takesAll { name.removeLast(2) }
        let found: PageExpression?
        do throws(ExtractionError) {
            found = try PageExpression(kind, String(rest.dropFirst(kind.count + 1)))
        } catch {
            throw Fault(description: "\(name): \(error)")
        }
        guard let found else {
            throw Fault(
                description: "\(text): give NAME=css:SELECTOR, NAME=xpath:EXPRESSION, NAME=json:PATH,"
                    + " NAME=regex:PATTERN, NAME=js:VARIABLE, NAME=header:NAME, NAME=rel:TYPE or"
                    + " NAME=response:PATH, and NAME[]=… for all matches")
        }
        expression = takesAll ? found.includingEmptyCells : found
        let isName = !name.isEmpty && name.allSatisfy { $0.isLetter || $0.isNumber || "_-".contains($0) }
        guard isName, !SiteItem.names.contains(String(name)) else {
            throw Fault(
                description: "\(text): the name must consist of letters, digits, _ and -, and differ from"
                    + " the built-in fields: \(SiteItem.names.sorted().joined(separator: ", "))")
        }
        self.name = String(name)
    }

    /// The name in a field definition, even in an invalid one.
    public static func name(in text: String) -> String {
        let name = text.prefix { $0 != "=" }
        return String(name.hasSuffix("[]") ? name.dropLast(2) : name)
    }

    /// The field's matches in a page. There are none if the expression does not suit its content type.
    func value(in page: borrowing Response) -> SiteFieldValue {
        guard applies(to: page) else { return SiteFieldValue(name: name, takesAll: takesAll, values: []) }
        let parts = page.select(expression, wantsFirst: !takesAll).prefix(takesAll ? .max : 1)
        let values = parts.map { part -> SiteFieldValue.Value in
            if case .value(let node) = part { .json(node.json) } else { .text(part.text) }
        }
        return SiteFieldValue(name: name, takesAll: takesAll, values: values)
    }

    var readsMarkup: Bool { expression.readsMarkup }

    /// Whether it describes the response and not its body, and so also suits a redirect or an error.
    var readsFacts: Bool {
        if case .response = expression.steps[0] { true } else { false }
    }

    var readsBody: Bool {
        switch expression.steps[0] {
        case .header, .response: false
        default: true
        }
    }

    private func applies(to page: borrowing Response) -> Bool {
        switch expression.steps[0] {
        case .css, .xpath: return page.isMarkup
        // Invalid JSON is an error only if the response is declared as JSON.
        case .json:
            let type: ContentType? = page.contentType
            return type?.isJSON == true || type?.isJSONLines == true || page.isUndeclaredJSON
        case .regex, .js: return page.contentType?.isText ?? true
        case .header, .rel, .response, .chain: return true
        }
    }
}

extension [SiteField] {
    /// The values of the `response:` fields, for a response that is not parsed as a page.
    func facts(of response: borrowing Response) -> [SiteFieldValue] {
        var values: [SiteFieldValue] = []
        for field in self where field.readsFacts { values.append(field.value(in: response)) }
        // A chained selector that fails leaves its field null. The item reports the response's own problem.
        if !values.isEmpty { _ = response.takeExtractionFault() }
        return values
    }
}

extension SitePage {
    var traits: StepTraits {
        Self.readsTree(fields: fields, features: features)
            ? [.followsEveryLink, .readsTree] : .followsEveryLink
    }

    static func readsTree(fields: [SiteField], features: SiteFeatures?) -> Bool {
        features?.content != nil || fields.contains(where: \.readsMarkup)
    }
}

/// The extracted value of a `SiteField`.
struct SiteFieldValue: Sendable {
    enum Value: Sendable {
        case text(String)
        /// As JSON, so that a number stays one, with all its digits.
        case json([UInt8])
    }

    let name: String
    let takesAll: Bool
    let values: [Value]

    var isFound: Bool { !values.isEmpty }

    func write(to writer: inout JSONWriter) {
        writer.key(name)
        if takesAll { writer.beginArray() } else if values.isEmpty { writer.null() }
        for value in values {
            switch value {
            case .text(let text): writer.string(text)
            case .json(let json): writer.raw(json.span)
            }
        }
        if takesAll { writer.endArray() }
    }
}
