import MocraFastPath

/// What a change to the history gives its run.
struct HistoryResult: Sendable {
    private(set) var lines: [UInt8] = []
    private(set) var itemCount = 0
    var counts = ChangeCounts()
    var warnings: [CrawlWarning] = []

    mutating func emit(_ kind: ChangeItem.Kind, _ line: [UInt8]) {
        lines += line
        itemCount += 1
        switch kind {
        case .new: counts.new += 1
        case .changed: counts.changed += 1
        case .removed: counts.removed += 1
        case .unchanged: counts.unchanged += 1
        }
    }
}

/// Compares a visit with the history and updates it, within the page's commit. It never removes an item.
struct ChangeRecorder {
    private let visit: PageVisit
    private let pass: HistoryPass
    private let rows: HistoryWriter
    private let now: Int64
    private var page: PageRow
    private var result = HistoryResult()
    private var hasChanged = false

    static func record(
        _ visit: PageVisit, _ pass: HistoryPass, _ rows: HistoryWriter
    ) throws(StoreError) -> HistoryResult {
        let (key, step) = (pass.keys.row(.page, visit.id), pass.module.nodes[visit.page.nodeIndex].key.name)
        let stored: PageRow? = try rows.row(key)
        if stored == nil, visit.outcome == .refused { return HistoryResult() }
        var recorder = ChangeRecorder(
            visit: visit, pass: pass, rows: rows, now: pass.now,
            page: stored ?? PageRow(url: visit.page.request.url.href, step: step))
        if let request = visit.request { (recorder.page.request, recorder.page.step) = (request, step) }
        try recorder.apply()
        rows.put(key, recorder.page)
        return recorder.result
    }

    private mutating func apply() throws(StoreError) {
        let lastReadAt = page.readAt
        var isRead = true
        page.triedAt = now
        switch visit.outcome {
        case .failed: (isRead, page.isFailing) = (false, true)
        // Login forms, challenges and maintenance pages are reached by such redirects.
        case .refused where page.hasContent, .temporaryRedirect where page.hasContent:
            (isRead, page.isFailing) = (false, now - page.readAt < HistoryPass.horizonMs)
        case .refused: isRead = false
        case .gone: recordGone()
        case .notModified: try recordNotModified()
        case .content where isEmptiedList, .permanentRedirect where isEmptiedList:
            (isRead, page.isFailing, page.validators) = (false, true, Validators())
            result.warnings.append(.listEmptied(visit.page.request.url))
        case .content, .permanentRedirect, .temporaryRedirect: try recordContent()
        }
        if isRead { page.readAt = now }
        if hasChanged { page.changedAt = now }
        guard let machine = pass.revisits else { return }
        if let due = RepeatedRequest.dueTime(of: visit.page) {
            result.counts.overdue -= 1
            // Timers and retries make any visit a little late.
            if isRead, now - due > max(page.revisit.intervalMs, 2_000) {
                result.warnings.append(.revisitsBehind(visit.page.request.url))
            }
        }
        let waitMs =
            isRead
            ? machine.visited(
                &page.revisit, sinceMs: lastReadAt == 0 ? nil : now - lastReadAt, hasChanged: hasChanged)
            : machine.failed(&page.revisit)
        let due = page.request.isEmpty ? 0 : now + waitMs
        rows.schedule(&page, visit.id, at: due, pass.keys)
        try announce(machine)
    }

    /// Whether a list that the crawl still leads to has lost all its items, as it does behind a login form or
    /// an error page. A counter that runs past the end, and a page that is only rechecked, may be empty.
    private var isEmptiedList: Bool {
        guard !pass.module.listsPages, !pass.confirmsRemovals, visit.items.isEmpty, page.isList,
            page.itemCount > 0, now - page.readAt < HistoryPass.horizonMs
        else { return false }
        return visit.page.isStart
            || RepeatedRequest.dueTime(of: visit.page) == nil && !visit.page.request.has(.guessed)
    }

    private mutating func recordGone() {
        if page.goneSince == 0 { (page.goneSince, hasChanged) = (now, page.readAt != 0) }
        // A seed that has led to pages and is now missing suggests a broken site, not an empty list.
        page.isFailing = visit.page.isStart && page.hasLinks && now - page.goneSince < HistoryPass.horizonMs
        if page.itemCount > page.unkeyedCount { page.isList = true }
        (page.itemCount, page.hasContent, page.validators) = (page.unkeyedCount, false, Validators())
    }

    private mutating func recordNotModified() throws(StoreError) {
        page.isFailing = false
        result.counts.notModified += 1
        if pass.module.listsPages { result.counts.unchanged += page.itemCount }
        for (hash, digest) in visit.knownItems {
            let key = itemKey(hash)
            let stored: ItemRow? = try rows.row(key)
            // Another page has had a say on this item, so the next visit must read this one in full.
            if stored?.digest != digest || stored?.kind == .removed || pass.isUndelivered(stored?.sentAt ?? 0)
            {
                page.validators = Validators()
            }
            guard var item = stored, item.kind != .removed, item.seenAt != now else { continue }
            result.counts.unchanged += 1
            markSeen(&item)
            rows.put(key, item)
        }
    }

