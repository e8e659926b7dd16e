/// A node's store, opened once to verify any number of its runs.
package final class SharedStoreVerification {
    /// Faults of the files and of the store's own rows, which concern every run.
    package private(set) var report: StoreVerification.Report
    private let store: SharedStore?

    /// Errors: as `StoreVerification.verify`.
    package init(path: String) throws(StoreError) {
        let (reader, report) = try StoreVerification().verifyFiles(path)
        self.report = report
        store = reader.map(SharedStore.init(reader:))
        do throws(StoreError) {
            let start = Array("a".utf8)
            try reader?.scanUncached(.meta, from: start, below: nil, isDamaged: !report.isWhole) { _, _ in
                true
            }
        } catch {
            guard case .corrupt(_, let reason) = error else { throw error }
            self.report.add(.meta, nil, "the records of the runs: \(reason)")
        }
    }

    deinit { store?.release() }

    /// Whether the run has rows. True if that cannot be read or its record is missing, so that verifying the
    /// run reports the fault.
    package func hasStarted(_ run: RunDirectory) -> Bool {
        do throws(StoreError) {
            guard let store, try store.prefix(of: run.id) == nil else { return true }
            return try !store.hasRecord(of: run.id)
        } catch {
            return true
        }
    }

    package func verify(
        _ run: RunDirectory, with verification: StoreVerification
    ) throws(StoreError) -> StoreVerification.Report {
        var report = report
        report.path = run.storePath
        guard let store else { return report }
        let prefix: KeyPrefix?
        do throws(StoreError) {
            prefix = try store.prefix(of: run.id)
            if prefix == nil, try !store.hasRecord(of: run.id) {
                throw .corrupt(path: run.path, reason: "the node's store lacks this run")
            }
        } catch {
            guard case .corrupt(_, let reason) = error else { throw error }
            report.add(.meta, nil, reason)
            return report
        }
        guard let prefix else { throw .foreign(path: run.path, reason: "it contains no crawl") }
        for table in StoreTable.allCases {
            try verification.verify(table, of: store.database, under: prefix, &report)
        }
        return report
    }
}
