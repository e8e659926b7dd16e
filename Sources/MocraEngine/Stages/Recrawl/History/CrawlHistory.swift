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
