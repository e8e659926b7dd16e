import MocraFastPath

/// The change items, counts and warnings that result from updating the history.
struct HistoryResult: Sendable {
    private(set) var lines: [UInt8] = []
    private(set) var itemCount = 0
    var counts = ChangeCounts()
    var warnings: [CrawlWarning] = []
    /// Whether a visit's content now counts as its page's, and so is neither suspect nor held.
    var isAccepted = false
    /// As `CommitEffects.droppedCount`.
    var droppedCount: Int = 0
    /// As in `ChangeCounts.Freshness`.
    var refreshedPages: Int = 0
    var newPages: Int = 0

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
    private var items: ItemRecorder
    private var hasChanged = false

    private var url: WebURL { visit.page.request.url }

    static func record(
        _ visit: PageVisit, _ pass: HistoryPass, _ rows: HistoryWriter
    ) throws(StoreError) -> HistoryResult {
        let (key, step) = (pass.keys.row(.page, visit.id), pass.module.nodes[visit.page.nodeIndex].key.name)
        let stored: PageRow? = try rows.row(key)
        if stored == nil, visit.outcome == .refused, visit.items.isEmpty { return HistoryResult() }
        let (url, now) = (visit.page.request.url, pass.now)
        let itemStep = pass.module.nodes[visit.itemStep].key.name
        var recorder = ChangeRecorder(
            visit: visit, pass: pass, rows: rows, now: now,
            page: stored ?? PageRow(url: url.href, step: step),
            items: ItemRecorder(pass: pass, rows: rows, page: visit.id, url: url, step: itemStep, now: now))
        if let request = visit.request { (recorder.page.request, recorder.page.step) = (request, step) }
        recorder.items.request = recorder.page.request
        recorder.items.isRetry = ListInput(visit.page.request)?.attempt ?? 1 > 1
        let before = recorder.page
        let isRead = try recorder.apply()
        if try recorder.file(after: before, isRead: isRead) { rows.put(key, recorder.page) }
        return recorder.items.result
    }

    /// Returns whether the visit has said what the page has.
    private mutating func apply() throws(StoreError) -> Bool {
        var isRead = true
        page.triedAt = now
        switch visit.outcome {
        case .failed where isFirstResult, .refused where isFirstResult, .gone where isFirstResult:
            isRead = false
            for item in visit.items { try items.record(item) }
        case .failed: (isRead, page.isFailing) = (false, true)
        case .temporaryRedirect where mayHaveMoved: try holdForward()
        // Login forms, challenges and maintenance pages are reached by such redirects.
        case .refused where page.hasContent, .temporaryRedirect where page.hasContent:
            (isRead, page.isFailing) = (false, now - page.readAt < HistoryPass.horizonMs)
        case .refused: isRead = false
        case .gone: recordGone()
        case .notModified: try recordNotModified()
        case .content where isEmptiedList, .permanentRedirect where isEmptiedList:
            isRead = false
            page.isFailing = true
            page.validators = Validators()
            items.result.warnings.append(.listEmptied(url))
        case .content where isUnindexed:
            isRead = try !isSuspect()
            if isRead { recordGone() }
        case .content, .permanentRedirect, .temporaryRedirect: isRead = try recordContent()
        }
        if isRead { page.readAt = now }
        if items.hasChanged { hasChanged = true }
        if hasChanged { page.changedAt = now }
        return isRead
    }

    /// Schedules the next visit. Returns false if the page was forgotten instead.
    private mutating func file(after before: PageRow, isRead: Bool) throws(StoreError) -> Bool {
        if visit.isFetched, before.triedAt < now {
            if before.triedAt == 0 { items.result.newPages += 1 } else { items.result.refreshedPages += 1 }
        }
        // Timers and retries make any visit a little late.
        if let machine = pass.revisits, isRead, let due = RepeatedRequest.dueTime(of: visit.page),
            now - due > max(before.slot?.intervalMs(machine) ?? 0, machine.minMs, 2_000)
        {
            items.result.warnings.append(.revisitsBehind(url))
        }
        var differs = hasChanged
        if !differs, isRead, page.isHeld, before.itemCount > 0, let item = visit.items.first {
            differs = try items.differs(item)
        }
        if isRead { page.coverage?.follow(before.coverage, hasChanged: differs, isFull: visit.isInFullPass) }
        var filer = try PageFiler(host: visit.id.host, pass, rows)
        let isKept = try VisitFiler(visit: visit, before: before, isRead: isRead, hasChanged: differs)
            .file(&page, &filer, now: now)
        try filer.save()
        return isKept
    }

