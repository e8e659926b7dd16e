import MocraFastPath

/// Which page has the item for each content, in a crawl that drops duplicates.
///
/// With change tracking it outlives a pass. A page that has an item is then never dropped, and keeps its
/// former content until the history has accepted the change or the removal. A copy takes over after that.
///
/// ```
/// table seen: content hash    the owner, as its URL's fingerprint
/// meta "own/" | owner         the content hash of its item, if any
/// meta "new/" | owner         its unconfirmed content hash, if any | its URL
/// meta "copy/" | content hash the URL of the last page that was dropped for it
/// ```
struct DuplicateIndex: Sendable {
    private static let chunkMax: Int = 256

    let index: SiteIndex

    /// Whether the page gets an item.
    func claim(_ hash: ContentHash, for url: WebURL, tracksChanges: Bool) async throws(OutputFailure) -> Bool
    {
        let owner = Self.owner(url)
        return try await index.use { store throws(StoreError) in
            let known = try store.value(.seen, hash.bytes)
            var batch = StoreBatch()
            if known == nil { batch.put(.seen, hash.bytes, owner) }
            var isKept = known == nil || known == owner
            if tracksChanges {
                if try Self.propose(hash.bytes, for: url, store, &batch) {
                    isKept = true
                } else if isKept || index.hasItem.callback?(url) == true {
                    isKept = true
                    batch.put(.meta, Self.key("own", owner), hash.bytes)
                } else {
                    batch.put(.meta, Self.key("copy", hash.bytes), Array(url.href.utf8))
                }
            }
            if !batch.isEmpty { try store.write(batch, durably: false) }
            return isKept
        }
    }

    /// The page has no content any more.
    func noteLoss(of url: WebURL) async throws(OutputFailure) {
        try await index.use { store throws(StoreError) in
            var batch = StoreBatch()
            if try Self.propose([], for: url, store, &batch) { try store.write(batch, durably: false) }
        }
    }

    /// Confirms or discards some of the unconfirmed contents. Returns the copies whose content has lost its
    /// owner, or nil once nothing is left.
    func settle(where isAccepted: @escaping @Sendable (WebURL) throws(StoreError) -> Bool)
        async throws(OutputFailure) -> [WebURL]?
    {
        try await index.use { store throws(StoreError) in
            var rows: [(owner: [UInt8], hash: [UInt8], url: String)] = []
            try store.scanMeta("new") { key, value throws(RowError) in
                var reader = RowReader(value)
                rows.append((Array(key.dropFirst("new/".count)), try reader.blob(), try reader.text()))
                return rows.count < Self.chunkMax
            }
            var copies: [WebURL] = []
            for (owner, hash, text) in rows {
                var batch = StoreBatch()
                batch.delete(.meta, Self.key("new", owner))
                var released = hash
                if let url = try? WebURL(text), try isAccepted(url) {
                    let key = Self.key("own", owner)
                    released = try store.value(.meta, key) ?? []
                    if hash.isEmpty { batch.delete(.meta, key) } else { batch.put(.meta, key, hash) }
                    // Another page may be giving this content up in the same pass.
                    let holder = try store.value(.seen, hash) ?? owner
                    if !hash.isEmpty, try store.value(.meta, Self.key("new", holder)) != nil {
                        batch.put(.seen, hash, owner)
                    }
                    if let copy = try store.value(.meta, Self.key("copy", released)) {
                        copies += [try? WebURL(String(decoding: copy, as: UTF8.self))].compactMap(\.self)
                        batch.delete(.meta, Self.key("copy", released))
                    }
                }
                try Self.release(released, of: owner, store, &batch)
                try store.write(batch, durably: false)
            }
            return rows.isEmpty ? nil : copies
        }
    }

    /// Notes what a page has now, if it has an item. Returns whether it does.
    private static func propose(
        _ hash: [UInt8], for url: WebURL, _ store: any Store, _ batch: inout StoreBatch
    )
        throws(StoreError) -> Bool
    {
        try addMissingOwners(in: store)
        let owner = owner(url)
        guard let accepted = try store.value(.meta, key("own", owner)) else { return false }
        if let earlier = try store.value(.meta, key("new", owner)) {
            let skipped = Array(earlier.dropFirst().prefix(Int(earlier.first ?? 0)))
            if skipped != hash { try release(skipped, of: owner, store, &batch) }
            batch.delete(.meta, key("new", owner))
        }
        guard hash != accepted else { return true }
        var row = RowWriter()
        row.blob(hash)
        row.text(url.href)
        batch.put(.meta, key("new", owner), row.bytes)
        return true
    }

    private static func release(
        _ hash: [UInt8], of owner: [UInt8], _ store: any Store, _ batch: inout StoreBatch
    )
        throws(StoreError)
    {
        if !hash.isEmpty, try store.value(.seen, hash) == owner { batch.delete(.seen, hash) }
    }

    private static func owner(_ url: WebURL) -> [UInt8] { Array(url.fingerprint.description.utf8) }
    static func key(_ kind: String, _ name: [UInt8]) -> [UInt8] { Array("\(kind)/".utf8) + name }
}

extension Note<DuplicateIndex> {
    /// Set if the module drops pages whose content another page has.
    static let duplicates: Note = Note()
}
