import MocraFastPath

/// What a partition that is one shard of a run knows of the others.
struct RemoteShards {
    let map: ShardMap
    let outbox: ShardOutbox
    /// False if nodes of version 0.4.0 may own other shards.
    var takesVotes: Bool = true
}

/// Commits the links and step inputs that a partition does not own as rows of table `queue`, in the batch of
/// the page that found them. The receiver is another lane's partition (`Transfer`) or another shard
/// (`ShardOutbox`), and applies them later.
///
/// ```
/// meta row "key/" fingerprint (16 bytes): the shard that has the request with this idempotency key (1 byte)
/// ```
/// Isolation: the partition's store thread.
final class LinkOutbox {
    private enum Destination: Hashable {
        /// Nil: it stays in the outbox until its shard is imported.
        case partition(Int?)
        case shard(Int, areKeysChecked: Bool = false)
    }

    private static let linksPerRowMax: Int = 512
    /// A larger row for a shard is split, unless it has a single entry.
    private static let splitBytes: Int = 1 << 20

    var router: LinkRouter
    /// Set before the first change if the partition is a shard.
    var remote: RemoteShards?
    private let store: any Store
    private let modules: ModuleNumbers
    private let sequences: RowSequences
    /// The rows for shards, and the "key/" rows, in the batch that is not written yet.
    private var unwrittenRows: [(receiver: Int, count: Int)] = []
    private var unwrittenKeys: [URLFingerprint: Int] = [:]

    init(_ opening: RunOpening, _ sequences: RowSequences) {
        store = opening.store
        modules = opening.modules
        self.sequences = sequences
        router = LinkRouter(opening.layout, absent: opening.absent)
    }

    /// Call it after each batch is written.
    func batchWasWritten() {
        router.releaseClaims()
        if !unwrittenKeys.isEmpty { unwrittenKeys = [:] }
        guard !unwrittenRows.isEmpty else { return }
        remote?.outbox.committed(unwrittenRows)
        unwrittenRows = []
    }

    /// Sends the links that others own, and leaves the rest in `links`.
    ///
    /// - Parameter areKeysChecked: The links come from the shards of their idempotency keys.
    func route(
        _ links: inout [FoundLink], areKeysChecked: Bool, parentLog: UInt64, _ counts: inout StoredCounts,
        _ batch: inout StoreBatch
    ) throws(StoreError) -> [Transfer] {
        let map = areKeysChecked ? nil : remote?.map
        guard map != nil || !router.ownsEverything else { return [] }
        var outgoing: [Destination: [FrontierStore.Found]] = [:]
        var localCount = 0
        for index in links.indices {
            var destination: Destination?
            if let map {
                guard let (shard, isChecked) = try shard(of: links[index], map, &batch) else {
                    counts.ledger.duplicates += 1
                    continue
                }
                if shard != map.own { destination = .shard(shard, areKeysChecked: isChecked) }
            }
            if let destination = destination ?? partition(of: links[index]) {
                outgoing[destination, default: []].append((links[index].candidate, links[index].refusal))
            } else {
                links.swapAt(localCount, index)
                localCount += 1
            }
        }
        links.removeLast(links.count - localCount)
        return outgoing.compactMap { send(.links($1), to: $0, parentLog: parentLog, &counts, &batch) }
    }

    /// Commits a page's links that may wait. Returns the row unless it is for another shard.
    func send(
        _ draft: WaitingLinks.Draft, parentLog: UInt64, _ counts: inout StoredCounts,
        _ batch: inout StoreBatch
    ) -> WaitingLinks.Stored? {
        if let shard = draft.shard {
            let row = draft.value(parentLog: remoteLog(parentLog))
            put(
                ShardMessage.value(transfer: row, areKeysChecked: false), count: draft.count, to: shard,
                &counts, &batch)
            return nil
        }
        let value = draft.value(parentLog: parentLog)
        guard let row = unsafe try? WaitingLinks(value.span.bytes) else {
            preconditionFailure("a draft of waiting links does not decode")
        }
        return put(row, &counts, &batch)
    }

    /// Commits links that wait for the partitions of this process.
    func put(_ row: WaitingLinks, _ counts: inout StoredCounts, _ batch: inout StoreBatch)
        -> WaitingLinks.Stored
    {
        let sequence = sequences.nextFrontier(&counts)
        batch.put(.queue, TransferRow.key(sequence), row.value)
        counts.waitingLinks += row.links.count
        return (sequence, row)
    }

    /// Sends step inputs to partition 0 of the run's home shard. Nil, sending nothing, if that is this one.
    func route(
        _ steps: StepInputs, parentLog: UInt64, _ counts: inout StoredCounts, _ batch: inout StoreBatch
    )
        -> [Transfer]?
    {
        let home = remote.flatMap { $0.map.isHome ? nil : Destination.shard($0.map.home) }
        guard let destination = home ?? (router.partition == 0 ? nil : .partition(0)) else { return nil }
        return send(.steps(steps), to: destination, parentLog: parentLog, &counts, &batch).map { [$0] } ?? []
    }

