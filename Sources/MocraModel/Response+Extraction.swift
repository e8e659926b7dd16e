// What a module asks a page with, beside CSS: XPath, JSONPath, regular expressions, its text.
// Must not know how they are evaluated.
internal import Synchronization

extension Response {
    /// What an XPath 1.0 expression finds on the page: elements, texts, values of attributes, or one value
    /// that it computes.
    ///
    /// Errors: as for `css`.
    public func xpath(_ expression: String) -> HTMLSelection { document.xpath(expression) }

    /// What a JSONPath query (RFC 9535) finds in the body: `$.items[*].id`.
    ///
    /// Errors: as for `css`; a body that is no JSON is one too.
    public func json(_ path: String) -> JSONSelection {
        do throws(ExtractionError) {
            return try jsonDocument().json(path)
        } catch {
            return JSONSelection(path, error, facts.faults)
        }
    }

    /// The body as a type of yours. Dates are ISO 8601, data is base64.
    ///
    /// Errors: `ExtractionError`, with the place.
    public func json<Value: Decodable>(as type: Value.Type) throws(ExtractionError) -> Value {
        try jsonDocument().root.decode(type)
    }

    /// The body as JSON, whatever its media type is.
    ///
    /// Errors: `ExtractionError.malformed`, with the place.
    ///
    /// Complexity: one pass over the body and a copy of it, the first time; then O(1).
    public func jsonDocument() throws(ExtractionError) -> JSONDocument {
        if let known = facts.searched.withLock({ $0.json }) { return try known.get() }
        let faults = facts.faults
        let charset = contentType?.charset
        let fresh = withBody { body in
            unsafe HTMLText.with(body, charset: charset, isMarkup: false) { text, _ in
                Result { () throws(ExtractionError) in try JSONDocument(unsafe text.span, faults: faults) }
            }
        }
        facts.searched.withLock { $0.json = fresh }
        return try fresh.get()
    }

    /// What a regular expression finds in the text of the body: `price: (?<price>[0-9.]+)`.
    ///
    /// Errors: as for `css`.
    public func regex(_ pattern: String) -> TextMatches {
        TextMatches(pattern, in: [utf8Text], faults: facts.faults)
    }

    /// The body as text, in the encoding that a byte order mark, Content-Type or the page itself names, and
    /// UTF-8 otherwise; ill-formed bytes are U+FFFD. Complexity: O(n).
    public func text() -> String { String(decoding: utf8Text, as: UTF8.self) }

    /// Why a search of the page found nothing; nil while all is well.
    package var searchFault: ExtractionError? { extractionFault }

    /// Why a search of the page found nothing, where nobody has dealt with that.
    package var extractionFault: ExtractionError? { facts.searched.withLock { $0.faults }?.fault }

    /// Problems in searches of the page that did not fail it.
    package var extractionWarnings: [CrawlWarning] { facts.searched.withLock { $0.faults }?.warnings ?? [] }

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

    /// `extractionFault`, for whoever deals with it: from now on the page has none.
    package func takeExtractionFault() -> ExtractionError? { facts.searched.withLock { $0.faults }?.take() }

    /// As above, with queries that are known to be right.
    package func json(_ path: JSONPath) -> JSONSelection {
        do throws(ExtractionError) {
            return try jsonDocument().json(path)
        } catch {
            return JSONSelection(path.description, error, facts.faults)
        }
    }

    package func regex(_ pattern: TextPattern) -> TextMatches {
        TextMatches(pattern, in: [utf8Text], faults: facts.faults)
    }

    /// Whether the body is JSON although its media type is another one, as with many servers.
    package var isUndeclaredJSON: Bool {
        let first = withBody { body in
            unsafe body.withUnsafeBytes { bytes in unsafe bytes.first { !ASCII.isWhitespace($0) } }
        }
        guard first == UInt8(ascii: "{") || first == UInt8(ascii: "[") else { return false }
        return (try? jsonDocument()) != nil  // What is wrong with it is of no interest.
    }

    private var utf8Text: [UInt8] {
        if let known = facts.searched.withLock({ $0.text }) { return known }
        let type = contentType
        let isMarkup = type.map { $0.isHTML || $0.isXML } ?? true
        let fresh = withBody { HTMLText.decoded($0, charset: type?.charset, isMarkup: isMarkup) }
        facts.searched.withLock { $0.text = fresh }
        return fresh
    }
}

extension FactsMemory {
    /// Where all searches of the page note what went wrong.
    package var faults: ExtractionFaults {
        searched.withLock { searched in
            let faults = searched.faults ?? ExtractionFaults()
            searched.faults = faults
            return faults
        }
    }
}
