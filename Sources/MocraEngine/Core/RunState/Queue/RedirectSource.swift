package import MocraFastPath

/// The request whose temporary redirect has led to a URL with a query. It travels in `RequestWork.source`, so
/// it survives a restart and reaches other shards.
///
/// ```
/// `expired` or empty | renewals (1 byte) | time of the redirect (signed ms) | a `FrontierRow` (bytes)
/// ```
package struct RedirectSource {
    /// What repeating the request for a new target has cost so far. Zero until the first repetition.
    package var renewals: UInt8 = 0
    package var redirectedAt: WallClockInstant
    package var row: FrontierRow
    /// The refused target, while the request itself is repeated. `SiteItem` reads it.
    package var expired: WebURL?

    package init(_ page: PendingRequest, at now: WallClockInstant) {
        var request = page.request
        request.work?.source = []
        row = FrontierRow(node: 0, depth: 0, priority: 0, request: request, redirectChain: page.redirectChain)
        redirectedAt = now
    }

    /// Nil if the page has none, or has only copied it from another request.
    package init?(of page: PendingRequest) { self.init(of: page.request, redirectChain: page.redirectChain) }

    init?(of request: Request, redirectChain: [WebURL]) {
        guard let bytes = request.work?.source, !bytes.isEmpty,
            let source = unsafe try? RedirectSource(bytes.span.bytes),
            case let url = source.row.request.url,
            url == request.url || redirectChain.contains(url)
        else { return nil }
        self = source
    }

    private init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        let text = try reader.text()
        expired = text.isEmpty ? nil : try? WebURL(text)
        renewals = try reader.byte()
        redirectedAt = WallClockInstant(milliseconds: try reader.signed())
        row = try FrontierRow(try reader.part(try reader.count()))
    }

    package var bytes: [UInt8] {
        var (request, writer) = (RowWriter(), RowWriter())
        row.write(to: &request)
        writer.text(expired?.href ?? "")
        writer.byte(renewals)
        writer.signed(redirectedAt.milliseconds)
        writer.blob(request.bytes)
        return writer.bytes
    }

    /// `RequestWork.level` of the request itself.
    package var level: UInt8 { row.request.work?.level ?? 0 }

    /// Whether `page` is a redirect target of this source. False while the source itself is requested again.
    package func hasLed(to page: PendingRequest) -> Bool {
        page.redirectChain.count > row.redirectChain.count
    }

    /// The request again, in place of its target.
    package func renewal(of target: PendingRequest, renewals: UInt8) -> PendingRequest {
        var (source, page) = (self, target)
        source.renewals = renewals
        source.expired = target.request.url
        page.request = row.request
        page.redirectChain = row.redirectChain
        page.request.dontFilter = true
        var work = page.request.work ?? RequestWork()
        work.traits.insert(.urgent)
        work.source = source.bytes
        page.request.work = work
        return page
    }
}
