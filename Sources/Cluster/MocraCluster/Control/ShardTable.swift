package import MocraEngine
package import MocraRaft

/// A shard in the control state. Its rows are in its journal.
package struct ControlShard: Codable, Sendable, Equatable {
    package var owner: MemberID?
    /// The owner's latest acquisition. Nil until it has asked for one.
    package var epoch: FencingToken?
    /// The node that is catching up in order to take the shard over.
    package var successor: MemberID?
    package var isSuccessorReady: Bool = false
    /// The node that follows the journal all the time, because a replay would take long.
    package var heir: MemberID?
    /// The last node that gave the shard up or lost it, and may still have a copy.
    var formerOwner: MemberID?
    /// The table's `handovers` when `formerOwner` lost the shard. A higher value means a more recent copy.
    var formerUntil: Int?
    /// How long no request had been sent when the last owner released it. 0 once it is acquired.
    package var restedMs: Int = 0
    /// The journal has at least this many records.
    package var sequence: UInt64 = 0
    /// The epoch in which it reached `sequence`.
    var writtenIn: FencingToken?
    var restart: JournalHistory.Restart?
    /// An operator has allowed the owner to continue from its copy, whatever that lacks.
    package var isRecoveryForced: Bool?

    package var history: JournalHistory {
        JournalHistory(sequence: sequence, epoch: writtenIn, restart: restart)
    }
}

/// A change to the shards. Case names and labels are part of the Raft log's format.
package enum ShardCommand: Codable, Sendable, Equatable {
    /// Fixes the number of shards and the key of their journals. Only the first has an effect.
    case create(count: Int, key: [UInt8])
    /// Asks for a new epoch, which the owner needs each time it opens the journal.
    case acquire(shard: Int, member: MemberID)
    case progress(shard: Int, sequence: UInt64)
    /// The successor has caught up.
    case ready(shard: Int, member: MemberID)
    /// The owner has stopped all work in the shard. The epoch keeps a delayed command from applying.
    case release(shard: Int, member: MemberID, epoch: FencingToken?, restedMs: Int = 0)
    /// Sets an operator's override for a host. Nil removes it.
    case override(host: String, order: HostOrder?)
    /// The owner names the node that is to follow its journal. Nil if none is needed.
    case setHeir(shard: Int, member: MemberID, heir: MemberID?)
}

