import MocraFastPath

/// Operations on the history of a node's job, which belongs to its account and name.
package enum JobHistory {
    static func keys(root: [UInt8], account: String, name: String) -> HistoryKeys {
        HistoryKeys(root: root, account: account, module: "job/" + name)
    }

    /// Deletes a job's history from a node's store or a shard. None of its passes may be active there.
    ///
    /// - Parameter name: Nil for every history of the account.
    package static func erase(account: String, name: String?, in host: any RunStoreHost)
        async throws(StoreError)
    {
        guard let name else { return try await CrawlHistory.erase(account: account, in: host) }
        guard let committer = host.committer(0) else {
            throw .readOnly(path: host.rows.path, reason: "it was opened read-only")
        }
        let prefix = keys(root: host.ownKeyPrefix, account: account, name: name).prefix
        try await StoreWriter(owning: committer).commit {
            $0.deleteRange(HistoryKeys.table, from: prefix, below: HistoryKeys.end(of: prefix))
        }
    }
}
