import MocraFastPath

/// A task's share of one page's commit. It takes the page's links out of the commit, and reports them with
/// the page's outcome to the task's ledger.
///
/// Guard of `@unchecked Sendable`: after `init`, only the page's store thread uses it.
final class TaskPageCommit: CommitParticipant, @unchecked Sendable {
    /// A report to another shard must fit one message.
    private static let remoteBytesMax: Int = 8 << 20

    private let stream: TaskStream
    private var report: TaskPageReport
    private var change: TaskLedger.Change?

    init(_ verdict: Verdict, _ attempt: Attempt, _ tag: TaskTag, _ stream: TaskStream) {
        self.stream = stream
        var page = TaskPage(flags: attempt.gaps.isIncomplete || attempt.gaps.isWithheld ? .incomplete : [])
        let request = attempt.entry.payload.request
        var (tag, hasNext) = (tag, false)
        switch verdict {
        case .deadLetter(let kind, let message):
            (page.error, page.message) = (kind.rawValue, message)
            page.flags.insert(.incomplete)
        case .filter(.withdrawn) where stream.isCancelled:
            (page.error, page.message) = (TaskPage.cancelled, "an operator cancelled the stream's run")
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
            tag.home = String(request.url.host)
        } else {
            page.message = ""
        }
        report = TaskPageReport(tag: tag, outcome: page, hasNext: hasNext)
    }

    func join(_ page: QueueCandidate, _ batch: inout StoreBatch, _ effects: inout CommitEffects)
        throws(StoreError)
    {
        if !effects.found.isEmpty { takeLinks(of: page.payload, from: &effects.found) }
        change = try stream.settle(report, &batch, &effects)
    }

    func commitWasWritten(lastSequence: UInt64) {
        if let change { stream.written(change, sequence: lastSequence) }
    }

    private static func byteCount(of link: QueueCandidate, _ modules: ModuleNumbers) -> Int {
        var writer = RowWriter(capacity: 192)
        modules.row(of: link).write(to: &writer)
        return writer.bytes.count + 32
    }

    /// Moves the page's links from the commit to the report. Refused links stay, so that the run counts them.
    private func takeLinks(of own: PendingRequest, from links: inout [FoundCandidate]) {
        let modules = stream.store.modules
        let namespace = stream.ownership.namespace(module: own.moduleIndex, node: own.nodeIndex)
        let number = report.tag.page ?? own.request.identity(namespace: namespace).pageNumber
        let (key, hadNext) = (report.tag.key, report.hasNext)
        var bytesLeft = stream.otherShard(of: key) == nil ? nil : Self.remoteBytesMax
        var refused: [FoundCandidate] = []
        let priority = TaskTag.priority(of: own.request)
        for (index, found) in links.enumerated() {
            var (candidate, refusal) = found
            let isNext = hadNext && index == 0
            if refusal == nil, !stream.isInScope(candidate, home: report.tag.home) { refusal = .scope }
            if refusal == nil, bytesLeft != nil { bytesLeft? -= Self.byteCount(of: candidate, modules) }
            if refusal == nil, bytesLeft ?? 0 < 0 {
                refusal = .budget
                report.outcome.noteLimit()
            }
            guard let refusal else {
                TaskTag.setPriority(priority, of: &candidate)
                // An unfiltered request gets a unique identity, so that it is never a duplicate.
                candidate.identity =
                    candidate.identity ?? key.hash.mixed(with: .init(high: number, low: UInt64(index)))
                // Any request that is unscoped and no link carries an item.
                report.links.append((candidate, isNext || candidate.role == .carrier))
                continue
            }
            candidate.identity = nil
            refused.append((candidate, refusal))
            guard isNext else { continue }
            (report.hasNext, report.outcome.error) = (false, refusal.rawValue)
            report.outcome.message = "its redirect leads to a refused URL"
        }
        if !report.links.isEmpty { report.tag.page = number }
        links = refused
    }
}
