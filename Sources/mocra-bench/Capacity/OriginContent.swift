internal import MocraEngine
internal import MocraFastPath

/// The pages that the origin serves in turn: generated ones, or those of a WARC file.
struct OriginContent {
    typealias Page = (body: [UInt8], type: String)

    private static let generatedCount: Int = 16
    private static let archivedCountMax: Int = 256
    private static let recordBytesMax: Int = 4 << 20

    private(set) var pages: [Page] = []
    let isArchived: Bool

    var meanKiB: Int { (pages.reduce(0) { $0 + $1.body.count } / pages.count + 512) >> 10 }

    init(warc: String?, pageKiB: Int) throws {
        isArchived = warc != nil
        guard let warc else {
            var writer = PageWriter()
            for _ in 0..<Self.generatedCount {
                let html = writer.page(bytes: pageKiB << 10 - OriginPages.comment.count)
                pages.append((Array(html.utf8), "text/html; charset=utf-8"))
            }
            return
        }
        do throws(WARCError) {
            var answers = try ArchivedAnswers(path: warc, blockBytesMax: Self.recordBytesMax)
            while pages.count < Self.archivedCountMax, let answer = try answers.next() {
                guard answer.record.blockBytes < Self.recordBytesMax else { continue }
                let response = try ArchivedResponse(answer.record, originals: ArchivedOriginals())
                if let page = Self.page(of: response) { pages.append(page) }
            }
        } catch {
            throw BenchFailure("--warc \(error)", isWrongUse: true)
        }
        guard !pages.isEmpty else {
            throw BenchFailure(
                "--warc \(warc) has no complete HTML page with status 200 that robots may index and follow",
                isWrongUse: true)
        }
    }

    /// Nil for a response that would give no item, or would lead the crawler away from the origin.
    private static func page(of response: ArchivedResponse) -> Page? {
        guard case .read(let url, let answer, let stored) = response, answer.status == 200,
            !answer.isTruncated, stored.count < recordBytesMax,
            let field = answer.headers.first(where: { $0.name.lowercased() == "content-type" }),
            let type = ContentType.parse(field.value), type.isHTML
        else { return nil }
        let body = Array(stored)
        let facts = unsafe HTMLExtractor.facts(of: body.span.bytes, documentURL: url, charset: type.charset)
        guard !facts.robots.contains(where: { $0.name.lowercased() == "robots" }),
            !facts.links.contains(where: { $0.kind == .metaRefresh })
        else { return nil }
        // New links make the site endless. The empty base overrides the page's own, so that they stay on it.
        let links: String = (0..<10).map { "<a href=\"\($0)/\"></a>" }.joined()
        return (Array("<base href=\"\">".utf8) + body + Array(links.utf8), field.value)
    }
}
