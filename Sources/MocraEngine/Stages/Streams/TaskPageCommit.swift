import MocraFastPath

/// A task's share of one page's commit. It makes the page's links requests of the task, and ends the task
/// with its last page.
///
/// Guard of `@unchecked Sendable`: after `init`, only the page's store thread uses it.
final class TaskPageCommit: CommitParticipant, @unchecked Sendable {
    private static let limitCode: String = "task_page_limit"

    private let stream: TaskStream
    private let tag: TaskTag
    private var outcome: TaskPage
    /// Whether the first of the commit's links takes the page's place.
    private let hasNext: Bool
    private var change: TaskLedger.Change?

    init(_ verdict: Verdict, _ attempt: Attempt, _ tag: TaskTag, _ stream: TaskStream) {
        (self.stream, self.tag) = (stream, tag)
        var page = TaskPage(flags: attempt.gaps.isIncomplete || attempt.gaps.isWithheld ? .incomplete : [])
        let request = attempt.entry.payload.request
        var hasNext = false
        switch verdict {
        case .deadLetter(let kind, let message):
            (page.error, page.message) = (kind.rawValue, message)
            page.flags.insert(.incomplete)
        case .filter(let reason): (page.error, page.message) = (reason.rawValue, reason.explanation)
        default:
            (page.items, hasNext) = (attempt.output.items.count, attempt.next != nil)
            // A counter finds the end of a list by running past it.
            if let kind = attempt.record.error, !request.has(.guessed) {
                (page.error, page.message) = (kind.rawValue, attempt.record.message)
            }
        }
        page.warnings = attempt.gaps.warnings.map(\.code)
        if attempt.entry.payload.isStart {
            page.flags.insert(.own)
            (page.url, page.status) = (request.url.href, attempt.record.status)
        } else {
            page.message = ""
        }
        (outcome, self.hasNext) = (page, hasNext)
    }

    func join(_ commit: PageCommit, _ frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError)
        -> ItemBatch?
    {
        // These rows would outlive the task.
        (commit.alias, commit.isRetryable) = (nil, false)
        if tag.page == nil, commit.found.isEmpty {
            change = stream.ledger.endOnlyPage(outcome, of: tag, &batch)
            return change?.result
        }
        let own = commit.candidate.payload
        let namespace = stream.ownership.namespace(module: own.moduleIndex, node: own.nodeIndex)
        let number = tag.page ?? own.request.identity(namespace: namespace).pageNumber
        change = try stream.ledger.endPage(number, of: tag, &batch) { pages, batch in
            admitLinks(of: commit, number, &pages, &batch)
            return outcome
        }
        if outcome.warnings.contains(Self.limitCode) { frontier.warn(limitWarning, &batch) }
        return change?.result
    }

    func commitWasWritten(lastSequence: UInt64) {
        if let change { stream.written(change, sequence: lastSequence) }
    }

    /// Leaves in the commit only what is new to the task. Refused links stay, so that the run counts them.
    private func admitLinks(
        of commit: PageCommit, _ number: UInt64, _ pages: inout TaskPagesMachine, _ batch: inout StoreBatch
    ) {
        let key = tag.key
        var child = tag
        if commit.candidate.payload.isStart { child.home = String(commit.candidate.url.host) }
        var links: [FrontierStore.Found] = []
        for (index, found) in commit.found.enumerated() {
            var (candidate, refusal) = found
            let isNext = hasNext && index == 0
            if refusal == nil, !stream.isInScope(candidate, home: child.home) { refusal = .scope }
            // An unfiltered request is nobody's duplicate.
            let identity = candidate.identity ?? key.hash.mixed(with: .init(high: number, low: UInt64(index)))
            // Any request that is unscoped and no link carries an item.
            let isFree = isNext || candidate.isUnscoped && !candidate.isLink
            candidate.identity = nil
            switch refusal == nil
                ? pages.admit(identity.pageNumber, isFree: isFree, pagesMax: stream.pagesMax) : nil
            {
            case .admitted(let row)?:
                TaskRows.put(row, identity.pageNumber, of: key, &batch)
                child.page = identity.pageNumber
                child.attach(to: &candidate.payload)
                if isNext { (outcome.error, outcome.flags) = ("", outcome.flags.union(.replaced)) }
            case .duplicate?:
                if isNext { redirectsToKnownPage() }
                commit.known += 1
                continue
            case .overBudget?:
                refusal = .budget
                if !outcome.warnings.contains(Self.limitCode) { outcome.warnings.append(Self.limitCode) }
                outcome.flags.insert(.incomplete)
            case nil:
                guard isNext, let refusal else { break }
                (outcome.error, outcome.message) = (refusal.rawValue, "its redirect leads to a refused URL")
            }
            links.append((candidate, refusal))
        }
        commit.found = links
    }

    /// Before the task's URL has a page, the only known pages are its own redirects.
    private func redirectsToKnownPage() {
        guard outcome.flags.contains(.own) else { return outcome.flags.formUnion(.replaced) }
        (outcome.error, outcome.message) = ("redirect_loop", "its redirects form a loop")
    }

    private var limitWarning: CrawlWarning {
        CrawlWarning(
            code: Self.limitCode, severity: .limit, example: "task \(tag.id)",
            cause: "pages had links beyond their task's limit of \(stream.pagesMax) pages",
            remedy: "raise the module's stream.max_pages")
    }
}

extension URLFingerprint {
    /// Identifies a request within its task, and is never 0.
    fileprivate var pageNumber: UInt64 { (high ^ low) | 1 }
}