    /// Whether the visit has the row of an input that has never had a page. A failure is then its result.
    private var isFirstResult: Bool { !visit.items.isEmpty && page.readAt == 0 }

    /// Whether a page with an item has turned to `noindex`, as many applications show a deleted page.
    private var isUnindexed: Bool { visit.isUnindexed && page.itemCount > 0 }

    /// Whether a list that the crawl still leads to has lost all its items, as it does behind a login form or
    /// an error page. A counter that runs past the end, and a page that is only rechecked, may be empty.
    private var isEmptiedList: Bool {
        guard !pass.module.listsPages, !pass.confirmsRemovals, visit.items.isEmpty, page.isList,
            page.itemCount > 0, now - page.readAt < HistoryPass.horizonMs
        else { return false }
        return visit.page.isStart
            || RepeatedRequest.dueTime(of: visit.page) == nil && !visit.page.request.has(.guessed)
    }

    /// Whether a page with an item now forwards, in a pass that will judge its held changes.
    private var mayHaveMoved: Bool {
        visit.forwardTarget != nil && page.hasContent && page.itemCount == 1 && visit.items.count == 1
            && !pass.isPartial
    }

    private mutating func holdForward() throws(StoreError) {
        let key = pass.keys.row(.held, visit.id)
        let stored: SketchRow? = try rows.row(pass.keys.row(.sketch, visit.id))
        let sketch: TextSketch = stored?.sketch ?? TextSketch(bits: visit.id.hash.low)
        // A confirmation makes each page a group of its own.
        let end: UInt64 =
            pass.confirmsRemovals ? visit.id.hash.low : visit.forwardTarget?.fingerprint.high ?? 0
        var change = HeldChange(
            url: url.href, step: items.step, visit.items[0], text: end, sketch: sketch, previous: sketch,
            heldAt: now)
        if page.isHeld, let earlier: HeldChange = try rows.row(key), earlier.text == end {
            (change.heldAt, change.isWithheld) = (earlier.heldAt, earlier.isWithheld)
        }
        rows.put(key, change)
        page.isHeld = true
        page.isFailing = now - change.heldAt < HistoryPass.horizonMs
        page.validators = Validators()
        // Its target must not pass for a copy of it.
        recordText()
    }

    private mutating func recordGone() {
        if page.goneSince == 0 { (page.goneSince, hasChanged) = (now, page.readAt != 0) }
        // A seed that has led to pages and is now missing suggests a broken site, not an empty list.
        page.isFailing = visit.page.isStart && page.hasLinks && now - page.goneSince < HistoryPass.horizonMs
        if page.itemCount > page.unkeyedCount { page.isList = true }
        page.itemCount = page.unkeyedCount
        page.hasContent = false
        page.validators = Validators()
        page.isHeld = false
        page.coverage = nil
    }

    private mutating func recordNotModified() throws(StoreError) {
        page.isFailing = false
        page.coverage = visit.coverage
        items.result.counts.notModified += 1
        if pass.module.listsPages { items.result.counts.unchanged += page.itemCount }
        for (hash, digest) in visit.knownItems {
            let key = items.key(of: hash)
            let stored: ItemRow? = try rows.row(key)
            // The item was changed, removed or not delivered since, so the next visit must read in full.
            if stored?.digest != digest || stored?.kind == .removed || pass.isUndelivered(stored?.sentAt ?? 0)
            {
                page.validators = Validators()
            }
            guard var item = stored, item.kind != .removed, item.seenAt != now else { continue }
            items.result.counts.unchanged += 1
            items.markSeen(&item)
            rows.put(key, item)
        }
    }

