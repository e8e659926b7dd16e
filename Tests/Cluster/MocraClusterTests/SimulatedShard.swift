import MocraFastPath

@testable import MocraCluster
@testable import MocraCore
@testable import MocraEngine

/// A web whose page N links to pages 2N+1 and 2N+2, and to one more that other pages link to as well.
struct SimulatedWeb {
    let pages: Int

    static let module = try! CompiledModule(ModuleParts(SiteModule(starts: [WebURL("http://d0.test/0")])))

    func links(of page: Int) -> [Int] {
        [2 * page + 1, 2 * page + 2].filter { $0 < pages } + [page * 7 % pages]
    }

    /// The seed and all links, minus the first reference to each page.
    var duplicates: Int { 1 + (0..<pages).reduce(0) { $0 + links(of: $1).count } - pages }

    func found(_ page: Int) throws -> FrontierStore.Found {
        let request = Request(try WebURL("http://d\(page).test/\(page)"))
        let pending = PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0, parent: nil)
        let identity = request.identity(namespace: 0)
        return (
            .init(url: request.url, identity: identity, depth: 0, priority: 0, payload: pending),
            nil
        )
    }
}

/// The engine's frontier and outbox on one journal, with each commit made on the caller's thread.
final class SimulatedShard {
    private final class Host: RunStoreHost {
        let ownKeyPrefix: [UInt8] = []
        let rows: any Store
        init(_ journal: ShardJournal) { rows = JournaledStore(journal) }
        func committer(_ thread: Int) -> GroupCommitter? { nil }
        func numberKey(_ id: String) -> [UInt8] { Array("number".utf8) }
        func release() {}
    }

    let journal: ShardJournal
    let frontier: FrontierStore
    let outbox: ShardOutbox
    private let web: SimulatedWeb
    private var batch = StoreBatch()
    private(set) var arrivals = 0

    init(_ journal: ShardJournal, _ map: ShardMap, _ web: SimulatedWeb) throws {
        let prefix = journal.keys.prefix(ofRun: 1)!
        let store = RunStore(id: "run", path: "", prefix: prefix, in: Host(journal), isNew: false)
        let opening = try RunOpening(store, [SimulatedWeb.module], newRun: RunIdentifier(high: 0, low: 1))
        self.journal = journal
        self.web = web
        frontier = FrontierStore(opening, maxDepth: nil)
        outbox = try ShardOutbox(run: "run", map, steps: 0, sequenceBase: 0, store: store) {
            try? store.write($0, durably: true)
        }
        frontier.outbox.remote = RemoteShards(map: map, outbox: outbox)
    }

    var isIdle: Bool { frontier.counts.ledger.queued == 0 && outbox.inTransit == 0 }

    func seed() throws {
        guard frontier.outbox.remote?.map.isHome == true, try frontier.store.value(.tasks, [0]) == nil else {
            return
        }
        try commit { batch in
            batch.put(.tasks, [0], [])
            _ = try frontier.admit([web.found(0)], parentLog: 0, &batch)
        }
    }

    func crawlPage() throws {
        var next: FrontierStore.Candidate?
        try frontier.table.scan(from: FrontierKey(host: 0, order: 0, depth: 0, sequence: 0)) { key, value in
            next = try? frontier.modules.candidate(FrontierRow(value), key)
            return false
        }
        guard let page = next, let place = page.payload.place, let number = Int(page.url.path.dropFirst())
        else { return }
        try commit { batch in
            try frontier.settle(
                page.payload.request, at: place, identity: page.identity, depth: 0, .done, log: 0, &batch)
            _ = try frontier.admit(web.links(of: number).map(web.found), parentLog: 0, &batch)
        }
    }

    func receive(_ bytes: [UInt8]) throws {
        arrivals += 1
        for links in LinkBatch.decode(bytes)! {
            let messages = try links.rows.map { ($0.sequence, try ShardMessage($0.value, for: frontier)) }
            try commit { _ = try frontier.receive(messages, from: links.sender, &$0) }
        }
    }

    private func commit(_ change: (inout StoreBatch) throws -> Void) throws {
        defer { batch.removeAll() }
        try change(&batch)
        frontier.count(RunCounters(), &batch)
        try frontier.store.write(batch, durably: true)
        frontier.outbox.batchWasWritten()
    }
}
