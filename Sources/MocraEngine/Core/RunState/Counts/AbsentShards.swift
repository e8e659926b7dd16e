import MocraFastPath

/// The shards of a run that were exported and dropped. Their URLs still count in the ledger.
///
/// ```
/// meta row "absent/" | shard (1 byte):
///   queued URLs | SHA-256 of the export (bytes) | 1 once an import has begun, else 0
/// ```
package struct AbsentShards: Sendable {
    package struct Entry: Sendable {
        package var queued: Int
        package var checksum: [UInt8]
        package var isImporting = false

        package init(queued: Int, checksum: [UInt8]) { (self.queued, self.checksum) = (queued, checksum) }

        init(_ bytes: RawSpan) throws(RowError) {
            var reader = RowReader(bytes)
            (queued, checksum) = (try reader.count(), try reader.blob())
            isImporting = try reader.byte() != 0
            try reader.finish()
            guard queued < 1 << 48 else { throw RowError(reason: "count out of range", offset: 0) }
        }

        package var bytes: [UInt8] {
            var writer = RowWriter()
            writer.number(queued)
            writer.blob(checksum)
            writer.byte(isImporting ? 1 : 0)
            return writer.bytes
        }
    }

    package static let warningCode = "shard_absent"
    private static let prefix = "absent"

    package let entries: [UInt8: Entry]

    package static func key(_ shard: UInt8) -> [UInt8] { Array("\(prefix)/".utf8) + [shard] }

    static func isKey(_ key: [UInt8]) -> Bool { key.starts(with: "\(prefix)/".utf8) }

    init(_ store: any Store) throws(StoreError) {
        var found: [UInt8: Entry] = [:]
        try store.scanMeta(Self.prefix) { key, value throws(RowError) in
            found[key[key.count - 1]] = try Entry(value)
            return true
        }
        entries = found
    }

    package var isEmpty: Bool { entries.isEmpty }
    /// Queued URLs that the frontier table lacks.
    var queued: Int { entries.values.reduce(0) { $0 + $1.queued } }

    func contains(hostKey: UInt64) -> Bool {
        !entries.isEmpty && entries[KeyLayout.shard(ofHostKey: hostKey)] != nil
    }

    /// Errors: `io` if the host's shard is absent.
    package func requirePresent(hostKey: UInt64, in path: String) throws(StoreError) {
        guard contains(hostKey: hostKey) else { return }
        throw .io(
            path: path,
            reason: "the URL is in shard \(KeyLayout.shard(ofHostKey: hostKey)), which was dropped:"
                + " run `mocra shard import` first")
    }

    /// Errors: `io` if the import of a shard was interrupted.
    func requireNoPartialImport(in path: String) throws(StoreError) {
        guard let shard = entries.first(where: { $0.value.isImporting })?.key else { return }
        throw .io(
            path: path, reason: "the import of shard \(shard) was interrupted: run `mocra shard import` again"
        )
    }

    var warnings: [CrawlWarning] {
        entries.map { shard, entry in
            CrawlWarning(Self.warningCode, subject: "\(shard)", count: max(1, entry.queued))
        }
    }
}