    private var keysDigest: UInt64 { pass.module.listsPages ? 0 : visit.items.reduce(0) { $0 &+ $1.key.low } }

    /// Whether the visit would add, change or lose an item, or lose all links.
    private func altersPage() throws(StoreError) -> Bool {
        if keysDigest != page.keysDigest || page.hasLinks && !visit.hasLinks || isUnindexed { return true }
        for item in visit.items where try items.differs(item) { return true }
        return false
    }

    /// Why the visit may show a failure instead of the page. A problem that the page has always had is
    /// harmless, and so is one that came without any change.
    private func suspicion() throws(StoreError) -> String? {
        guard !pass.confirmsRemovals, now - page.readAt < HistoryPass.horizonMs else { return nil }
        // Version 0.2 mixed the doubts with the inputs.
        let usual: [UInt64] = [page.inputDigest, page.inputDigest ^ pass.inputDigest(of: visit.page)]
        var cause: String?
        if visit.doubts != 0, !usual.contains(visit.doubts) {
            cause = "an incomplete page, such as one with a failed data request"
        } else if let problem = visit.reading?.problem, page.wasHealthy || !problem.mayBeNormal,
            // A guessed page number may be past the end of its list, so only an error message is suspect
            // there.
            !visit.page.request.has(.guessed) || problem == .errorMessage
        {
            cause = problem.description
        }
        guard cause != nil, try altersPage() else { return nil }
        // A page that resembles its earlier text, such as a help page about an error, is not suspect.
        if let reading = visit.reading, reading.problem == .errorMessage, !page.wasHealthy, visit.doubts == 0,
            let old: SketchRow = try rows.row(pass.keys.row(.sketch, visit.id)),
            old.sketch.resembles(reading.sketch)
        {
            return nil
        }
        return cause
    }

    /// Records a suspect visit as a failure, and returns whether it is one.
    private mutating func isSuspect() throws(StoreError) -> Bool {
        guard let cause = try suspicion() else { return false }
        page.isFailing = true
        items.result.warnings.append(.pageSuspect(url, cause: cause))
        return true
    }

    /// Records the items and links of a page or redirect. Returns false for a suspect one, which is not read.
    private mutating func recordContent() throws(StoreError) -> Bool {
        if try isSuspect() { return false }
        let listsPages = pass.module.listsPages
        page.isHeld = try holdChange()
        page.inputDigest = visit.doubts == 0 ? pass.inputDigest(of: visit.page) : visit.doubts
        (page.goneSince, page.witnessedAt, page.isFailing) = (0, 0, visit.isIncomplete || page.isHeld)
        (page.hasContent, page.hasLinks) = (visit.outcome == .content, visit.hasLinks)
        if !page.isHeld {
            items.result.isAccepted = true
            for item in visit.items { try items.record(item) }
            if let reading = visit.reading, items.hasChanged || !page.wasHealthy, !visit.items.isEmpty {
                rows.put(pass.keys.row(.sketch, visit.id), SketchRow(reading.sketch))
            }
        }
        page.wasHealthy = visit.reading?.problem == nil
        // The first item of a possible copy waits only for the other pages.
        let isInDoubt: Bool = page.isHeld && (visit.heldCopy == nil || page.itemCount > 0)
        page.validators = isInDoubt || items.hasConflict ? Validators() : visit.validators
        if items.result.itemCount > 0 {
            page.sentAt = now
        } else if pass.isUndelivered(page.sentAt) {
            page.sentAt = 0
        }
        if keysDigest != page.keysDigest, page.keysDigest != 0 { (page.isList, hasChanged) = (true, true) }
        if visit.items.count > 1 || visit.page.request.has(.nextPage) { page.isList = true }
        page.keysDigest = keysDigest
        // Only a sweep removes a page's item, and a possible copy gets its item when it is released.
        let itemCount = visit.heldCopy == nil ? visit.items.count : 0
        page.itemCount = listsPages ? max(page.itemCount, itemCount) : itemCount
        page.unkeyedCount = listsPages ? page.itemCount : visit.items.count { !$0.isKeyed }
        page.coverage = visit.coverage
        recordReading()
        recordText()
        recordTrail()
        return true
    }

