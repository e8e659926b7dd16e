import MocraFastPath

/// The site module's item for one fetched URL.
///
/// Shape: every item has `url`, `redirect_chain`, `depth`, `parent`, `fetch_ms` and `fetched_at`. A response
/// adds `status`, `content_type`, `bytes` (decoded), `wire_bytes`, `title` and `links`, and where they apply
/// `location` and `truncated`. A failure adds `error` (its kind) and `message`. Selected fields follow.
struct SiteItem: JSONRepresentable {
    /// The names of the standard fields, which a selected field must not use.
    static let names = Set(SiteModule.itemFields)

    private struct Answer: Sendable {
        var status: Int
        var contentType: String?
        var bytes: Int
        var wireBytes: Int
        var isTruncated: Bool
        var title: String?
        var links: Int
        var location: String?
    }

    private var url: String
    private var redirectChain: [String]
    private let depth: Int
    private let parent: String?
    private var answer: Answer?
    private var failure: FetchFailure?
    private let fetchMs: Int
    private let fetchedAt: WallClockInstant
    private let fields: [SiteFieldValue]
    private var features: SiteFeatures.Fields?

    /// - Parameter failure: An error in processing the body. It takes precedence over the response's own.
    init(
        _ response: borrowing Response, title: String?, links: Int = 0, location: String? = nil,
        failure: FetchFailure? = nil, fields: [SiteFieldValue] = [], features: SiteFeatures.Fields? = nil
    ) {
        self.features = features
        self.fields = fields
        url = response.url.href
        redirectChain = response.redirectChain.map(\.href)
        depth = response.depth
        parent = response.parent?.href
        answer = Answer(
            status: response.status, contentType: response.download.reportedType, bytes: response.bodyBytes,
            wireBytes: response.wireBytes, isTruncated: response.isTruncated && features?.file == nil,
            title: title, links: links,
            location: location)
        self.failure = failure ?? response.failure
        fetchMs = response.fetchMs
        fetchedAt = response.fetchedAt
        guard response.status >= 400 else { return }
        attributeToExpiredTarget(FetchFailure(status: response.status), response.request)
    }

    init(_ failure: FetchFailure, of request: Request, _ context: ParseContext) {
        fields = []
        url = (context.redirectChain.isEmpty ? request.reportedURL(after: failure) : request.url).href
        redirectChain = context.redirectChain.map(\.href)
        depth = context.depth
        parent = context.parent?.href
        answer = nil
        self.failure = failure
        fetchMs = context.fetchMs
        fetchedAt = context.at
        attributeToExpiredTarget(failure, request)
    }

    /// A redirect that is repeated for a new signed URL has an item already, and the old target has none.
    @inline(never)
    private mutating func attributeToExpiredTarget(_ cause: FetchFailure, _ request: Request) {
        guard let bytes = request.work?.source, !bytes.isEmpty,
            let target = unsafe try? Self.expiredTarget(inSource: bytes.span.bytes)
        else { return }
        redirectChain.append(url)
        url = target.href
        answer = nil
        failure = cause
        failure?.message = "the URL was refused, and the request for a new one failed: \(cause.message)"
    }

    /// Reads the first field of `RequestWork.source`, which is empty unless the request is such a repetition.
    private static func expiredTarget(inSource bytes: RawSpan) throws(RowError) -> WebURL? {
        var reader = RowReader(bytes)
        let text = try reader.text()
        return try? WebURL(text)
    }

    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("url", url)
        writer.field("redirect_chain", redirectChain)
        if let answer { writer.field("status", answer.status) }
        writer.field("depth", depth)
        writer.field("parent", parent)
        if let answer { write(answer, to: &writer) }
        if let failure {
            writer.field("error", failure.kind.rawValue)
            writer.field("message", failure.message)
        }
        writer.field("fetch_ms", fetchMs)
        writer.field("fetched_at", fetchedAt.description)
        for field in fields { field.write(to: &writer) }
        features?.write(to: &writer)
        writer.endObject()
    }

    private func write(_ answer: Answer, to writer: inout JSONWriter) {
        writer.field("content_type", answer.contentType)
        writer.field("bytes", answer.bytes)
        writer.field("wire_bytes", answer.wireBytes)
        if answer.isTruncated { writer.field("truncated", true) }
        writer.field("title", answer.title)
        writer.field("links", answer.links)
        if let location = answer.location { writer.field("location", location) }
    }
}
