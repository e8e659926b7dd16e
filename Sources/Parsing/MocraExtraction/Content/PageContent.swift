public import MocraFastPath

/// How a page's content is written.
public struct ContentFormat: Sendable, Hashable, CustomStringConvertible {
    public static let text = ContentFormat(description: "text")
    /// GitHub-flavoured, with absolute links.
    public static let markdown = ContentFormat(description: "markdown")
    /// Without scripts and styles, and with absolute links.
    public static let html = ContentFormat(description: "html")

    package static let all = [text, markdown, html]

    /// `text`, `markdown` or `html`.
    public let description: String
}

extension ContentFormat {
    package init?(name: String) {
        guard let format = Self.all.first(where: { $0.description == name }) else { return nil }
        self = format
    }
}

/// What a page says about itself, in JSON-LD, Open Graph or its markup. Nil where it says nothing.
public struct PageMetadata: Sendable, Equatable {
    public var headline: String?
    public var author: String?
    /// ISO 8601: the date, followed by the time if the page states one.
    public var published: String?
    public var language: String?
    public var description: String?
    /// An absolute URL.
    public var canonical: String?
    public var siteName: String?
    /// An absolute URL.
    public var image: String?

    /// Each value with the field name that it has in an item.
    package var fields: [(name: String, value: String?)] {
        [
            ("headline", headline), ("author", author), ("published", published), ("language", language),
            ("description", description), ("canonical", canonical), ("site_name", siteName), ("image", image),
        ]
    }

    package static let fieldNames = PageMetadata().fields.map(\.name)
}

/// The content of a page or document, with its metadata.
public struct PageContent: Sendable, Equatable {
    /// In the requested format. Empty if the page has no main content.
    public var body: String
    public var metadata = PageMetadata()
    /// Whether a limit of the parser or the writer left out the end.
    public var isTruncated = false
    /// The letters and digits that selection left out although they may be content. 0 unless that deserves a
    /// warning.
    package var lettersLeftOut = 0
    /// The page counts of a PDF; 0 for other formats.
    var pageCount = 0
    var textlessPageCount = 0

    /// The name of `lettersLeftOut` in an item and in front matter.
    package static let leftOutField: String = "content_left_out"

    package init(body: String) { self.body = body }

    /// The SHA-256 of `body`. Complexity: O(n).
    public var hash: ContentHash {
        var body = body
        return body.withUTF8 { ContentHash(of: unsafe $0.span) }
    }
}

extension PageContent {
    /// Creates the content of a plain-text or Markdown document. HTML output is escaped and put in `<pre>`.
    package init(plainText text: String, as format: ContentFormat) {
        let isBlank = text.utf8.allSatisfy(ASCII.isWhitespace)
        self.init(body: isBlank ? "" : format == .html ? "<pre>\(Self.escaped(text))</pre>" : text)
    }

    private static func escaped(_ text: String) -> String {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.utf8.count)
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "&"): bytes += "&amp;".utf8
            case UInt8(ascii: "<"): bytes += "&lt;".utf8
            case UInt8(ascii: ">"): bytes += "&gt;".utf8
            default: bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// YAML front matter, a blank line and the body.
    package func withFrontMatter(url: WebURL, title: String?) -> String {
        let fields: [(name: String, value: String?)] =
            [("url", url.withoutCredentials.href), ("title", title)] + metadata.fields
            + [("content_hash", hash.description)]
        var text = "---\n"
        for case (let name, let value?) in fields { text += "\(name): \(Self.yamlString(value))\n" }
        if lettersLeftOut > 0 { text += "\(Self.leftOutField): \(lettersLeftOut)\n" }
        return text + "---\n\n" + body + (body.utf8.last == UInt8(ascii: "\n") ? "" : "\n")
    }

    /// A double-quoted scalar on one line. Source: YAML 1.2.2, sections 5.1 and 5.7.
    private static func yamlString(_ value: String) -> String {
        var text = "\""
        for scalar in value.unicodeScalars {
            switch scalar.value {
            case 0x22, 0x5C: text += "\\\(scalar)"
            case 0..<0x20, 0x7F..<0xA0, 0x2028, 0x2029, 0xFEFF, 0xFFFE, 0xFFFF:
                text += "\\u" + String(0x10000 + scalar.value, radix: 16).dropFirst()
            default: text.unicodeScalars.append(scalar)
            }
        }
        return text + "\""
    }
}

/// Why a response has no readable content.
public struct ContentError: Error, Sendable, Equatable, CustomStringConvertible {
    /// A stable name, such as `pdf_encrypted`.
    public let code: String
    package let cause: String
    package let remedy: String

    package init(code: String, cause: String, remedy: String) {
        self.code = code
        self.cause = cause
        self.remedy = remedy
    }

    public var description: String { "\(cause); \(remedy)" }
}

extension PageContent {
    /// The warning about content that is missing or incomplete.
    package func warning(for url: WebURL) -> CrawlWarning? {
        if isTruncated {
            return CrawlWarning("content_limit", example: url.href)
        }
        if textlessPageCount > 0 {
            return CrawlWarning(
                "document_unread", subject: "pdf_pages_without_text", example: url.href,
                cause: "a PDF has no text on \(textlessPageCount) of its \(pageCount) pages",
                remedy: "if they are scanned and not blank, download it and run OCR on it")
        }
        guard body.isEmpty || lettersLeftOut > 0 else { return nil }
        return CrawlWarning(
            body.isEmpty ? "no_content" : "content_left_out", example: url.href,
            cause: body.isEmpty
                ? "pages have no main content" : "the main content leaves out code or much text",
            remedy: "to keep all of the text, use --whole-page (in a module: whole_page = true)")
    }
}

extension ContentError {
    package static let unsupportedDocument = ContentError(
        code: "unsupported_document", cause: "a document was not converted, because of its format",
        remedy: "only PDF, DOCX, ODT and EPUB are converted; save other documents with --save")

    package func warning(for url: WebURL) -> CrawlWarning {
        let group: String =
            code.hasSuffix("_missing") || code.hasSuffix("_failed")
            ? "tool_missing" : code.hasSuffix("_limit") ? "document_limit" : "document_unread"
        return CrawlWarning(group, subject: code, example: url.href, cause: cause, remedy: remedy)
    }
}