    private func recordReading() {
        guard let reading = visit.reading, reading.source != nil, !reading.isStored else { return }
        rows.put(pass.keys.row(.reading, visit.id), bytes: reading.bytes)
    }

    private func recordText() {
        guard pass.keepsTexts, visit.heldCopy == nil else { return }
        let key = pass.keys.row(.text, visit.id)
        if let document = visit.document { rows.put(key, bytes: document.bytes) } else { rows.delete(key) }
    }

    /// Stores the page's item instead of emitting it, if it has to wait. Returns whether it did.
    private mutating func holdChange() throws(StoreError) -> Bool {
        let key = pass.keys.row(.held, visit.id)
        let earlier: HeldChange? = page.isHeld ? try rows.row(key) : nil
        var change = try replacedText(after: earlier)
        if let copy = visit.heldCopy {
            let sketch = visit.reading?.sketch ?? TextSketch(bits: 0)
            change =
                change
                ?? HeldChange(
                    url: url.href, step: items.step, visit.items[0], text: visit.id.hash.low, sketch: sketch,
                    previous: sketch, heldAt: earlier?.heldAt ?? now)
            change?.copy = copy
        }
        if let change { rows.put(key, change) }
        return change != nil
    }

    /// The change to hold for a page whose text was replaced by a short one.
    private mutating func replacedText(after earlier: HeldChange?) throws(StoreError) -> HeldChange? {
        guard let reading = visit.reading, let text = reading.noticeDigest, page.hasContent, !pass.isPartial,
            !pass.confirmsRemovals || pass.revisits != nil, page.itemCount == 1, visit.items.count == 1,
            !visit.isIncomplete, try items.differs(visit.items[0])
        else { return nil }
        let stored: SketchRow? = try rows.row(pass.keys.row(.sketch, visit.id))
        // Version 0.2 has no sketches. Selected fields can change under a text that many pages always share.
        guard stored.map({ !$0.sketch.resembles(reading.sketch) }) ?? (reading.digest != 0) else {
            return nil
        }
        var change = HeldChange(
            url: url.href, step: items.step, visit.items[0], text: text, sketch: reading.sketch,
            previous: stored?.sketch ?? TextSketch(bits: visit.id.hash.low), heldAt: now)
        change.replacement = visit.replacement
        if let earlier, earlier.text == text {
            // A confirmation is for what was withheld before the run, not for later outages.
            let isConfirmed = pass.confirmsRemovals && earlier.heldAt < pass.stamp
            if isConfirmed || now - earlier.heldAt >= HistoryPass.horizonMs { return nil }
            (change.heldAt, change.isWithheld) = (earlier.heldAt, earlier.isWithheld)
        } else {
            // A page that has a new text at each visit must not wait forever.
            if let earlier, !earlier.isWithheld { change.heldAt = earlier.heldAt }
            hasChanged = true
        }
        return change
    }

    private mutating func recordTrail() {
        let key = pass.keys.row(.trail, visit.id)
        // The lowest bit says whether the trail is stored.
        let isStored = !visit.validators.isEmpty
        let digest = visit.trail.map { URLFingerprint($0.span).low & ~1 | (isStored ? 1 : 0) } ?? 0
        guard digest != page.trailDigest else { return }
        if let trail = visit.trail, isStored {
            rows.put(key, bytes: trail)
        } else if page.trailDigest != 0 {
            rows.delete(key)
        }
        if visit.leadsOnward, digest != 0, page.trailDigest != 0, digest ^ page.trailDigest > 1 {
            hasChanged = true
        }
        page.trailDigest = digest
    }
}
