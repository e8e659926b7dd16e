import FoundationEssentials
public import MocraFastPath

/// A response with its URL, for tests.
public struct FixturePage: Sendable {
    public var url: WebURL
    public var status = 200
    public var headers: [HeaderField]
    /// The decompressed body.
    public var body: [UInt8]
    package var rendering: RenderResult?

    public init(_ url: WebURL, status: Int = 200, headers: [HeaderField] = [], body: [UInt8]) {
        self.url = url
        self.status = status
        self.headers = headers
        self.body = body
    }

    package init(_ response: borrowing Response) {
        let answer = response.download.owned()
        self.init(response.url, status: answer.status, headers: answer.headers, body: answer.body)
        rendering = answer.rendering
    }

    /// Errors: `URLError`.
    public init(_ url: String, html: String) throws(URLError) {
        self.init(
            try WebURL(url), headers: [HeaderField("Content-Type", "text/html; charset=utf-8")],
            body: Array(html.utf8))
    }

    /// Errors: `URLError`.
    public init(_ url: String, json: String) throws(URLError) {
        self.init(
            try WebURL(url), headers: [HeaderField("Content-Type", "application/json")],
            body: Array(json.utf8))
    }

    /// A page from a file. Its suffix sets the media type: `.json`, `.xml` or `.txt`, and otherwise HTML.
    ///
    /// Errors: `URLError`, and Foundation's for a file that cannot be read.
    public init(_ url: String, file: String) throws {
        let types = ["json": "application/json", "xml": "text/xml", "txt": "text/plain"]
        let type = types[URL(fileURLWithPath: file).pathExtension.lowercased()] ?? "text/html"
        self.init(
            try WebURL(url), headers: [HeaderField("Content-Type", type)],
            body: [UInt8](try Data(contentsOf: URL(fileURLWithPath: file))))
    }

    /// The pages of a web archive, such as `mocra crawl -o pages.warc.gz` writes. A URL that occurs several
    /// times gives its last response.
    ///
    /// Errors: `WARCError`.
    public static func archived(in path: String) throws(WARCError) -> [FixturePage] {
        var pages: [WebURL: FixturePage] = [:]
        var order: [WebURL] = []
        var originals = ArchivedOriginals()
        var records: [WARCRecord] = []
        var answers = try ArchivedAnswers(path: path, blockBytesMax: 1 << 30)
        while let answer = try answers.next() {
            originals.expect(answer.record)
            records.append(answer.record)
        }
        if let error = answers.damage.first { throw error }
        try originals.locate(in: [path])
        for record in records {
            let response = try ArchivedResponse(record, originals: originals)
            guard case .read(let url, let stored, let body) = response else { continue }
            let page = FixturePage(url, status: stored.status, headers: stored.headers, body: Array(body))
            if pages.updateValue(page, forKey: url) == nil { order.append(url) }
        }
        return order.compactMap { pages[$0] }
    }

    var answer: OwnedAnswer {
        var answer = OwnedAnswer(status: status, headers: headers, body: body)
        answer.rendering = rendering
        return answer
    }
}

extension Response {
    /// The page as a module sees it.
    ///
    /// - Parameter request: The page's request, with its `meta`. Nil makes a plain one for its URL.
    public init(_ page: FixturePage, _ request: Request? = nil, depth: Int = 0) {
        self.init(
            Download(page.answer),
            pending: PendingRequest(request: request ?? Request(page.url), moduleIndex: 0, nodeIndex: 0),
            depth: depth, fetchMs: 0, fetchedAt: .now())
    }
}
