// What the site module takes from a page beside the usual: a name and an expression. Must not know a page.

/// A field of a page's item, found by a CSS selector, an XPath expression, a JSONPath query or a regular
/// expression.
public struct SiteField: Sendable {
    public let name: String
    private let expression: PageExpression
    /// All matches, in an array; else the first one, or null.
    private let takesAll: Bool

    /// An invalid field definition.
    public struct Fault: Error, Sendable, CustomStringConvertible {
        public let description: String
    }

    /// Reads `price=css:.price::text` for the first match, or `links[]=css:a::attr(href)` for all; `xpath:`,
    /// `json:`, `regex:`, `js:`, `header:` and `rel:` beside `css:`, and chains with `>>`.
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
                    + " NAME=regex:PATTERN, NAME=js:VARIABLE, NAME=header:NAME or NAME=rel:TYPE,"
                    + " and NAME[]=… for all matches")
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

    /// What a page has of it. What is no HTML, or no JSON, has nothing of what is looked for there.
    func value(in page: borrowing Response) -> SiteFieldValue {
        guard applies(to: page) else { return SiteFieldValue(name: name, takesAll: takesAll, values: []) }
        let parts = page.select(expression, wantsFirst: !takesAll).prefix(takesAll ? .max : 1)
        let values = parts.map { part -> SiteFieldValue.Value in
            if case .value(let node) = part { .json(node.json) } else { .text(part.text) }
        }
        return SiteFieldValue(name: name, takesAll: takesAll, values: values)
    }

    private func applies(to page: borrowing Response) -> Bool {
        let type = page.contentType
        switch expression.steps[0] {
        case .css, .xpath: return page.isMarkup
        // One that is said to be JSON and is not has a fault; any other has nothing.
        case .json: return type?.isJSON == true || type?.isJSONLines == true || page.isUndeclaredJSON
        case .regex, .js: return type?.isText ?? true
        case .header, .rel, .chain: return true
        }
    }
}

/// A field of an item with what was found.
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
