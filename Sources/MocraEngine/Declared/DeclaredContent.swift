import MocraFastPath

/// The source of a field with a `content` key.
struct DeclaredContent: Sendable {
    private static let names = ContentFormat.all.map(\.description) + PageMetadata.fieldNames + ["hash"]

    /// One of `names`.
    private let name: String
    /// Nil for metadata and the hash.
    private let format: ContentFormat?
    private let extent: ContentExtent
    /// The elements to convert in place of the main content.
    private let selector: PageExpression?

    /// Nil for a field without that key.
    init?(_ table: inout TableReader, selector: PageExpression?) {
        let wholePage = table.flag("whole_page")
        if wholePage != nil, table.value("content") == nil { table.fault("whole_page", "requires content") }
        let precise = table.flag("precise")
        if precise != nil, table.value("content") == nil { table.fault("precise", "requires content") }
        if precise == true, wholePage == true { table.fault("precise", "cannot be combined with whole_page") }
        let name = table.read("content", Self.names.joined(separator: ", ")) { kind in
            if case .text(let text) = kind, Self.names.contains(text) { text } else { nil }
        }
        guard let name else { return nil }
        (self.name, self.selector) = (name, selector)
        format = ContentFormat(name: name)
        extent = ContentExtent(isWholePage: wholePage == true, isPrecise: precise == true)
        if table.value("value") != nil { table.fault("content", "cannot be combined with value") }
        if selector != nil, format == nil {
            table.fault("content", "a selector needs text, markdown or html")
        }
    }

    /// Errors: `DeclaredError` if nested matches repeat the page too often.
    func values(
        in part: DeclaredPart, of page: borrowing Response, wantsFirst: Bool
    ) throws(DeclaredError) -> [DeclaredValue] {
        let isPage = if case .page = part { selector == nil } else { false }
        guard let format, !isPage else { return value(of: page) }
        let matches =
            if let selector { page.select(selector, in: part, wantsFirst: wantsFirst) } else { [part] }
        var bytesLeft = 16 << 20 + 8 * page.bodyBytes
        var values: [DeclaredValue] = []
        for match in matches {
            let content = Self.content(of: match, on: page, as: format)
            if content.isTruncated, let warning = content.warning(for: page.url) {
                page.facts.faults.report(warning)
            }
            bytesLeft -= content.body.utf8.count + match.content.cost
            guard bytesLeft >= 0 else {
                throw DeclaredError(
                    message: "the converted elements exceed 16 MiB plus 8 times the page size")
            }
            values.append(.text(content.body))
        }
        return values
    }

    /// Converts a match to the format. Any match other than an HTML element is parsed as HTML text, such as a
    /// feed's description.
    private static func content(
        of match: DeclaredPart, on page: borrowing Response, as format: ContentFormat
    ) -> PageContent {
        if case .element(let node) = match, node.isElement, !node.document.isXML {
            return node.content(as: format)
        }
        return HTMLDocument(match.text, url: page.url).content(as: format, .wholePage)
    }

    private func value(of page: borrowing Response) -> [DeclaredValue] {
        guard let content = page.sharedContent(format ?? .text, extent) else { return [] }
        if format == nil, name != "hash" {
            return content.metadata.fields.filter { $0.name == name }.compactMap(\.value).map { .text($0) }
        }
        if let warning = content.warning(for: page.url) { page.facts.faults.report(warning) }
        if content.body.isEmpty { return [] }
        return [.text(format == nil ? content.hash.description : content.body)]
    }
}

extension DeclaredField {
    var isFile: Bool { elementKind ?? kind == .file }

    var readsContent: Bool { if case .content = source { true } else { false } }
}
