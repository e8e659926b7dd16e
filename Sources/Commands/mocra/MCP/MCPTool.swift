internal import MocraCrawlCommand
internal import MocraEngine

/// A tool's name and parameters, from which both its JSON Schema and the validation of a call follow.
struct MCPTool: Sendable, JSONRepresentable {
    enum Kind: String, Sendable {
        case scrape, map, crawl
        case readMore = "read_more"
    }

    struct Parameter: Sendable {
        enum Form: Sendable {
            case text, flag, texts
            case choice([String])
            case integer(ClosedRange<Int>)
        }

        let name: String
        let form: Form
        let text: String

        init(_ name: String, _ form: Form, _ text: String) {
            self.name = name
            self.form = form
            self.text = text
        }
    }

    static let defaultBytes = 20_000
    static let defaultPages = 20

    let kind: Kind
    let text: String
    /// Only the first is required.
    let parameters: [Parameter]

    var name: String { kind.rawValue }

    private static let size = Parameter(
        "maxBytes", .integer(500...200_000), "Maximum size of the returned text (default \(defaultBytes)).")
    private static let page = [
        Parameter("onlyMainContent", .flag, "Leave out navigation, footers and the like (default true)."),
        Parameter("includeTags", .texts, "CSS selectors of the only elements to keep."),
        Parameter("excludeTags", .texts, "CSS selectors of elements to remove."),
        Parameter("waitFor", .integer(0...30_000), "Render in a browser, and wait this many milliseconds."),
    ]

    /// The names of the parameters that a crawl passes on as `scrapeOptions`.
    static let pageOptions = page.map(\.name)

    static let all = [
        MCPTool(
            kind: .scrape, text: "Fetch one web page or PDF, and return its content as Markdown.",
            parameters: [
                .init("url", .text, "The page's URL."),
                .init("format", .choice(["markdown", "html", "rawHtml", "links"]), "Default: markdown."),
            ] + page + [size]),
        MCPTool(
            kind: .map, text: "List the URLs of a site, from its sitemaps or links. Use it to find pages.",
            parameters: [
                .init("url", .text, "Where the site or section begins."),
                .init("search", .text, "Words that a URL must contain."),
                .init("limit", .integer(1...100_000), "Maximum number of URLs (default 5000)."), size,
            ]),
        MCPTool(
            kind: .crawl, text: "Follow the links below a URL, and return each page as Markdown.",
            parameters: [
                .init("url", .text, "Where the site or section begins."),
                .init("limit", .integer(1...10_000), "Maximum number of pages (default \(defaultPages))."),
                .init("maxDiscoveryDepth", .integer(0...100), "Maximum number of links from the first page."),
                .init("includePaths", .texts, "Regular expressions, one of which a URL's path must match."),
                .init("excludePaths", .texts, "Regular expressions for paths to leave out."),
                .init("crawlEntireDomain", .flag, "Also follow links that are not below the URL's path."),
            ] + page + [size]),
        MCPTool(
            kind: .readMore, text: "Return the next part of a long result, or further pages of a crawl.",
            parameters: [.init("cursor", .text, "The cursor at the end of the previous part."), size]),
    ]

    /// The arguments of a call, as values for `JSONSerialization`.
    func read(_ arguments: JSONNode?) throws(ExitError) -> [String: Any] {
        var values: [String: Any] = [:]
        for (name, value) in zip(arguments?.names ?? [], arguments?.elements ?? []) where !value.isNull {
            guard let parameter = parameters.first(where: { $0.name == name }) else {
                let known = parameters.map(\.name).joined(separator: ", ")
                throw ExitError(
                    ExitError.wrongUse, "unknown argument \(HumanText.printable(name)); accepted: \(known)")
            }
            values[name] = try parameter.read(value)
        }
        guard values[parameters[0].name] != nil else {
            throw ExitError(ExitError.wrongUse, "\(parameters[0].name) is required")
        }
        return values
    }

    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("name", name)
        writer.field("description", text)
        writer.key("annotations")
        writer.raw(Array(#"{"readOnlyHint":true,"openWorldHint":true}"#.utf8).span)
        writer.key("inputSchema")
        writer.beginObject()
        writer.field("type", "object")
        writer.field("required", [parameters[0].name])
        writer.field("additionalProperties", false)
        writer.key("properties")
        writer.beginObject()
        for parameter in parameters { parameter.write(to: &writer) }
        writer.endObject()
        writer.endObject()
        writer.endObject()
    }
}

extension MCPTool.Parameter {
    fileprivate func read(_ value: JSONNode) throws(ExitError) -> Any {
        let accepted: String
        switch form {
        case .text:
            if value.kind == .string { return value.text }
            accepted = "a string"
        case .flag:
            if let flag = value.bool { return flag }
            accepted = "true or false"
        case .texts:
            if value.kind == .array, value.elements.allSatisfy({ $0.kind == .string }) {
                return value.elements.map(\.text)
            }
            accepted = "an array of strings"
        case .choice(let names):
            if names.contains(value.text) { return value.text }
            accepted = names.joined(separator: ", ")
        case .integer(let range):
            if let number = value.double.flatMap({ Int(exactly: $0) }), range.contains(number) {
                return number
            }
            accepted = "an integer from \(range.lowerBound) to \(range.upperBound)"
        }
        throw ExitError(ExitError.wrongUse, "\(name): accepted: \(accepted)")
    }

    fileprivate func write(to writer: inout JSONWriter) {
        writer.key(name)
        writer.beginObject()
        writer.field("description", text)
        switch form {
        case .text: writer.field("type", "string")
        case .flag: writer.field("type", "boolean")
        case .texts:
            writer.field("type", "array")
            writer.key("items")
            writer.raw(Array(#"{"type":"string"}"#.utf8).span)
        case .choice(let names):
            writer.field("type", "string")
            writer.field("enum", names)
        case .integer(let range):
            writer.field("type", "integer")
            writer.field("minimum", range.lowerBound)
            writer.field("maximum", range.upperBound)
        }
        writer.endObject()
    }
}