/// Places the shards: evenly on the nodes that accept work, and with as few moves as possible.
///
/// A shard leaves a node that holds its lease only when that node releases it.
package struct ShardTable: Codable, Sendable, Equatable {
    package static let overridesMax: Int = 10_000

    /// Encrypts the journals, which contain cookies and request headers.
    package let key: [UInt8]
    package private(set) var shards: [ControlShard]
    /// How often a shard has changed its owner.
    package private(set) var handovers: Int = 0
    /// Operators' overrides, by host. They are replicated because any node may come to own a host.
    package private(set) var overrides: [String: HostOrder] = [:]

    init(count: Int, key: [UInt8]) {
        self.key = key
        shards = Array(repeating: ControlShard(), count: count)
    }

    /// - Parameter epoch: A new one, for `acquire`.
    mutating func apply(_ command: ShardCommand, epoch: FencingToken) -> ControlResult {
        switch command {
        case .create: return .stale
        case .acquire(let index, let member):
            guard shard(index)?.owner == member else { return .stale }
            (shards[index].epoch, shards[index].restedMs) = (epoch, 0)
            return .acquired(epoch: epoch)
        case .progress(let index, let sequence):
            guard let known = shard(index) else { return .stale }
            shards[index].sequence = max(known.sequence, sequence)
        case .ready(let index, let member):
            guard shard(index)?.successor == member else { return .stale }
            shards[index].isSuccessorReady = true
        case .release(let index, let member, let epoch, let restedMs):
            guard let known = shard(index), known.owner == member, known.epoch == epoch,
                known.isSuccessorReady
            else { return .stale }
            promoteSuccessor(of: index)
            shards[index].restedMs = restedMs
        case .override(let host, let order):
            guard order == nil || overrides[host] != nil || overrides.count < Self.overridesMax else {
                return .queueFull
            }
            overrides[host] = order
        case .setHeir(let index, let member, let heir):
            guard shard(index)?.owner == member else { return .stale }
            shards[index].heir = heir
        }
        return .done
    }

    /// Forgets in which epoch each journal was last written. After a forced recovery, the journals may have
    /// later owners than this table knows.
    mutating func forgetWriters() {
        for index in shards.indices { (shards[index].writtenIn, shards[index].isRecoveryForced) = (nil, nil) }
    }

    mutating func apply(_ command: JournalCommand) -> ControlResult {
        switch command {
        case .advance(let reports):
            for report in reports {
                guard let known = shard(report.shard),
                    known.writtenIn.map({ ($0, known.sequence) < (report.epoch, report.sequence) }) != false
                else { continue }
                shards[report.shard].writtenIn = report.epoch
                shards[report.shard].sequence = report.sequence
                if report.epoch == known.epoch { shards[report.shard].isRecoveryForced = nil }
            }
        case .assign(let index, let member, let epoch, let isForced):
            guard let known = shard(index), known.epoch == epoch else { return .stale }
            setSuccessor(member, of: index)
            promoteSuccessor(of: index)
            shards[index].isRecoveryForced = isForced ? true : nil
        case .restart(let index, let restart, let sequence, _):
            guard shard(index)?.epoch == restart.epoch else { return .stale }
            (shards[index].restart, shards[index].writtenIn) = (restart, restart.epoch)
            (shards[index].sequence, shards[index].isRecoveryForced) = (sequence, nil)
        case .noteLoss(let index):
            guard shard(index) != nil else { return .stale }
        }
        return .done
    }

    /// - Parameters:
    ///   - live: The nodes that hold a lease.
    ///   - accepting: Those of them that may have shards.
    mutating func rebalance(live: Set<MemberID>, accepting: Set<MemberID>) {
        var assigned = Dictionary(uniqueKeysWithValues: accepting.map { ($0, [Int]()) })
        var unplaced: [Int] = []
        for index in shards.indices {
            if let next = shards[index].successor, !accepting.contains(next) { setSuccessor(nil, of: index) }
            if let owner = shards[index].owner, !live.contains(owner) { promoteSuccessor(of: index) }
            if let member = shards[index].successor ?? shards[index].owner, accepting.contains(member) {
                assigned[member]?.append(index)
            } else {
                unplaced.append(index)
            }
        }
        // The nodes with the most shards get the remainder.
        let members = accepting.sorted { (assigned[$1]?.count ?? 0, $0) < (assigned[$0]?.count ?? 0, $1) }
        var capacity: [MemberID: Int] = [:]
        for (rank, member) in members.enumerated() {
            let quota = shards.count / members.count + (rank < shards.count % members.count ? 1 : 0)
            capacity[member] = quota - (assigned[member]?.count ?? 0)
        }
        for member in members {
            guard let own = assigned[member], let free = capacity[member], free < 0 else { continue }
            // Ranks how cheap a shard is to move. Cheapest is one that is still on its way to this node. Next
            // come those whose former owner has capacity and may have a copy: first unopened shards, and then
            // those with the most recent copy.
            func ease(_ index: Int) -> (Int, Int, Int) {
                let shard = shards[index]
                guard shard.owner == member else { return (3, 0, index) }
                guard let former = shard.formerOwner, capacity[former, default: 0] > 0 else {
                    return (0, 0, index)
                }
                return (shard.epoch == nil ? 2 : 1, shard.formerUntil ?? 0, index)
            }
            unplaced += own.sorted { ease($0) < ease($1) }.suffix(-free)
        }
        place(unplaced, on: members, capacity: capacity.mapValues { max(0, $0) })
    }

    private mutating func place(_ unplaced: [Int], on members: [MemberID], capacity: [MemberID: Int]) {
        var capacity = capacity
        var moving: [Int] = []
        for index in unplaced {
            setSuccessor(nil, of: index)
            if let owner = shards[index].owner, capacity[owner, default: 0] > 0 {
                capacity[owner]? -= 1
            } else {
                moving.append(index)
            }
        }
        // These nodes have a copy, or may have one.
        for preferred in [\ControlShard.heir, \.formerOwner] {
            for index in exchange(&moving, with: []) {
                if let member = shards[index][keyPath: preferred], capacity[member, default: 0] > 0 {
                    capacity[member]? -= 1
                    move(index, to: member)
                } else {
                    moving.append(index)
                }
            }
        }
        let slots = members.flatMap { Array(repeating: $0, count: capacity[$0] ?? 0) }
        for (index, member) in zip(moving, slots) { move(index, to: member) }
    }

    private mutating func move(_ index: Int, to member: MemberID) {
        if shards[index].owner == nil {
            shards[index].owner = member
        } else {
            setSuccessor(member, of: index)
        }
    }

    private func shard(_ index: Int) -> ControlShard? { shards.indices.contains(index) ? shards[index] : nil }

    private mutating func setSuccessor(_ member: MemberID?, of index: Int) {
        (shards[index].successor, shards[index].isSuccessorReady) = (member, false)
    }

    private mutating func promoteSuccessor(of index: Int) {
        // An owner that never opened the shard has no complete copy.
        if shards[index].epoch != nil {
            (shards[index].formerOwner, shards[index].formerUntil) = (shards[index].owner, handovers)
        }
        (shards[index].owner, shards[index].epoch) = (shards[index].successor, nil)
        // A forced recovery applies only to the previous owner's copy.
        shards[index].isRecoveryForced = nil
        setSuccessor(nil, of: index)
        handovers += 1
    }
}
