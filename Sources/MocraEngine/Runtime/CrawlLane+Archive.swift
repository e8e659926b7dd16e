// What a lane does where answers are kept as they came: each goes to the archive before its module sees it,
// and its page is done only once it is written there. So a page may be there twice after a crash, and never
// is one missing that counts as done.

import MocraFastPath

/// The archives of a run, and what requests look like that were sent.
struct RunArchive: Sendable {
    private let sinks: [WARCSink]
    private let userAgent: String
    private let acceptEncoding: String

    /// Nil where no sink is one.
    init?(_ all: [any Sink], _ configuration: EngineConfiguration, isDurable: Bool) {
        sinks = all.compactMap { $0 as? WARCSink }
        guard !sinks.isEmpty else { return nil }
        userAgent = configuration.download.effectiveUserAgent
        acceptEncoding = configuration.download.fetch.acceptEncoding
        let facts = [
            ("robots", configuration.politeness.robots.rawValue), ("http-header-user-agent", userAgent),
        ]
        for sink in sinks { sink.begin(isDurable: isDurable, facts.map { ($0.0, $0.1) }) }
    }

    /// The sinks that take items.
    static func others(_ sinks: [any Sink]) -> [any Sink] { sinks.filter { !($0 is WARCSink) } }

    func add(_ page: ArchivedPage, _ request: FetchRequest) -> [ArchiveReceipt] {
        var page = page
        page.url = request.url.href
        page.isHead = request.method == "HEAD"
        do throws(FetchError) {
            page.request = try request.text(userAgent: userAgent, acceptEncoding: acceptEncoding)
        } catch {
            // A downloader of the author's own may send what the fetch core refuses to.
            page.request = Array("\(request.method) \(request.url.requestTarget) HTTP/1.1\r\n\r\n".utf8)
        }
        return sinks.map { $0.add(page) }
    }
}

extension AnswerMachine.Step {
    /// The page ends here, and nobody delivers it. `isKept`: the run has a place for dead letters.
    func endsWithoutModule(isKept: Bool) -> Bool {
        switch self {
        case .status(let isDeadLetter), .fail(_, let isDeadLetter): isDeadLetter && isKept
        case .skip: true
        case .parse, .redirect, .retry, .retryLocally: false
        }
    }

    /// What a node is given the answer for, and in a replay again; nil for nothing.
    fileprivate func turn(isKept: Bool) -> ArchivedFacts.Turn? {
        switch self {
        case .parse: .parse
        case .redirect: .status
        case .status, .fail: endsWithoutModule(isKept: isKept) ? nil : .status
        case .skip, .retry, .retryLocally: nil
        }
    }
}

extension CrawlLane {
    /// Gives a page's answer to the archive.
    func file(_ id: RequestID, _ response: borrowing Response, _ step: AnswerMachine.Step) {
        guard let archive = context.archive else { return }
        let entry = frontier.entry(id)
        var pending = entry.payload
        // With the session that it had.
        pending.request = response.request
        let module = context.modules[pending.moduleIndex]
        var facts = ArchivedFacts()
        facts.turn = step.turn(isKept: context.durable != nil)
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
        page.date = WallClockInstant(
            milliseconds: response.fetchedAt.milliseconds - Int64(response.fetchMs))
        page.facts = facts.fields
        filings[id] = archive.add(page, fetchRequest(pending, isPaced: false))
    }

    /// Gives a robots.txt to the archive. Nothing waits for it: it is no page.
    func file(_ request: FetchRequest, _ download: borrowing Download) {
        guard let archive = context.archive else { return }
        var page = download.archived()
        page.date = .now()
        _ = archive.add(page, request)
    }

    /// Returns once the archive has the page's answer; at once where there is none. False when it will never
    /// have it: the run ends then, and the page stays in the frontier.
    func isFiled(_ id: RequestID) async -> Bool {
        guard context.archive != nil, let receipts = filings.removeValue(forKey: id) else { return true }
        for receipt in receipts {
            guard let failure = await receipt.wait() else { continue }
            frontier.putBack(id)
            context.coordinator.end(.failed(.sink(failure)))
            return false
        }
        return true
    }
}
