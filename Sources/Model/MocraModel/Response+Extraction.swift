// Extraction from a response with XPath, JSONPath and regular expressions, and its decoded text.
public import MocraFastPath
internal import Synchronization

extension Response {
    /// What an XPath 1.0 expression finds on the page: elements, texts, values of attributes, or one value
    /// that it computes.
    ///
    /// Errors: as for `css`.
    public func xpath(_ expression: String) -> HTMLSelection { recorded(document.xpath(expression)) }

    /// What a JSONPath query (RFC 9535) finds in the body: `$.items[*].id`.
    ///
    /// Errors: as for `css`; a body that is not JSON also fails the page.
    public func json(_ path: String) -> JSONSelection {
        do throws(ExtractionError) {
            let selection = try jsonDocument().json(path)
            facts.faults.selectors.record(path, isMatched: !selection.nodes.isEmpty)
            return selection
        } catch {
            return JSONSelection(path, error, facts.faults)
        }
    }

    /// The body as a type of yours. Dates are ISO 8601, data is base64.
    ///
    /// Errors: `ExtractionError`, with the position.
    public func json<Value: Decodable>(as type: Value.Type) throws(ExtractionError) -> Value {
        try jsonDocument().root.decode(type)
    }

    /// The body as JSON, whatever its media type is. JSONP and a guard such as `)]}'` are removed, and NDJSON
    /// is an array of its lines.
    ///
    /// Errors: `ExtractionError.malformed`, with the position.
    ///
    /// Complexity: one pass over the body and a copy of it, the first time; then O(1).
    public func jsonDocument() throws(ExtractionError) -> JSONDocument {
        if let known = facts.searched.withLock({ $0.json }) { return try known.get() }
        let faults = facts.faults
        if let json = rendering?.json {
            let result = Result { () throws(ExtractionError) in
                try JSONBody.document(json.span, isLines: false, faults: faults)
            }
            facts.searched.withLock { $0.json = result }
            return try result.get()
        }
        let charset = contentType?.charset
        let path = url.requestTarget.prefix { $0 != "?" }
        let isLines =
            contentType?.isJSONLines == true || path.hasSuffix(".jsonl") || path.hasSuffix(".ndjson")
        var fresh = withBody { body in
            unsafe HTMLText.with(body, charset: charset, isMarkup: false) { text, _ in
                Result { () throws(ExtractionError) in
                    try JSONBody.document(unsafe text.span, isLines: isLines, faults: faults)
                }
            }
        }
        if isTruncated, case .failure(.malformed(let line, let column, _)) = fresh {
            let size = HumanText.bytes(withBody { $0.byteCount })
            let reason = "the response was truncated at \(size) (download_config.max_response_size)"
            fresh = .failure(.malformed(line: line, column: column, reason: reason))
        }
        facts.searched.withLock { $0.json = fresh }
        return try fresh.get()
    }

    /// What a regular expression finds in the text of the body: `price: (?<price>[0-9.]+)`.
    ///
    /// Errors: as for `css`.
    public func regex(_ pattern: String) -> TextMatches {
        let (faults, text) = (facts.faults, utf8Text)
        return faults.bodySearches.matches(pattern, in: text, faults: faults)
    }

    /// The values that the page's scripts, or a JavaScript response, assign or pass to a name:
    /// `page.js("__STATE__").json("$.items[*].id")`. See `HTMLDocument.js`.
    public func js(_ name: String) -> JSONSelection { js(name, wantsFirst: false) }

    func js(_ name: String, wantsFirst: Bool) -> JSONSelection {
        // Servers also label scripts as HTML.
        if isMarkup, startsWithTag || !css("script").isEmpty {
            return document.js(name, wantsFirst: wantsFirst)
        }
        return JSONSelection(js: name, in: [text()], wantsFirst: wantsFirst, faults: facts.faults)
    }

