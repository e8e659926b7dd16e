import MocraFastPath

extension DuplicateIndex {
    /// The index of version 0.4 has only table `seen`.
    static func addMissingOwners(in store: any Store) throws(StoreError) {
        let mark = Array("owners".utf8)
        guard try store.value(.meta, mark) == nil else { return }
        var batch = StoreBatch()
        try store.scan(.seen, from: [], below: nil, reversed: false) { hash, owner in
            let name: [UInt8] = unsafe owner.withUnsafeBytes { unsafe Array($0) }
            let bytes: [UInt8] = unsafe hash.withUnsafeBytes { unsafe Array($0) }
            batch.put(.meta, key("own", name), bytes)
            return true
        }
        batch.put(.meta, mark, [1])
        try store.write(batch, durably: false)
    }
}
