/// How much of a `SeedFile` a run has queued.
///
/// ```
/// meta row "seeds/" module "/" variant "/" digest, with the value: byte offset | seed count
/// ```
package struct SeedCheckpoint: Sendable, Equatable {
    private static let keyPrefix = "seeds/"

    /// Where the first unread seed starts.
    var offset = 0
    /// The number of seeds before `offset`.
    var count = 0

    var encoded: [UInt8] {
        var row = RowWriter()
        row.number(offset)
        row.number(count)
        return row.bytes
    }

    static func key(of file: SeedFile.Record, module: CompiledModule) -> [UInt8] {
        Array("\(keyPrefix)\(module.name)/\(module.taskRules.requestsVariant)/\(file.digest)".utf8)
    }

    /// All of a run's checkpoints, by key.
    package static func all(in store: any Store) throws(StoreError) -> [[UInt8]: SeedCheckpoint] {
        var checkpoints: [[UInt8]: SeedCheckpoint] = [:]
        // "0" follows the slash that ends the prefix.
        let (lower, upper) = (Array(keyPrefix.utf8), Array((keyPrefix.dropLast() + "0").utf8))
        try store.scan(.meta, from: lower, below: upper, reversed: false) { key, value throws(StoreError) in
            do throws(RowError) {
                var row = RowReader(value)
                checkpoints[unsafe key.withUnsafeBytes { unsafe Array($0) }] = SeedCheckpoint(
                    offset: try row.count(), count: try row.count())
                try row.finish()
                return true
            } catch {
                throw .corrupt(path: store.path, reason: "meta row \"seeds\": \(error)")
            }
        }
        return checkpoints
    }

    /// The number of seeds in `files` that no module of a stored run has queued.
    package static func unreadCount(of files: [SeedFile.Record], in store: any Store) throws(StoreError)
        -> Int
    {
        let checkpoints = try all(in: store)
        return files.reduce(0) { total, file in
            let counts = checkpoints.filter { $0.key.reversed().starts(with: file.digest.utf8.reversed()) }
                .map(\.value.count)
            return total + max(0, file.count - (counts.max() ?? 0))
        }
    }
}
