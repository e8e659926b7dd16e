import MocraFastPath

/// Who writes a pass's rows in upsert tables.
struct TableWriter: Sendable {
    /// A digest of the account, the module, its scope and its headers.
    let crawl: String
    /// Identifies the store. A restore keeps it, and a wipe or `--fresh` does not.
    let store: String
    /// When the directory was restored, or 0.
    let restoredAtMs: Int64
    /// Whether the operator has said that no other directory runs this crawl any more.
    let adoptsRows: Bool

    /// Whether a row of this crawl is this directory's to remove. Two copies of one backup have the same
    /// store, so each owns the rows that the other added before its own restore, and no later ones.
    func owns(_ source: ItemSource, createdMs: Int64) -> Bool {
        adoptsRows || source.store == store && createdMs < restoredAtMs
    }
}

/// The `_mocra_source` of a row in an upsert table: who wrote it, and from which page. It is stored data.
struct ItemSource: Sendable {
    /// As in `TableWriter`.
    let crawl: String
    let store: String
    let step: String
    let page: HistoryKeys.ID
    /// Only the page's origin, unless `depth` is set.
    let url: WebURL
    /// Set if the page can be requested again from its URL alone.
    private let depth: Int?
    /// The page's number in a `paginate` list.
    private let number: Int

    /// Nil if the run has no upsert table.
    ///
    /// - Parameter request: The page's `PageRow.request`.
    init?(of page: HistoryKeys.ID, url: WebURL, request: [UInt8], step: String, _ pass: HistoryPass)
        throws(StoreError)
    {
        guard let writer = pass.writer else { return nil }
        var (depth, number): (Int?, Int) = (nil, 1)
        if !request.isEmpty {
            let row = try RepeatedRequest.read(request, in: pass.reader.store)
            if Self.needsOnlyURL(row.request, listsPages: pass.module.listsPages) {
                (depth, number) = (row.depth, PaginationHistory(row.request.notes).number)
            }
        }
        guard let shown = depth == nil ? try? WebURL(url.origin) : url else { return nil }
        crawl = writer.crawl
        store = writer.store
        self.step = step
        self.page = page
        self.url = shown
        self.depth = depth
        self.number = number
    }

    /// Nil if it is malformed.
    init?(_ json: JSONNode) {
        guard let crawl = json["crawl"]?.text, let store = json["store"]?.text, let step = json["step"]?.text,
            let hash = Self.hash(json["page"]?.text ?? ""), let url = try? WebURL(json["url"]?.text ?? ""),
            let number = UInt32(json["number"]?.text ?? "1")
        else { return nil }
        self.crawl = crawl
        self.store = store
        self.step = step
        (self.url, self.number) = (url, Int(number))
        page = HistoryKeys.ID(host: KeyLayout.sharded.hostKey(of: url), hash: hash)
        depth = UInt16(json["depth"]?.text ?? "").map { Int($0) }
    }

    func json(isKeyed: Bool) -> [UInt8] {
        var writer = JSONWriter(capacity: 256)
        writer.beginObject()
        writer.field("crawl", crawl)
        writer.field("store", store)
        writer.field("step", step)
        writer.field("page", Self.text(of: page.hash))
        writer.field("url", url.href)
        if let depth { writer.field("depth", depth) }
        if number > 1 { writer.field("number", number) }
        writer.field("keyed", isKeyed)
        writer.endObject()
        return writer.bytes
    }

    /// The page as its writer knew it, so that a login wall or an error page counts as a failure. Nil if it
    /// cannot be requested again.
    func pageRow(readAt: Int64, _ pass: HistoryPass) -> PageRow? {
        var request = Request(url)
        if number > 1 {
            var history = PaginationHistory(RequestNotes())
            history.number = number
            history.write(to: &request.notes)
        }
        guard let depth, let index = pass.module.nodeIndex(NodeKey(step)),
            pass.id(of: request, step: index) == page
                || HistoryPass.id(of: request, step: step).mixed(withNumber: number) == page
        else { return nil }
        var row = PageRow(url: url.href, step: step)
        // A page without a parent would be a seed.
        row.request = RepeatedRequest.row(request, depth: depth, parent: url)
        row.readAt = readAt
        row.hasContent = true
        row.wasHealthy = true
        return row
    }

    static func text(of hash: URLFingerprint) -> String {
        RunIdentifier(high: hash.high, low: hash.low).description
    }

    /// Reads 32 hexadecimal digits.
    static func hash(_ text: String) -> URLFingerprint? {
        guard text.utf8.count == 32, let high = UInt64(text.prefix(16), radix: 16),
            let low = UInt64(text.suffix(16), radix: 16)
        else { return nil }
        return URLFingerprint(high: high, low: low)
    }

    /// Whether a request can be repeated from its URL and page number, which may then go into a table.
    /// Headers, bodies and inputs may hold secrets, so they never do. Neither does a URL that seems to have
    /// one, unless the item has that URL anyway.
    private static func needsOnlyURL(_ request: Request, listsPages: Bool) -> Bool {
        guard RepeatedRequest.isLasting(request), HistoryPass.mayBeConditional(request),
            request.headers.isEmpty, listsPages || Redaction.text(request.url.href) == request.url.href
        else { return false }
        guard request.meta.isEmpty else { return false }
        if request.notes.entries.allSatisfy({ $0.key == .link }) { return true }
        let history = PaginationHistory(request.notes)
        var known: RequestNotes = RequestNotes()
        history.write(to: &known)
        return !history.countsRows && !history.usesGet && !history.isProbe
            && request.notes.entries.allSatisfy { known[text: $0.key] != nil }
    }
}
