import MocraFastPath

/// The hashes by which a recrawl compares a successful response, and any sign that it is not the real page.
struct PageReading: Sendable {
    /// Why the response may be a placeholder or an error page rather than the real page.
    enum Problem: Sendable {
        case emptyBody, errorMessage, unreadable, blankPage, loginForm

        /// Whether some pages are always like this, such as the shell of an application.
        var mayBeNormal: Bool { self == .blankPage || self == .loginForm }

        var description: String {
            switch self {
            case .emptyBody: "an empty response"
            case .errorMessage: "an error message"
            case .unreadable: "a document that could not be read"
            case .blankPage: "a page without text"
            case .loginForm: "a login form"
            }
        }
    }

    /// A longer text is no maintenance notice or login page.
    private static let noticeBytesMax: Int = 4_096
    /// A longer text has content besides its error message or login form.
    private static let messageBytesMax: Int = 400
    private static let errorPhrases = TextPattern(
        literal: "(?i)something went wrong|(?:application|unexpected|internal server|network) error"
            + "|error (?:has )?occurred|service (?:temporarily )?unavailable|bad gateway|gateway time-?out"
            + "|(?:failed|unable) to (?:load|fetch)|could(?: not|n.t) (?:be )?load|try again later"
            + "|error (?:loading|establishing)|down for maintenance")
    /// What makes each copy of a notice different.
    private static let requestIDs = TextPattern(literal: #"\b(?:\d{5,}|(?=[\w-]{16})[a-z-]*\d[\w-]*)\b"#)

    /// A hash of everything in the page that counts. It is 0 where only the items are compared.
    private(set) var digest: UInt64 = 0
    /// What `digest` was up to version 0.7, which counted ages and all navigation in `main`. Nil if the same.
    private(set) var strictDigest: UInt64?
    /// What it was in version 0.8.0, which read ages by their words alone. Nil if the same, and not stored.
    private(set) var formerDigest: UInt64?
    /// The hash of the body, which is what version 0.2 compared for anything but HTML and converted content.
    private(set) var bodyDigest: UInt64 = 0
    private(set) var sketch = TextSketch(bits: 0)
    /// The hash of the text, if that is short enough to be a notice.
    private(set) var noticeDigest: UInt64?
    var problem: Problem?
    /// Whether its main region is mostly a list of links.
    private(set) var isIndex: Bool = false
    /// A hash of everything that it was computed from. Nil if it cannot stand in for a later reading.
    private(set) var source: URLFingerprint?
    /// Whether it comes from the history.
    private(set) var isStored: Bool = false

    /// Reads only enough to recognize a failure.
    init(startOf response: borrowing Response, _ rules: ComparisonRules, last: PageReading?) {
        guard response.download.savedFile == nil, !response.isBodySkipped else { return }
        if response.isHTML {
            readHTML(of: response, .start(bytes: Self.noticeBytesMax + 1), rules, last: last)
        } else if response.bodyBytes <= Self.noticeBytesMax, response.contentType?.isText == true {
            _ = readText(of: response, rules)
        }
        checkResponse(response)
    }

    /// Reads all of a page.
    ///
    /// - Parameter content: What a response that is not HTML was converted to.
    init(
        _ response: borrowing Response, content: String?, isWholePage: Bool, _ rules: ComparisonRules,
        last: PageReading?
    ) {
        let isPartial = response.isBodySkipped || response.isTruncated
        if response.isHTML, response.documentFormat == nil {
            readHTML(of: response, isWholePage ? .wholePage : .main, rules, last: last)
        } else if let content {
            digest = note(rules.comparable(text: Array(content.utf8)))
        } else {
            bodyDigest = Self.bodyDigest(of: response)
            digest =
                !isPartial && response.contentType?.isText == true
                ? readText(of: response, rules) : bodyDigest
        }
        checkResponse(response)
    }

    /// Takes the last reading if nothing that it depends on has changed, so that no tree is built.
    private mutating func readHTML(
        of response: borrowing Response, _ extent: VisibleText.Extent, _ rules: ComparisonRules,
        last: PageReading?
    ) {
        let source: URLFingerprint = Self.source(of: response, extent, rules)
        if let last, last.source == source {
            self = last
            return
        }
        digest = read(response.document, extent, rules)
        // Whatever is wrong with a page must be found and reported at each visit.
        if problem == nil, response.extractionFault == nil, response.extractionWarnings.isEmpty {
            self.source = source
        }
    }

    private static func source(
        of response: borrowing Response, _ extent: VisibleText.Extent, _ rules: ComparisonRules
    ) -> URLFingerprint {
        var writer = RowWriter(capacity: 256)
        for text in [Release.version, response.url.href, response.download.typeField ?? ""] {
            writer.text(text)
        }
        switch extent {
        case .start: writer.byte(0)
        case .main: writer.byte(1)
        case .mainLessNavigation: writer.byte(2)
        case .wholePage: writer.byte(3)
        }
        writer.number(rules.selectors.count)
        for selector in rules.selectors { writer.text(selector.description) }
        for pattern in rules.patterns { writer.text(pattern.description) }
        let body: URLFingerprint = fingerprint(ofBody: response)
        writer.sortable(body.high)
        writer.sortable(body.low)
        return URLFingerprint(writer.bytes.span)
    }

    private mutating func read(
        _ document: HTMLDocument, _ extent: VisibleText.Extent, _ rules: ComparisonRules
    )
        -> UInt64
    {
        let visible = VisibleText(of: document, extent, ignoring: rules.selectors)
        let textDigest = note(rules.comparable(text: Array(visible.text.utf8)))
        if visible.text.isEmpty, visible.references.isEmpty {
            problem = .blankPage
        } else if visible.text.utf8.count <= Self.messageBytesMax, !document.isXML {
            if visible.hasPasswordField {
                problem = .loginForm
            } else if Self.errorPhrases.firstMatch(in: visible.text) != nil {
                problem = .errorMessage
            }
        }
        if case .start = extent { return 0 }
        let strict = textDigest &+ Self.referencesDigest(of: visible, rules)
        guard !document.isXML else { return strict }
        let linkCount = visible.blocks.count { $0.hasLink && $0.isControl }
        isIndex = linkCount >= 10 && 4 * linkCount >= 3 * visible.blocks.count
        var own = visible
        if visible.hasNavigation {
            let rest = VisibleText(of: document, .mainLessNavigation, ignoring: rules.selectors)
            // The navigation of an index page is its content.
            if !rest.text.isEmpty { own = rest }
        }
        let timeless = ComparisonRules.removingAges(from: own)
        let isDatedAnew = ComparisonRules.readsAgesAnew(in: own)
        guard visible.hasNavigation || timeless != nil || isDatedAnew else { return strict }
        strictDigest = strict
        let references = Self.referencesDigest(of: own, rules)
        func digest(_ text: [UInt8]?) -> UInt64 {
            let text = rules.comparable(text: text ?? Array(own.text.utf8))
            return URLFingerprint(text.span).low &+ references
        }
        if isDatedAnew { formerDigest = digest(ComparisonRules.removingFormerAges(from: own)) }
        return digest(timeless)
    }

    private static func referencesDigest(of visible: VisibleText, _ rules: ComparisonRules) -> UInt64 {
        let references = rules.comparable(references: visible.references)
        return URLFingerprint(references.span).high
    }

    /// Reads JSON, XML or any other text.
    private mutating func readText(of response: borrowing Response, _ rules: ComparisonRules) -> UInt64 {
        if response.isMarkup {
            // With faults of its own, because the step may not care whether the XML is well-formed.
            let (url, type) = (response.url, response.contentType)
            let document = response.withBody {
                HTMLDocument($0, url: url, contentType: type, faults: ExtractionFaults())
            }
            return read(document, .wholePage, rules)
        }
        let text = response.text()
        guard let root = (try? JSONDocument(text))?.root else {
            return note(rules.comparable(text: Array(text.utf8)))
        }
        if text.utf8.count <= Self.noticeBytesMax, Self.isError(root) { problem = .errorMessage }
        return note(rules.comparable(text: SortedJSON.text(of: root)))
    }

    /// Sets `sketch` and `noticeDigest` from the text, and returns its hash.
    private mutating func note(_ text: [UInt8]) -> UInt64 {
        let hash = URLFingerprint(text.span).low
        sketch = TextSketch(Array(text.prefix(Self.noticeBytesMax)))
        if (1...Self.noticeBytesMax).contains(text.count) {
            let notice = Self.requestIDs.removingMatches(from: text)
            noticeDigest = URLFingerprint(notice.span).low
        }
        return hash
    }

    private mutating func checkResponse(_ response: borrowing Response) {
        let isEmpty = response.withBody { body in
            unsafe body.withUnsafeBytes { bytes in unsafe bytes.allSatisfy(ASCII.isWhitespace) }
        }
        if isEmpty, !response.isBodySkipped { problem = .emptyBody }
    }

    /// Whether an API's response has an error and no data, as GraphQL sends it with status 200.
    private static func isError(_ root: JSONNode) -> Bool {
        guard let error = root["error"] ?? root["errors"],
            error.count > 0 || error.bool == true || error.kind == .string && !error.text.isEmpty
        else { return false }
        let envelope: Set<String> = ["error", "errors", "message", "code", "status", "success", "extensions"]
        return zip(root.names, root.elements).allSatisfy { envelope.contains($0) || $1.isNull }
    }

    /// The hash of the body, or of its validators and length if it was not read to its end.
    private static func bodyDigest(of response: borrowing Response) -> UInt64 {
        var validators: [UInt8] = []
        if response.isBodySkipped || response.isTruncated || response.download.spool != nil {
            for name in ["etag", "last-modified", "content-length"] {
                validators += (response.header(name) ?? "").utf8
            }
        }
        guard validators.isEmpty else { return URLFingerprint(validators.span).low }
        return fingerprint(ofBody: response).low
    }

    private static func fingerprint(ofBody response: borrowing Response) -> URLFingerprint {
        response.withBody { body in
            unsafe body.withUnsafeBytes { unsafe URLFingerprint($0.bindMemory(to: UInt8.self).span) }
        }
    }
}

/// The stored form of a reading that has a `source`.
extension PageReading {
    init(_ reader: inout RowReader) throws(RowError) {
        isStored = true
        source = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        digest = try reader.sortable64()
        sketch = TextSketch(bits: try reader.sortable64())
        if try reader.byte() != 0 { strictDigest = try reader.sortable64() }
        if try reader.byte() != 0 { noticeDigest = try reader.sortable64() }
        if !reader.isAtEnd { isIndex = try reader.byte() != 0 }
    }

    func write(to writer: inout RowWriter) {
        for word in [source?.high ?? 0, source?.low ?? 0, digest, sketch.bits] { writer.sortable(word) }
        for word in [strictDigest, noticeDigest] {
            writer.byte(word == nil ? 0 : 1)
            if let word { writer.sortable(word) }
        }
        if isIndex { writer.byte(1) }
    }
}

extension Note<PageReading> {
    /// Set with `validators`, unless the step has set it. Its digest counts as a part of each item.
    static let reading: Note = Note()
    /// How a recrawl read the page at an earlier visit.
    static let lastReading: Note = Note()
}
