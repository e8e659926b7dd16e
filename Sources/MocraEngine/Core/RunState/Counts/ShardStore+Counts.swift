extension ShardStore {
    /// A store that measures each run by its discovered URLs.
    ///
    /// - Parameter journal: It must have been acquired.
    package convenience init(_ journal: ShardJournal) throws(StoreError) {
        // Counters that cannot be read must not keep a run from being deleted.
        try self.init(journal) { (try? PartitionRows($0))?.total?.ledger.discovered ?? 0 }
    }
}
