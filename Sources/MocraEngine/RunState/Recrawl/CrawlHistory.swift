import MocraFastPath

/// Operations on the history that modules with `ChangeTracking` keep.
public enum CrawlHistory {
    /// Drops the run in a state directory but keeps its history, so that the next engine there begins a new
    /// pass. A node needs no such call, because all its runs share one history.
    ///
    /// Errors: `StoreError`, such as `locked` while an engine uses the directory.
    public static func beginPass(in directory: String) throws(StoreError) {
        let store = try RunDirectory(directory).openForWriting(in: nil)
        defer { store.close() }
        var batch = StoreBatch()
        for table in StoreTable.allCases where table != HistoryKeys.table {
            var last: [UInt8]?
            try store.scan(table, from: [], below: nil, reversed: true) { key, _ in
                last = unsafe key.withUnsafeBytes { unsafe Array($0) }
                return false
            }
            if let last { batch.deleteRange(table, from: [], below: last + [0]) }
        }
        if let format = try store.value(.meta, StoreFormat.key) { batch.put(.meta, StoreFormat.key, format) }
        try OutputRecord.keepForNextPass(of: store, &batch)
        try store.write(batch, durably: true)
    }

    /// Deletes an account's history from a node's store or a shard. None of its runs may be active there.
    package static func erase(account: String, in host: any RunStoreHost) async throws(StoreError) {
        guard let committer = host.committer(0) else {
            throw .readOnly(path: host.rows.path, reason: "it was opened read-only")
        }
        let prefix = HistoryKeys.prefix(root: host.ownKeyPrefix, account: account)
        try await StoreWriter(owning: committer).commit {
            $0.deleteRange(HistoryKeys.table, from: prefix, below: HistoryKeys.end(of: prefix))
        }
    }
}

/// What one run is told about its history.
package struct HistoryOptions: Sendable {
    /// Each account has its own history.
    package var account = ""
    /// Whether a mass removal is emitted instead of withheld.
    package var confirmsRemovals = false
    /// Whether the crawl takes over the rows that other directories have written for it in upsert tables.
    package var adoptsRows = false
    /// Whether a run without a store emits all items, instead of being refused.
    var isOptional = false
    /// When a node that may have lost the files with this shard's changes was last replaced.
    package var lostUntilMs: Int64?

    package init(account: String = "", confirmsRemovals: Bool = false) {
        (self.account, self.confirmsRemovals) = (account, confirmsRemovals)
    }
}

/// What `why` shows of a URL's history.
struct RevisitStatus: Sendable {
    private let page: PageRow

    /// Nil unless the run tracks changes and has a row for the URL.
    init?(_ url: WebURL, module: String, step: String, run store: any Store) throws(StoreError) {
        guard let bytes = try store.value(.meta, PassRow.key(module: module)) else { return nil }
        let keys = HistoryKeys(prefix: try PassRow.read(bytes, in: store).prefix)
        let reader = HistoryReader(store: (store as? RunStore)?.host.rows ?? store, keys: keys)
        var found = try reader.page(HistoryPass.id(of: Request(url), step: step))
        if found == nil { found = try reader.page(HistoryPass.id(of: Request(url), step: nil)) }
        guard let page = found else { return nil }
        self.page = page
    }

    var lines: [String] {
        times.compactMap { entry in entry.time.map { "  \(entry.label): \($0)" } }
    }

    func writeFields(to writer: inout JSONWriter) {
        for entry in times { writer.field(entry.name, entry.time) }
    }

    private var times: [(name: String, label: String, time: String?)] {
        func text(_ ms: Int64) -> String? { ms == 0 ? nil : WallClockInstant(milliseconds: ms).description }
        return [
            ("last_change", "last change", text(page.changedAt)),
            ("gone_since", "gone since", text(page.goneSince)),
            ("next_visit", "next visit", text(page.dueAt)),
        ]
    }
}