    /// Parses HTML that the response holds as text, such as a JSON string. Its links resolve like the page's.
    public func fragment(_ html: String) -> HTMLDocument {
        HTMLDocument.fragment(html, base: isHTML ? document.baseURL : url, faults: facts.faults)
    }

    /// The URL that a link on the page leads to, honouring `<base>`. Nil unless it is http or https.
    public func resolve(_ link: String) -> WebURL? {
        isHTML ? document.resolve(link) : try? WebURL(link, base: url)
    }

    /// The values of all header fields with this name, in any case.
    public func headers(_ name: String) -> [String] {
        let name = name.lowercased()
        var values: [String] = []
        forEachHeader { if $0.lowercased() == name { values.append($1) } }
        return values
    }

    /// The body as text, in the encoding that a byte order mark, Content-Type or the page itself names, and
    /// UTF-8 otherwise; ill-formed bytes are U+FFFD. Complexity: O(n).
    public func text() -> String { String(decoding: utf8Text, as: UTF8.self) }

    /// The page's unhandled extraction error, if any.
    package var extractionFault: ExtractionError? { facts.searched.withLock { $0.faults }?.fault }

    /// Problems in searches of the page that did not fail it.
    package var extractionWarnings: [CrawlWarning] { facts.searched.withLock { $0.faults }?.warnings ?? [] }

    /// What `css`, `xpath` and `json` have found on the page.
    package var selectorResults: [(selector: String, isMatched: Bool)] {
        facts.searched.withLock { $0.faults }?.selectors.all ?? []
    }

    /// Whether CSS and XPath apply: the body is HTML or XML.
    package var isMarkup: Bool {
        if isHTML || contentType?.isXML == true { return true }
        return withBody { body in
            unsafe body.withUnsafeBytes { bytes in
                let mark = unsafe bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0
                let text = unsafe UnsafeRawBufferPointer(rebasing: bytes[mark...]).assumingMemoryBound(
                    to: UInt8.self)
                return unsafe MarkupSyntax(of: text, contentType: nil) == .xml
            }
        }
    }

    /// Returns `extractionFault` and clears it, so that the caller becomes responsible for the error.
    package func takeExtractionFault() -> ExtractionError? { facts.searched.withLock { $0.faults }?.take() }

    /// Like `json(_:)`, for a query that is already parsed.
    package func json(_ path: JSONPath) -> JSONSelection {
        do throws(ExtractionError) {
            return try jsonDocument().json(path)
        } catch {
            return JSONSelection(path.description, error, facts.faults)
        }
    }

    package func regex(_ pattern: TextPattern) -> TextMatches { regex(pattern.description) }

    /// Whether the body is JSON despite another media type, which is common.
    package var isUndeclaredJSON: Bool {
        let isBracketed = firstByte == UInt8(ascii: "{") || firstByte == UInt8(ascii: "[")
        guard isBracketed || contentType?.isText ?? true, !startsWithTag else { return false }
        // A parse error only means that the body is not JSON.
        return [.object, .array].contains((try? jsonDocument())?.root.kind)
    }

    private var startsWithTag: Bool { firstByte == UInt8(ascii: "<") }

    private var firstByte: UInt8? {
        withBody { body in
            unsafe body.withUnsafeBytes { bytes in unsafe bytes.first { !ASCII.isWhitespace($0) } }
        }
    }

    var utf8Text: [UInt8] {
        if let known = facts.searched.withLock({ $0.text }) { return known }
        let type = contentType
        let isMarkup = type.map { $0.isHTML || $0.isXML } ?? true
        let fresh = withBody { HTMLText.decoded($0, charset: type?.charset, isMarkup: isMarkup) }
        facts.searched.withLock { $0.text = fresh }
        return fresh
    }
}

extension FactsMemory {
    /// Collects the errors of all queries on the page.
    package var faults: ExtractionFaults {
        searched.withLock { searched in
            let faults = searched.faults ?? ExtractionFaults()
            searched.faults = faults
            return faults
        }
    }
}