    private mutating func recordContent() throws(StoreError) {
        let listsPages = pass.module.listsPages
        let keysDigest: UInt64 = listsPages ? 0 : visit.items.reduce(0) { $0 &+ $1.key.low }
        let inputDigest = pass.inputDigest(of: visit.page) ^ visit.doubts
        // Gaps are harmless if the page has always had them, or if they came without a change to its items.
        let isTrusted =
            visit.doubts == 0 || inputDigest == page.inputDigest || page.readAt == 0 || pass.confirmsRemovals
            || !page.isFailing && keysDigest == page.keysDigest && keysDigest != 0
        if isTrusted { page.inputDigest = inputDigest }
        (page.goneSince, page.witnessedAt, page.isFailing) = (0, 0, visit.isIncomplete || !isTrusted)
        (page.hasContent, page.hasLinks) = (visit.outcome == .content, visit.hasLinks)
        page.validators = visit.validators
        for item in visit.items { try record(item) }
        if result.itemCount > 0 {
            page.sentAt = now
        } else if pass.isUndelivered(page.sentAt) {
            page.sentAt = 0
        }
        if keysDigest != page.keysDigest, page.keysDigest != 0 { (page.isList, hasChanged) = (true, true) }
        if visit.items.count > 1 || visit.page.request.has(.nextPage) { page.isList = true }
        page.keysDigest = keysDigest
        // A page that turns to `noindex` keeps its item until it is gone.
        page.itemCount = listsPages ? max(page.itemCount, visit.items.count) : visit.items.count
        page.unkeyedCount = listsPages ? page.itemCount : visit.items.count { !$0.isKeyed }
        recordTrail()
    }

    private mutating func recordTrail() {
        let key = pass.keys.row(.trail, visit.id)
        let digest = visit.trail.map { URLFingerprint($0.span).low } ?? 0
        guard digest != page.trailDigest else { return }
        if let trail = visit.trail { rows.put(key, bytes: trail) } else { rows.delete(key) }
        // The links of other pages include adverts and the like, which say nothing about their content.
        let isHub = visit.items.isEmpty || visit.page.isStart || !visit.announcements.isEmpty
        if isHub { hasChanged = true }
        page.trailDigest = digest
    }

    private mutating func record(_ found: PageVisit.Item) throws(StoreError) {
        let (key, listsPages) = (itemKey(found.key), pass.module.listsPages)
        let stored: ItemRow? = try rows.row(key)
        var item = stored ?? ItemRow(createdAt: now)
        let exists = stored != nil && item.kind != .removed
        if exists, item.seenAt == now {
            guard item.digest != found.digest else { return }
            page.validators = Validators()
            if !listsPages { result.warnings.append(.itemKeyConflict(page.url, module: pass.module.name)) }
            return
        }
        markSeen(&item)
        if !exists || item.digest != found.digest {
            let previous = exists && !listsPages ? ChangeItem(item.json) : nil
            (item.kind, item.digest, item.isKeyed) = (exists ? .changed : .new, found.digest, found.isKeyed)
            item.beginRevision(pass)
            (item.sentAt, hasChanged) = (now, true)
            item.json = listsPages ? Self.json(url: page.url) : found.line
            result.emit(
                item.kind, found.members.line(item.kind, id: item.id(key: found.key), previous: previous))
        } else if pass.isUndelivered(item.sentAt) {
            item.sentAt = now
            result.emit(item.kind, found.members.line(item.kind, id: item.id(key: found.key)))
        } else if pass.module.changes?.writesUnchanged == true {
            result.emit(.unchanged, found.members.line(.unchanged, id: item.id(key: found.key)))
        } else {
            result.counts.unchanged += 1
        }
        item.step = pass.module.nodes[visit.itemStep].key.name
        rows.put(key, item)
    }

    /// Brings forward the visits of pages that a sitemap or feed says have changed.
    private mutating func announce(_ machine: RevisitMachine) throws(StoreError) {
        for (id, lastModified) in visit.announcements where id != visit.id {
            let key = pass.keys.row(.page, id)
            guard var listed: PageRow = try rows.row(key) else { continue }
            let before = listed.revisit
            let readAt = listed.readAt
            if machine.announced(&listed.revisit, lastModified: lastModified, readAt: readAt, now: now) {
                listed.expedite(id, at: now, pass, rows)
            }
            if listed.revisit != before { rows.put(key, listed) }
        }
    }

    private func markSeen(_ item: inout ItemRow) {
        (item.seenAt, item.misses, item.missedAt) = (now, 0, 0)
        (item.page, item.host, item.scope) = (visit.id.hash, String(visit.page.request.url.host), pass.scope)
    }

    private func itemKey(_ hash: URLFingerprint) -> [UInt8] {
        pass.keys.row(.item, HistoryKeys.ID(host: visit.id.host, hash: hash))
    }

    private static func json(url: String) -> [UInt8] {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("url", url)
        writer.endObject()
        return writer.bytes
    }
}

extension PageRow {
    /// Makes the page due as soon as the shortest interval allows. The caller writes its row.
    mutating func expedite(_ id: HistoryKeys.ID, at now: Int64, _ pass: HistoryPass, _ rows: HistoryWriter) {
        let due = max(now, triedAt + (pass.revisits?.minMs ?? 0))
        if due < dueAt { rows.schedule(&self, id, at: due, pass.keys) }
    }
}