    /// Tells the shards of seed origins about them. Call it before the seed URLs are admitted.
    ///
    /// - Returns: The sequence of each shard's row.
    @discardableResult
    func share(origins: [String], module: Int, _ counts: inout StoredCounts, _ batch: inout StoreBatch)
        -> [Int: UInt64]
    {
        guard let map = remote?.map else { return [:] }
        let byShard = Dictionary(grouping: origins) { origin in
            // Each origin was taken from a URL.
            (try? WebURL(origin)).map { map.shard(ofHostKey: router.layout.hostKey(of: $0)) } ?? map.own
        }
        let step = modules.number(module: module, node: 0)
        var rows: [Int: UInt64] = [:]
        for (shard, origins) in byShard where shard != map.own {
            let value = ShardMessage.value(origins: origins, firstStep: step)
            rows[shard] = put(value, count: 1, to: shard, &counts, &batch)
        }
        return rows
    }

    /// Sends a feature's note to another shard.
    func send(note: [UInt8], to shard: Int, _ counts: inout StoredCounts, _ batch: inout StoreBatch) {
        put(ShardMessage.value(note: note), count: 1, to: shard, &counts, &batch)
    }

    func send(_ votes: [Vote], to shard: Int, _ counts: inout StoredCounts, _ batch: inout StoreBatch) {
        for start in stride(from: 0, to: votes.count, by: Self.linksPerRowMax) {
            let value = ShardMessage.value(votes: votes[start...].prefix(Self.linksPerRowMax))
            put(value, count: 1, to: shard, &counts, &batch)
        }
    }

    // MARK: Destinations

    /// The next shard on a link's way. Nil if another shard has a request with its idempotency key.
    ///
    /// Such a key names the same request on every host. The request therefore goes to the shard of its key
    /// first, which gives the key to the shard of its host.
    private func shard(of link: borrowing FoundLink, _ map: ShardMap, _ batch: inout StoreBatch)
        throws(StoreError) -> (shard: Int, isChecked: Bool)?
    {
        let shard = map.shard(ofHostKey: link.host)
        // A refused request does not use up its key.
        guard let key = link.seen, key.isIdempotencyKey, link.refusal == nil else { return (shard, false) }
        guard map.shard(ofHostKey: key.host) == map.own else {
            return (map.shard(ofHostKey: key.host), false)
        }
        let name = Array("key/".utf8) + LogRow.key(key.identity.high) + LogRow.key(key.identity.low)
        var holder = unwrittenKeys[key.identity]
        if holder == nil { holder = try store.value(.meta, name)?.first.map(Int.init) }
        if let holder { return holder == shard ? (shard, true) : nil }
        batch.put(.meta, name, [UInt8(shard)])
        unwrittenKeys[key.identity] = shard
        return (shard, true)
    }

    private func partition(of link: borrowing FoundLink) -> Destination? {
        switch router.route(host: link.host, seen: link.seen) {
        case .local: nil
        case .partition(let receiver): .partition(receiver)
        case .parked: .partition(nil)
        }
    }

    // MARK: Rows

    /// Returns what the caller must pass to another partition once the batch is written.
    private func send(
        _ content: Transfer.Content, to destination: Destination, parentLog: UInt64,
        _ counts: inout StoredCounts, _ batch: inout StoreBatch
    ) -> Transfer? {
        switch destination {
        case .partition(let receiver):
            let sequence = sequences.nextFrontier(&counts)
            batch.put(.queue, TransferRow.key(sequence), row(of: content, parentLog: parentLog))
            return receiver.map {
                Transfer(receiver: $0, sequence: sequence, parentLog: parentLog, content: content)
            }
        case .shard(let shard, let areKeysChecked):
            let log = remoteLog(parentLog)
            var pieces = [content]
            while let piece = pieces.popLast() {
                let row = piece.count > Self.linksPerRowMax ? nil : row(of: piece, parentLog: log)
                guard let row, row.count <= Self.splitBytes || piece.count == 1 else {
                    pieces += piece.halves.reversed()
                    continue
                }
                let value = ShardMessage.value(transfer: row, areKeysChecked: areKeysChecked)
                put(value, count: piece.count, to: shard, &counts, &batch)
            }
            return nil
        }
    }

    /// A log row as other shards name it.
    private func remoteLog(_ log: UInt64) -> UInt64 {
        guard 1..<ShardMessage.remoteLogMin ~= log, let own = remote?.map.own else { return log }
        return log + UInt64(own + 1) * ShardMessage.remoteLogMin
    }

    private func row(of content: Transfer.Content, parentLog: UInt64) -> [UInt8] {
        TransferRow.value(content, parentLog: parentLog) {
            modules.row(of: $0, notBefore: $0.payload.request.notBefore)
        }
    }

    /// Returns the row's sequence.
    @discardableResult
    private func put(
        _ value: [UInt8], count: Int, to shard: Int, _ counts: inout StoredCounts, _ batch: inout StoreBatch
    ) -> UInt64 {
        let sequence = (remote?.outbox.sequenceBase ?? 0) + sequences.nextFrontier(&counts)
        batch.put(.queue, ShardOutbox.key(receiver: shard, sequence: sequence, count: count), value)
        unwrittenRows.append((shard, count))
        return sequence
    }
}
