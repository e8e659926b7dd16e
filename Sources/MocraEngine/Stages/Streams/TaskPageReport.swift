import MocraFastPath

/// What one page tells the ledger of its task. In a sharded run it travels to the shard of the task's id.
///
/// ```
/// id | meta | page, or 0 | the task's host | the page's row | has next (1 byte)
///    | whether each link is free (bytes) | a `TransferRow` of the links
/// ```
struct TaskPageReport: Sendable {
    /// The page's task. If the tag has no page number, this is the task's only page.
    var tag: TaskTag
    var outcome: TaskPage
    /// Whether the first link takes the page's place.
    var hasNext: Bool = false
    /// The page's links, each with an identity. A free one does not count towards the page budget.
    var links: [(candidate: QueueCandidate, isFree: Bool)] = []

    /// Ends the page, and makes its new links requests of the task.
    func apply(
        to ledger: TaskLedger, pagesMax: Int, _ batch: inout StoreBatch, _ effects: inout CommitEffects
    )
        throws(StoreError) -> TaskLedger.Change
    {
        guard let number = tag.page else { return ledger.endOnlyPage(outcome, of: tag, &batch) }
        var outcome = outcome
        let change = try ledger.endPage(number, of: tag, &batch) { pages, batch in
            var child = tag
            for (index, link) in links.enumerated() {
                var candidate = link.candidate
                let (page, isNext) = (candidate.identity?.pageNumber ?? 1, hasNext && index == 0)
                candidate.identity = nil
                switch pages.admit(page, isFree: link.isFree, pagesMax: pagesMax) {
                case .admitted(let row):
                    TaskRows.put(row, page, of: tag.key, &batch)
                    child.page = page
                    child.attach(to: &candidate.payload)
                    // A started task goes before new ones, which could otherwise keep it from ever ending.
                    if candidate.priority < RequestOwnership.urgentPriority - 1 { candidate.priority += 1 }
                    if isNext { (outcome.error, outcome.flags) = ("", outcome.flags.union(.replaced)) }
                    effects.found.append((candidate, nil))
                case .duplicate:
                    if isNext { outcome.noteRedirectToKnownPage() }
                    effects.known += 1
                case .overBudget:
                    outcome.noteLimit()
                    effects.found.append((candidate, .budget))
                }
            }
            return outcome
        }
        if outcome.warnings.contains(TaskPage.limitCode) {
            effects.warnings.append(.taskPageLimit(tag.id, pagesMax: pagesMax))
        }
        return change
    }

    func encoded(_ modules: ModuleNumbers) -> [UInt8] {
        var writer = RowWriter(capacity: 192)
        writer.text(tag.id)
        writer.text(tag.metaJSON)
        writer.number(tag.page ?? 0)
        writer.text(tag.home)
        TaskRows.write(outcome, to: &writer)
        writer.byte(hasNext ? 1 : 0)
        writer.blob(links.map { $0.isFree ? 1 : 0 })
        writer.blob(
            TransferRow.value(.links(links.map { ($0.candidate, nil) }), parentLog: 0) {
                modules.row(of: $0, notBefore: $0.payload.request.notBefore)
            })
        return writer.bytes
    }
}

extension TaskPageReport {
    init(_ bytes: [UInt8], _ modules: ModuleNumbers) throws(RowError) {
        var reader = unsafe RowReader(bytes.span.bytes)
        tag = TaskTag(id: try reader.text(), metaJSON: try reader.text())
        let page = try reader.number()
        (tag.page, tag.home) = (page == 0 ? nil : page, try reader.text())
        outcome = try TaskRows.read(&reader)
        hasNext = try reader.byte() == 1
        let areFree = try reader.blob()
        let rows = try TransferRow(try reader.part(try reader.count())).links
        guard rows.count == areFree.count else { throw RowError(reason: "a link is missing", offset: 0) }
        for (link, isFree) in zip(rows, areFree) { links.append((try modules.link(link.row), isFree == 1)) }
    }
}

extension TaskPage {
    fileprivate static let limitCode: String = "task_page_limit"

    mutating func noteLimit() {
        if !warnings.contains(Self.limitCode) { warnings.append(Self.limitCode) }
        flags.insert(.incomplete)
    }

    /// Records a redirect to a page that the task already has. For the task's own URL that is a loop, because
    /// the only known pages then are its own redirects.
    fileprivate mutating func noteRedirectToKnownPage() {
        guard flags.contains(.own) else { return flags.formUnion(.replaced) }
        (error, message) = ("redirect_loop", "its redirects form a loop")
    }
}

extension CrawlWarning {
    fileprivate static func taskPageLimit(_ id: String, pagesMax: Int) -> CrawlWarning {
        CrawlWarning(
            TaskPage.limitCode, example: "task \(id)",
            cause: "pages had links beyond their task's limit of \(pagesMax) pages")
    }
}

extension URLFingerprint {
    /// Identifies a request within its task, and is never 0.
    var pageNumber: UInt64 { (high ^ low) | 1 }
}
