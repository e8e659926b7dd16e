// What the site module takes from a page beside the usual: a name and an expression. Must not know a page.

/// A field of a page's item, found by a CSS selector, an XPath expression, a JSONPath query or a regular
/// expression.
public struct SiteField: Sendable {
    public let name: String
    private let expression: PageExpression
    /// All matches, in an array; else the first one, or null.
    private let takesAll: Bool

    /// Why a text is no field.
    public struct Fault: Error, Sendable, CustomStringConvertible {
        public let description: String
    }

    /// Reads `price=css:.price::text` for the first match, or `links[]=css:a::attr(href)` for all; `xpath:`,
    /// `json:` and `regex:` beside `css:`.
    ///
    /// Errors: `Fault`, which says what is wrong and how it should be.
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
                description: "\(text): give NAME=css:SELECTOR, NAME=xpath:EXPRESSION, NAME=json:PATH or"
                    + " NAME=regex:PATTERN, and NAME[]=… for all matches")
        }
        expression = found
        let isName = !name.isEmpty && name.allSatisfy { $0.isLetter || $0.isNumber || "_-".contains($0) }
        guard isName, !SiteItem.names.contains(String(name)) else {
            throw Fault(
                description: "\(text): the name must consist of letters, digits, _ and -, and differ from"
                    + " the built-in fields: \(SiteItem.names.sorted().joined(separator: ", "))")
        }
        self.name = String(name)
    }

    /// The name that a field's text gives it, whether or not it is right.
    public static func name(in text: String) -> String {
        let name = text.prefix { $0 != "=" }
        return String(name.hasSuffix("[]") ? name.dropLast(2) : name)
    }

    /// What a page has of it. What is no HTML, or no JSON, has nothing of what is looked for there.
    func value(in page: borrowing Response) -> SiteFieldValue {
        switch expression {
        case .css(let selector):
            guard page.isMarkup else { return nothing }
            return value(page.document.css(selector))
        case .xpath(let expression):
            guard page.isMarkup else { return nothing }
            return value(page.document.xpath(expression))
        case .json(let path):
            // One that is said to be JSON and is not has a fault; any other has nothing.
            guard page.contentType?.isJSON ?? false || page.isUndeclaredJSON else { return nothing }
            return value(page.json(path))
        case .regex(let pattern):
            guard page.contentType?.isText ?? true else { return nothing }
            let found = page.regex(pattern)
            return takesAll ? .all(name, found.texts) : .first(name, found.firstValue)
        }
    }

    private var nothing: SiteFieldValue { takesAll ? .all(name, []) : .first(name, nil) }

    private func value(_ found: HTMLSelection) -> SiteFieldValue {
        takesAll ? .all(name, found.texts) : .first(name, found.nodes.first?.text)
    }

    /// As JSON, so that a number stays one, with all its digits.
    private func value(_ found: JSONSelection) -> SiteFieldValue {
        takesAll
            ? .json(name, .array(found.nodes.map(\.json)))
            : found.nodes.first.map { .json(name, .one($0.json)) } ?? .first(name, nil)
    }
}

/// A field of an item with what was found.
enum SiteFieldValue: Sendable {
    /// Values that are JSON already.
    enum Written: Sendable {
        case one([UInt8])
        case array([[UInt8]])
    }

    case first(String, String?)
    case all(String, [String])
    case json(String, Written)

    var isFound: Bool {
        switch self {
        case .first(_, let text): text != nil
        case .all(_, let texts): !texts.isEmpty
        case .json(_, .one): true
        case .json(_, .array(let values)): !values.isEmpty
        }
    }

    func write(to writer: inout JSONWriter) {
        switch self {
        case .first(let name, let text): writer.field(name, text)
        case .all(let name, let texts): writer.field(name, texts)
        case .json(let name, .one(let value)):
            writer.key(name)
            writer.raw(value.span)
        case .json(let name, .array(let values)):
            writer.key(name)
            writer.beginArray()
            for value in values { writer.raw(value.span) }
            writer.endArray()
        }
    }
}
