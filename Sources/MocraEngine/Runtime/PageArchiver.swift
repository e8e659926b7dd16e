import MocraFastPath

/// Sends a lane's responses to the archive before their module sees them, and tracks the pending writes.
///
/// A page commits only after its record is written. A crash can therefore duplicate a record, but cannot lose
/// one for a completed page.
final class PageArchiver {
    private let archive: RunArchive
    private let modules: [CompiledModule]
    private let requestBuilder: FetchRequestBuilder
    private let keepsDeadLetters: Bool
    private var receipts: [RequestID: [ArchiveReceipt]] = [:]

    /// Nil if the run has no archive.
    init?(_ context: RunContext, keepsDeadLetters: Bool) {
        guard let archive = context.archive else { return nil }
        self.archive = archive
        modules = context.modules
        requestBuilder = FetchRequestBuilder(context)
        self.keepsDeadLetters = keepsDeadLetters
    }

    func add(
        _ response: borrowing Response, of id: RequestID, _ entry: RequestEntry<PendingRequest>,
        _ step: ResponseClassifier.Step
    ) {
        var pending = entry.payload
        // The response has the request with the session that it used.
        pending.request = response.request
        let module = modules[pending.moduleIndex]
        var facts = ArchivedFacts()
        facts.turn = replayTurn(step)
        facts.module = module.name
        facts.notes = pending.request.meta
        facts.node = module.nodes[pending.nodeIndex].key.name
        facts.depth = entry.depth
        facts.parent = pending.parent?.href
        facts.redirectChain = pending.redirectChain.map(\.href)
        facts.fetchMs = response.fetchMs
        facts.wireBytes = response.wireBytes
        facts.isTruncated = response.isTruncated
        if case .fail(let failure, _) = step { facts.failure = failure }
        var page = response.archived()
        page.isNotModified = response.status == 304 && module.changes != nil
        if page.isNotModified { facts.turn = .parse }
        page.date = WallClockInstant(milliseconds: response.fetchedAt.milliseconds - Int64(response.fetchMs))
        page.facts = facts.fields
        receipts[id] = archive.add(page, requestBuilder.request(for: pending, isPaced: false))
    }

    /// The writes to wait for before the page ends.
    func takeReceipts(of id: RequestID) -> [ArchiveReceipt] {
        receipts.removeValue(forKey: id) ?? []
    }

    /// Whether a page ends with this step, without reaching its module.
    func endsWithoutModule(_ step: ResponseClassifier.Step) -> Bool {
        switch step {
        case .status(let isDeadLetter), .fail(_, let isDeadLetter): isDeadLetter && keepsDeadLetters
        case .skip: true
        case .parse, .redirect, .retry, .retryLocally: false
        }
    }

    /// Which function of its step gets the response, now and in a replay.
    private func replayTurn(_ step: ResponseClassifier.Step) -> ArchivedFacts.Turn? {
        switch step {
        case .parse: .parse
        case .redirect: .status
        case .status, .fail: endsWithoutModule(step) ? nil : .status
        case .skip, .retry, .retryLocally: nil
        }
    }
}
