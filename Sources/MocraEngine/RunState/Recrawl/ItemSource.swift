import MocraFastPath

/// The `_mocra_source` of a row in an upsert table: what a history needs to adopt the row. It is stored data.
struct ItemSource: Sendable {
    let crawlID: String
    let step: String
    let page: HistoryKeys.ID
    /// Only the page's origin, unless `depth` is set.
    let url: WebURL
    /// Set if the page can be requested again from its URL alone.
    private let depth: Int?
    /// The page's number in a `paginate` list.
    private let number: Int

    /// Nil if the run has no upsert table, or if no pass could tell whether the page's items still exist.
    init?(_ visit: PageVisit, _ row: PageRow, _ pass: HistoryPass) throws(StoreError) {
        guard let crawlID = pass.crawlID else { return nil }
        let request = visit.page.request
        var depth: Int?
        if !row.request.isEmpty, Self.needsOnlyURL(request, listsPages: pass.module.listsPages) {
            depth = try RepeatedRequest.read(row.request, in: pass.reader.store).depth
        }
        // The module's seeds need not lead to a task's pages.
        if depth == nil, pass.module.taskStep != nil { return nil }
        guard let url = depth == nil ? try? WebURL(request.url.origin) : request.url else { return nil }
        (self.crawlID, self.url, self.depth) = (crawlID, url, depth)
        (step, page) = (pass.module.nodes[visit.itemStep].key.name, visit.id)
        number = PaginationHistory(request.meta).number
    }

    /// Nil if it is malformed.
    init?(_ json: JSONNode) {
        guard let crawlID = json["crawl"]?.text, let step = json["step"]?.text,
            let hash = Self.hash(json["page"]?.text ?? ""), let url = try? WebURL(json["url"]?.text ?? ""),
            let number = UInt32(json["number"]?.text ?? "1")
        else { return nil }
        (self.crawlID, self.step, self.url, self.number) = (crawlID, step, url, Int(number))
        page = HistoryKeys.ID(host: KeyLayout.sharded.hostKey(of: url), hash: hash)
        depth = UInt16(json["depth"]?.text ?? "").map { Int($0) }
    }

    func json(isKeyed: Bool) -> [UInt8] {
        var writer = JSONWriter(capacity: 256)
        writer.beginObject()
        writer.field("crawl", crawlID)
        writer.field("step", step)
        writer.field("page", RunIdentifier(high: page.hash.high, low: page.hash.low).description)
        writer.field("url", url.href)
        if let depth { writer.field("depth", depth) }
        if number > 1 { writer.field("number", number) }
        writer.field("keyed", isKeyed)
        writer.endObject()
        return writer.bytes
    }

    /// A row for the page, as one that was never read. Nil if it cannot be requested again.
    func pageRow(_ pass: HistoryPass) -> PageRow? {
        var request = Request(url)
        if number > 1 {
            var history = PaginationHistory([:])
            history.number = number
            request.meta = history.meta
        }
        // A list page's id includes its number.
        guard let depth, let index = pass.module.nodeIndex(NodeKey(step)),
            pass.id(of: request, step: index) == page
        else { return nil }
        var row = PageRow(url: url.href, step: step)
        // A page without a parent would be a seed.
        row.request = RepeatedRequest.row(request, depth: depth, parent: url)
        return row
    }

    /// Reads 32 hexadecimal digits.
    static func hash(_ text: String) -> URLFingerprint? {
        guard text.utf8.count == 32, let high = UInt64(text.prefix(16), radix: 16),
            let low = UInt64(text.suffix(16), radix: 16)
        else { return nil }
        return URLFingerprint(high: high, low: low)
    }

    /// Headers, bodies and inputs may hold secrets, so they never go into a table. Neither does a URL that
    /// seems to have one, unless the item has that URL anyway.
    private static func needsOnlyURL(_ request: Request, listsPages: Bool) -> Bool {
        guard RepeatedRequest.isLasting(request), HistoryPass.mayBeConditional(request),
            request.headers.isEmpty, listsPages || Redaction.text(request.url.href) == request.url.href
        else { return false }
        if request.meta.isEmpty { return true }
        let history = PaginationHistory(request.meta)
        let known: [String: String] = history.meta
        return !history.countsRows && !history.usesGet && !history.isProbe
            && request.meta.keys.allSatisfy { known[$0] != nil || $0 == RepeatedRequest.metaKey }
    }
}
