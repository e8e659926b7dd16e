import MocraFastPath

/// What a frontier that is one shard of a run knows of the others.
struct RemoteShards {
    let map: ShardMap
    let outbox: ShardOutbox
    /// Outbox rows in the batch that is not written yet.
    var unwritten: [(receiver: Int, count: Int)] = []
    /// The sequence of the last row applied from each sender, as far as it has been read.
    var applied: [Int: UInt64] = [:]
    /// The "key/" rows in the batch that is not written yet.
    var unwrittenKeys: [URLFingerprint: Int] = [:]
}

/// Sends work to the shard that owns it, and applies what other shards send.
///
/// ```
/// meta row "applied/" sender: the sequence of its last row that was applied (8 bytes)
/// meta row "key/" fingerprint (16 bytes): the shard that has the request with this idempotency key (1 byte)
/// ```
extension FrontierStore {
    private static var linksPerRowMax: Int { 512 }
    /// A larger row is split, unless it has a single entry.
    private static var splitBytes: Int { 1 << 20 }

    // MARK: Sending

    /// Sends the URLs of other shards, and leaves this shard's with their keys.
    ///
    /// An idempotency key names the same request on every host. Such a request therefore goes to the shard of
    /// its key first, which passes it on only if no other shard has one with that key.
    ///
    /// - Parameter areKeysChecked: The URLs come from the shards of their idempotency keys.
    func routeToShards(
        _ found: inout [Found], _ keys: inout [Keys], areKeysChecked: Bool, parentLog: UInt64,
        _ batch: inout StoreBatch
    ) throws(StoreError) {
        guard let map = remote?.map, !areKeysChecked else { return }
        // By shard, and then by shard again for those whose keys were checked here.
        var outgoing: [Int: [Found]] = [:]
        var localCount = 0
        for index in keys.indices {
            var shard = map.shard(ofHostKey: keys[index].host)
            var isChecked = false
            // A refused request does not use up its key.
            if let seen = keys[index].seen, seen.host != keys[index].host, found[index].refusal == nil {
                isChecked = map.shard(ofHostKey: seen.host) == map.own
                if !isChecked {
                    shard = map.shard(ofHostKey: seen.host)
                } else if try assign(key: seen.identity, to: shard, &batch) != shard {
                    counts.ledger.duplicates += 1
                    continue
                }
            }
            guard shard == map.own else {
                outgoing[isChecked ? map.count + shard : shard, default: []].append(found[index])
                continue
            }
            if localCount < index { (found[localCount], keys[localCount]) = (found[index], keys[index]) }
            localCount += 1
        }
        keys.removeLast(keys.count - localCount)
        for (line, links) in outgoing {
            for start in stride(from: 0, to: links.count, by: Self.linksPerRowMax) {
                let row = Array(links[start...].prefix(Self.linksPerRowMax))
                send(
                    .links(row), to: line % map.count, areKeysChecked: line >= map.count,
                    parentLog: parentLog, &batch)
            }
        }
    }

    /// Gives an idempotency key to a shard, unless one has it already. Returns the one that has it.
    private func assign(key: URLFingerprint, to shard: Int, _ batch: inout StoreBatch) throws(StoreError)
        -> Int
    {
        let name = Array("key/".utf8) + LogRow.key(key.high) + LogRow.key(key.low)
        if let holder = remote?.unwrittenKeys[key] { return holder }
        if let holder = try store.value(.meta, name)?.first { return Int(holder) }
        batch.put(.meta, name, [UInt8(shard)])
        remote?.unwrittenKeys[key] = shard
        return shard
    }

    /// False if this is the home shard, or the run has no shards.
    func sendHome(_ steps: StepInputs, parentLog: UInt64, _ batch: inout StoreBatch) -> Bool {
        guard let map = remote?.map, !map.isHome else { return false }
        send(.steps(steps), to: map.home, parentLog: parentLog, &batch)
        return true
    }

    /// Tells the shards of seed origins about them. Call it before the seed URLs are admitted.
    func shareOrigins(_ origins: [String], module: Int, _ batch: inout StoreBatch) {
        guard let map = remote?.map else { return }
        let byShard = Dictionary(grouping: origins) { origin in
            // Each origin was taken from a URL.
            (try? WebURL(origin)).map { map.shard(ofHostKey: layout.hostKey(of: $0)) } ?? map.own
        }
        let step = modules.number(module: module, node: 0)
        for (shard, origins) in byShard where shard != map.own {
            put(ShardMessage.value(origins: origins, firstStep: step), count: 1, to: shard, &batch)
        }
    }

    private func send(
        _ content: Transfer.Content, to shard: Int, areKeysChecked: Bool = false,
        parentLog: UInt64, _ batch: inout StoreBatch
    ) {
        var parentLog = parentLog
        if 1..<ShardMessage.remoteLogMin ~= parentLog, let own = remote?.map.own {
            parentLog += UInt64(own + 1) * ShardMessage.remoteLogMin
        }
        let transfer = row(of: content, parentLog: parentLog)
        guard transfer.count <= Self.splitBytes || content.count == 1 else {
            for half in content.halves {
                send(half, to: shard, areKeysChecked: areKeysChecked, parentLog: parentLog, &batch)
            }
            return
        }
        put(
            ShardMessage.value(transfer: transfer, areKeysChecked: areKeysChecked), count: content.count,
            to: shard,
            &batch)
    }

    private func put(_ value: [UInt8], count: Int, to shard: Int, _ batch: inout StoreBatch) {
        let sequence = (remote?.outbox.sequenceBase ?? 0) + sequences.nextFrontier(&counts)
        let key = ShardOutbox.key(receiver: shard, sequence: sequence, count: count)
        batch.put(.queue, key, value)
        remote?.unwritten.append((shard, count))
    }

    // MARK: Receiving

    /// Applies the messages of a shard that have not been applied yet. A sender always begins with its first
    /// unacknowledged row, so none is left out.
    func receive(
        _ messages: [(sequence: UInt64, message: ShardMessage)], from sender: Int, _ batch: inout StoreBatch
    ) throws(StoreError) -> Admission {
        let key = Array("applied/\(sender)".utf8)
        var last = if let known = remote?.applied[sender] { known } else { try appliedSequence(key) }
        var total = Admission()
        for (sequence, message) in messages where sequence > last {
            last = sequence
            switch message {
            case .origins(let origins, let module): putOrigins(origins, module: module, &batch)
            case .work(let links, let steps, let parentLog, let areKeysChecked):
                let admission = try admit(links, areKeysChecked: areKeysChecked, parentLog: parentLog, &batch)
                total.queued += admission.queued
                total.newCount += admission.newCount
                try accept(steps, parentLog: parentLog, &batch, &total)
            }
        }
        remote?.applied[sender] = last
        batch.put(.meta, key, LogRow.key(last))
        count(RunCounters(), &batch)
        return total
    }

    private func appliedSequence(_ key: [UInt8]) throws(StoreError) -> UInt64 {
        try store.value(.meta, key)?.reduce(0) { $0 << 8 | UInt64($1) } ?? 0
    }
}
