import MocraFastPath

/// Compares the items of one page with their rows, updates those, and emits what has changed.
struct ItemRecorder {
    let pass: HistoryPass
    let rows: HistoryWriter
    let page: HistoryKeys.ID
    let url: WebURL
    /// The step whose sinks take the items.
    let step: String
    let now: Int64
    /// The page's `PageRow.request`.
    var request: [UInt8] = []
    /// Whether the items supersede those that the page has already had in this pass.
    var isRetry: Bool = false
    var result = HistoryResult()
    var hasChanged: Bool = false
    /// Whether another page has had a different item with the same key.
    var hasConflict: Bool = false
    /// Made for the first item that is emitted.
    var source: ItemSource?

    func key(of hash: URLFingerprint) -> [UInt8] {
        pass.keys.row(.item, HistoryKeys.ID(host: page.host, hash: hash))
    }

    /// Whether `record` would find the item new or changed.
    func differs(_ found: PageVisit.Item) throws(StoreError) -> Bool {
        guard let item: ItemRow = try rows.row(key(of: found.key)), item.kind != .removed else { return true }
        return !pass.isSame(item, found)
    }

    mutating func record(_ found: PageVisit.Item) throws(StoreError) {
        let (key, listsPages) = (key(of: found.key), pass.module.listsPages)
        let stored: ItemRow? = try rows.row(key)
        var item = stored ?? ItemRow(createdAt: now)
        let exists = stored != nil && item.kind != .removed
        let isSame = exists && pass.isSame(item, found)
        if exists, item.seenAt == now, isSame || !isRetry {
            guard !isSame else { return }
            hasConflict = true
            if !listsPages { result.warnings.append(.itemKeyConflict(url.href, module: pass.module.name)) }
            return
        }
        markSeen(&item)
        if !isSame {
            if exists, ItemDigest.isFromOtherVersion(item.digest) {
                result.warnings.append(.historyUpgraded(url, module: pass.module.name))
            }
            let previous = exists && !listsPages ? ChangeItem(item.json) : nil
            (item.kind, item.isKeyed) = (exists ? .changed : .new, found.isKeyed)
            item.beginRevision(pass)
            (item.sentAt, hasChanged) = (now, true)
            item.json = listsPages ? identifying(found) : found.line
            try emit(item.kind, found, item, previous: previous)
        } else if pass.isUndelivered(item.sentAt) {
            item.sentAt = now
            try emit(item.kind, found, item)
        } else if pass.module.changes?.writesUnchanged == true {
            try emit(.unchanged, found, item)
        } else {
            result.counts.unchanged += 1
        }
        // Up to version 0.7, it had no path.
        if isSame, listsPages, pass.markdown != nil { item.json = identifying(found) }
        (item.digest, item.step) = (found.digest, step)
        rows.put(key, item)
    }

    func markSeen(_ item: inout ItemRow) {
        item.seenAt = now
        item.misses = 0
        item.missedAt = 0
        item.page = page.hash
        item.host = String(url.host)
        item.scope = pass.scope
    }

    private mutating func emit(
        _ kind: ChangeItem.Kind, _ found: PageVisit.Item, _ item: ItemRow, previous: ChangeItem? = nil
    ) throws(StoreError) {
        if source == nil { source = try ItemSource(of: page, url: url, request: request, step: step, pass) }
        let line = found.members.line(
            kind, id: item.id(key: found.key), previous: previous,
            source: source?.json(isKeyed: found.isKeyed))
        result.emit(kind, line)
    }

    /// What the removal of a page's item says about it.
    private func identifying(_ found: PageVisit.Item) -> [UInt8] {
        let path: String? = pass.markdown == nil ? nil : MarkdownFile.path(inItem: found.line)
        // A list's rows are valid JSON.
        guard pass.module.has(.answersInputs),
            let input = (try? JSONDocument(found.line.span, faults: ExtractionFaults()))?.root["input"]?.text
        else { return Self.json(url: url.href, path: path) }
        return Self.json(url: url.href, input: input, path: path)
    }

    static func json(url: String, input: String? = nil, path: String? = nil) -> [UInt8] {
        var writer = JSONWriter()
        writer.beginObject()
        if let input { writer.field("input", input) }
        writer.field("url", url)
        if let path { writer.field(MarkdownFile.pathField, path) }
        writer.endObject()
        return writer.bytes
    }
}
