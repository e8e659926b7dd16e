import MocraEngine
import MocraFastPath

/// How a page is fetched, and what its document contains: Firecrawl's scrape options.
struct DocumentOptions: Sendable {
    enum Format: String, Sendable, CaseIterable {
        case markdown, html, rawHtml, links, screenshot
    }

    static let listMax = 100

    /// Options that are refused. `skipTlsVerification` is missing because some releases of the Python client
    /// always send it. The hint of a TLS error says that it is unsupported.
    private static let unsupported = [
        "mobile", "location", "useMock", "lockdown", "checkPromptInjection", "redactPII", "threatProtection",
        "profile", "domainTools",
    ]
    /// Headers that a caller cannot set, because the node manages the connection.
    private static let reservedHeaders: Set = [
        "host", "content-length", "transfer-encoding", "connection", "upgrade", "expect", "te",
        "proxy-authorization",
    ]

    private(set) var formats: Set<Format> = [.markdown]
    private(set) var isMainContentOnly = true
    private(set) var tags = TagFilter()
    private(set) var headers: [HeaderField] = []
    private(set) var actions = PageActions()
    /// Nil leaves it to `download_config.render`.
    private(set) var render: RenderOptions?

    init() {}

    init(_ fields: RequestFields) throws(APIError) {
        try fields.refuse(Self.unsupported)
        if let proxy = try fields.text("proxy"), proxy != "basic", proxy != "auto" {
            throw fields.unsupported("proxy \"\(proxy)\"")
        }
        try Self.checkParsers(fields)
        let named = try Self.formats(fields)
        if !named.isEmpty { formats = named }
        isMainContentOnly = try fields.flag("onlyMainContent") ?? true
        actions = try PageActions(fields)
        for format in try fields.elements("formats", max: Self.listMax)
        where format["type"]?.text == "screenshot" {
            try actions.readScreenshot(try RequestFields(format, named: fields.name("formats")))
        }
        headers = try Self.headers(fields)
        tags = TagFilter(
            included: try Self.selector("includeTags", fields),
            excluded: try Self.selector("excludeTags", fields))
        let takesScreenshot = formats.contains(.screenshot) || actions.takesScreenshot
        if takesScreenshot || !actions.steps.isEmpty {
            render = RenderOptions(actions: actions.steps, takesScreenshot: takesScreenshot)
            render?.viewport = actions.viewport
        }
    }

    /// A format is a name, or an object with a `type`.
    private static func formats(_ fields: RequestFields) throws(APIError) -> Set<Format> {
        var formats: Set<Format> = []
        for (index, element) in try fields.elements("formats", max: listMax).enumerated() {
            var name = element.text
            if element.kind != .string {
                let object = try RequestFields(element, named: fields.name("formats[\(index)]"))
                name = try object.requiredText("type")
            }
            guard let format = Format(rawValue: name) else {
                let known = Format.allCases.map(\.rawValue).joined(separator: ", ")
                throw fields.unsupported("formats: \"\(name)\"", hint: "accepted: \(known)")
            }
            formats.insert(format)
        }
        return formats
    }

    /// Refuses every parser option except plain-text extraction from a PDF.
    private static func checkParsers(_ fields: RequestFields) throws(APIError) {
        for element in try fields.elements("parsers", max: listMax) {
            let name = (element["type"] ?? element).text
            guard name == "pdf" else { throw fields.unsupported("parsers: \"\(name)\"") }
            guard element.kind == .object else { continue }
            let parser = try RequestFields(element, named: fields.name("parsers"))
            try parser.refuse(["maxPages", "pages", "blocks", "pageMarkers"])
            if parser["mode"]?.text == "ocr" { throw parser.unsupported("mode \"ocr\"") }
        }
    }

    private static func headers(_ fields: RequestFields) throws(APIError) -> [HeaderField] {
        guard let object = fields["headers"] else { return [] }
        guard object.kind == .object, object.elements.allSatisfy({ $0.kind == .string }) else {
            throw fields.invalid("headers", accepted: "an object of strings")
        }
        var pairs = Array(zip(object.names, object.elements.map(\.text)))
        // n8n sends its one header as the members `key` and `value`.
        if object.count == 2, let name = object["key"]?.text, let value = object["value"]?.text {
            pairs = name.isEmpty ? [] : [(name, value)]
        }
        guard object.count <= listMax, pairs.reduce(0, { $0 + $1.0.utf8.count + $1.1.utf8.count }) <= 32 << 10
        else { throw fields.unusable("headers", "accepted: at most \(listMax) headers and 32 KiB") }
        var headers: [HeaderField] = []
        for (name, value) in pairs {
            guard let field = try? HeaderField(line: "\(name): \(value)"), field.name == name else {
                throw fields.unusable("headers", "\"\(name)\" has an invalid name or value")
            }
            guard !reservedHeaders.contains(name.lowercased()) else {
                throw fields.unusable("headers", "\"\(name)\" cannot be set")
            }
            headers.append(field)
        }
        return headers
    }

    private static func selector(_ member: String, _ fields: RequestFields) throws(APIError) -> HTMLSelector?
    {
        let texts = try fields.entries(member, max: listMax)
        guard !texts.isEmpty else { return nil }
        do {
            return try HTMLSelector(texts.joined(separator: ", "))
        } catch {
            throw fields.unusable(member, "\(error)")
        }
    }
}
