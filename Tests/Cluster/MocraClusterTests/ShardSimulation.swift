import MocraFastPath
import MocraRaft

@testable import MocraCluster
@testable import MocraCore
@testable import MocraEngine

/// One crawl on simulated nodes, with the real control state, journals, frontier, outbox and termination
/// detection. Other nodes take steps in the middle of an append.
///
/// A zombie is a node whose lease has expired. It keeps its old view of the control state, and keeps
/// committing and sending links. Nodes also lose the broker, and the broker loses the end of a journal while
/// its owner has an intact copy.
final class ShardSimulation: @unchecked Sendable {  // Guard: one thread runs a whole simulation.
    private final class Node: @unchecked Sendable {  // Guard: as the simulation.
        var member: MemberID
        var disk = MemoryStore()
        var shards: [Int: (epoch: FencingToken, shard: SimulatedShard)] = [:]
        var zombieView: ShardTable?
        var isAccepting = true
        var isCutOff = false
        /// True during a call, when the node takes no other step.
        var isBusy = false

        init(_ member: MemberID) { self.member = member }
    }

    struct Violation: Error, CustomStringConvertible {
        let description: String
    }

    /// Set to end the run after one idle round, which is wrong.
    var trustsOneRound = false
    private(set) var counts: [String: Int] = [:]
    private let web: SimulatedWeb
    private var random: RandomSource
    private var control = ControlMachine()
    private var nodes: [Node]
    private var logs: [MemoryLog] = []
    private var lastMember: MemberID
    /// Requests that timed out, and that their receivers have yet to get.
    private var delayed: [(receiver: Int, bytes: [UInt8])] = []
    private var termination: RunTerminationMachine
    private var round: [PartObservation?] = []
    private var faultSteps: Int
    private var isNested = false
    /// Journals that have lost records, until a node without a copy can replay them again.
    private var shortened: Set<Int> = []
    /// Journals that have lost records since their last rewrite. Late appends or a snapshot can make one
    /// readable for a new node, while a node with a copy still sees the gap. Trimmed records that return
    /// show it again.
    private var unrepaired: Set<Int> = []
    /// The unrepaired journals in which a node has seen the gap.
    private var disputed: Set<Int> = []
    /// A node that stays cut off from the broker after the other faults have ended.
    private var isolated: Node?
    private var violation: (any Error)?

    init(seed: UInt64, nodes count: Int, shards: Int, pages: Int) {
        web = SimulatedWeb(pages: pages)
        random = RandomSource(seed: seed)
        faultSteps = pages * 8
        (nodes, lastMember) = ((1...MemberID(count)).map(Node.init), MemberID(count))
        termination = RunTerminationMachine(home: ShardMap.home(ofRun: "run", count: shards))
        logs = (0..<shards).map { _ in MemoryLog { [unowned self] in beforeAppend() } }
        _ = control.apply(.shards(.create(count: shards, key: [])))
        for node in nodes { renew(node) }
        _ = control.apply(.raiseVersion(to: CommandVersion.faults))
    }

    /// Runs until the coordinator declares the end, and checks the result.
    func run() throws {
        for _ in 0..<web.pages * 2_000 {
            faultSteps -= 1
            if faultSteps > 0, chance(0.06) { injectFault() }
            if isFaulty(0.05) { pick(logs).restoreTrimmed(.random(in: 1...30, using: &random)) }
            if faultSteps == 0 { try endFaults() }
            if faultSteps < 0, !disputed.isEmpty { try recoverShortenedJournals() }
            control.advance(toMs: control.nowMs + 200, term: 0, generation: 0)
            if chance(0.1), case let node = pick(nodes), node.zombieView == nil { renew(node) }
            step(pick(nodes))
            if chance(0.2) { pick(logs).storeDelayedRecord() }
            if chance(0.1), let (receiver, bytes) = delayed.popLast() { _ = deliver(bytes, to: receiver) }
            if let violation { throw violation }
            if chance(0.5), observeNextShard() { return try verify() }
        }
        throw Violation(description: "the run did not end")
    }

    /// Reads the journals as a new node would. Each page and each link must have counted exactly once.
    private func verify() throws {
        try recoverShortenedJournals()
        var ledger = LedgerCounts()
        for (index, log) in logs.enumerated() {
            let journal = ShardJournal(log, shard: index)
            try journal.catchUp(with: table.shards[index].history)
            ledger = try ledger + SimulatedShard(journal, map(index), web).frontier.counts.ledger
            if let own = owner(of: index)?.shard.journal, own.sequence == journal.sequence,
                try own.contents() != journal.contents()
            {
                throw Violation(description: "the owner's copy of shard \(index) differs from the journal")
            }
            if log.offsets().lowerBound > 0 { counts["trimmed", default: 0] += 1 }
        }
        counts["handovers"] = table.handovers
        guard ledger.done == web.pages, ledger.discovered == web.pages, ledger.duplicates == web.duplicates
        else { throw Violation(description: "\(ledger); expected \(web.duplicates) duplicates") }
    }

    // MARK: Nodes

    private func step(_ node: Node) {
        guard !node.isBusy else { return }
        node.isBusy = true
        defer { node.isBusy = false }
        let view = node.zombieView ?? table
        node.shards = node.shards.filter {
            view.shards[$0].epoch == $1.epoch && $1.shard.journal.failure == nil
        }
        let own = view.shards.indices.filter {
            [view.shards[$0].owner, view.shards[$0].successor].contains(node.member)
                || view.shards[$0].epoch == nil && copy(of: $0, on: node)?.isIntact == true
        }
        guard let index = own.randomElement(using: &random) else { return }
        do {
            try step(node, index, view.shards[index])
        } catch {
            let failure =
                node.shards.removeValue(forKey: index)?.shard.journal.failure ?? error as? JournalError
            switch failure {
            case .fenced: counts["fenced", default: 0] += 1
            case .unavailable: break
            case .damaged where shortened.contains(index) || node.zombieView != nil: break
            case .damaged where unrepaired.contains(index): disputed.insert(index)
            case .damaged, .foreign, .store, nil: violation = error
            }
        }
    }

    private func step(_ node: Node, _ index: Int, _ state: ControlShard) throws {
        if state.owner == node.member, state.isSuccessorReady, node.zombieView == nil {
            node.shards[index] = nil
            _ = control.apply(.shards(.release(shard: index, member: node.member, epoch: state.epoch)))
        } else if let shard = node.shards[index]?.shard {
            if chance(0.3) { try shard.journal.snapshotStep() }
            try chance(0.4) ? shard.crawlPage() : send(from: shard, on: node)
        } else if node.zombieView == nil {
            let journal = journal(index, on: node)
            do {
                try journal.catchUp(with: state.history)
            } catch {
                guard case .damaged = error, copy(of: index, on: node)?.isIntact == true else { throw error }
                return try repair(index, on: node)
            }
            _ = control.apply(.shards(.ready(shard: index, member: node.member)))
            guard
                case .acquired(let epoch) = control.apply(
                    .shards(.acquire(shard: index, member: node.member)))
            else { return }
            try journal.acquire(epoch)
            advance(index, epoch, journal.sequence)
            let shard = try SimulatedShard(journal, map(index), web)
            node.shards[index] = (epoch, shard)
            try shard.seed()
        }
    }

    private func repair(_ index: Int, on node: Node) throws {
        let copy = copy(of: index, on: node)!
        advance(index, copy.epoch, copy.sequence)
        if table.shards[index].owner != node.member {
            _ = control.apply(
                .journal(.assign(shard: index, member: node.member, epoch: nil, isForced: false)))
        }
        guard case .acquired(let epoch) = control.apply(.shards(.acquire(shard: index, member: node.member)))
        else { return }
        let rewrite = try JournalRewrite(
            journal(index, on: node), epoch: epoch, history: table.shards[index].history)
        let restart = JournalCommand.restart(
            shard: index, rewrite.restart, sequence: rewrite.sequence, mayLackCommits: false)
        guard control.apply(.journal(restart)) == .done else { return }
        counts["repaired", default: 0] += 1
        unrepaired.remove(index)
        if disputed.remove(index) != nil { shortened.insert(index) }
        // Skipping this simulates a crash during the rewrite.
        if !isFaulty(0.2) { try rewrite.finish() }
    }

    private func send(from shard: SimulatedShard, on node: Node) throws {
        for receiver in logs.indices.shuffled(using: &random) {
            guard let batch = try shard.outbox.take(for: receiver) else { continue }
            let bytes = LinkBatch.encode([batch])
            if isFaulty(0.15) { delayed.append((receiver, bytes)) }
            let isApplied = !isFaulty(0.1) && deliver(bytes, to: receiver, from: node) && !isFaulty(0.15)
            return shard.outbox.finish(batch, isApplied: isApplied)
        }
    }

    /// Delivers to any node that believes that it owns the shard.
    private func deliver(_ bytes: [UInt8], to index: Int, from sender: Node? = nil) -> Bool {
        let believers = nodes.filter { $0.shards[index] != nil && (!$0.isBusy || $0 === sender) }
        guard let node = believers.randomElement(using: &random), let shard = node.shards[index]?.shard else {
            return false
        }
        let wasBusy = exchange(&node.isBusy, with: true)
        defer { node.isBusy = wasBusy }
        do {
            try shard.receive(bytes)
            return true
        } catch {
            if shard.journal.failure == .fenced { counts["fenced", default: 0] += 1 }
            if shard.journal.failure == nil { violation = error }
            node.shards[index] = nil
            return false
        }
    }

    /// Returns whether the run is over.
    private func observeNextShard() -> Bool {
        round.append(
            owner(of: round.count).map { epoch, shard in
                let version = PartObservation.Version(epoch: epoch, starts: 1, arrivals: shard.arrivals)
                return PartObservation(version: version, isIdle: shard.isIdle, isClosed: true)
            })
        guard round.count == logs.count else { return false }
        defer { round = [] }
        return trustsOneRound ? round.allSatisfy { $0?.isIdle == true } : termination.observe(round)
    }

    // MARK: Faults

    private func beforeAppend() -> MemoryLog.Fault? {
        if !isNested, chance(0.3) {
            isNested = true
            if isFaulty(0.1) { expire(pick(nodes)) }
            for _ in 0..<3 { step(pick(nodes)) }
            isNested = false
        }
        return isFaulty(0.15) ? pick(MemoryLog.Fault.allCases) : nil
    }

    private func injectFault() {
        let node = pick(nodes)
        shortened = shortened.filter { !isReadable($0) }
        switch Int.random(in: 0..<10, using: &random) {
        case 0: expire(node)
        case 1: node.shards = [:]
        case 2 where mayLoseDisk(of: node):
            expire(node)
            lastMember += 1
            node.member = lastMember
            node.disk = MemoryStore()
            node.shards = [:]
            recover(node)
        case 3 where node.zombieView == nil:
            node.isAccepting = false
            renew(node)
        case 4: cutOff(node)
        case 5: loseTail(of: .random(in: logs.indices, using: &random))
        default: recover(node)
        }
    }

    /// False if this node may hold the only remaining copy of records that the broker lost.
    private func mayLoseDisk(of node: Node) -> Bool {
        shortened.isEmpty && !unrepaired.contains { copy(of: $0, on: node)?.isIntact == true }
    }

    private func cutOff(_ node: Node) {
        node.isCutOff = true
        _ = control.apply(.setFault(member: node.member, fault: .broker))
        counts["cut", default: 0] += 1
    }

    /// Drops only records that the owner has reported, since the loss of others can go unnoticed.
    private func loseTail(of index: Int) {
        guard let (epoch, shard) = owner(of: index), nodes.count(where: { $0.shards[index] != nil }) == 1
        else { return }
        advance(index, epoch, shard.journal.sequence)
        logs[index].loseTail(.random(in: 1...8, using: &random))
        shortened.insert(index)
        unrepaired.insert(index)
    }

    private func endFaults() throws {
        for node in nodes { recover(node) }
        try recoverShortenedJournals()
        guard chance(0.5) else { return }
        isolated = pick(nodes)
        isolated.map(cutOff)
    }

    /// Simulates an operator who recovers journals whose gap the owner cannot see, or has not seen yet.
    private func recoverShortenedJournals() throws {
        faultSteps = min(faultSteps, 0)
        for node in nodes where node !== isolated { recover(node) }
        for index in shortened.union(unrepaired).sorted() where disputed.contains(index) || !isReadable(index)
        {
            for node in nodes { node.shards[index] = nil }
            guard let node = nodes.first(where: { copy(of: index, on: $0)?.isIntact == true }) else {
                throw Violation(description: "no node has an intact copy of shard \(index)")
            }
            let epoch = table.shards[index].epoch
            _ = control.apply(
                .journal(.assign(shard: index, member: node.member, epoch: epoch, isForced: true)))
            isNested = true
            defer { isNested = false }
            try repair(index, on: node)
            counts["forced", default: 0] += 1
        }
    }

    private func isReadable(_ index: Int) -> Bool {
        (try? ShardJournal(logs[index], shard: index).catchUp(with: table.shards[index].history)) != nil
    }

    private func expire(_ node: Node) {
        node.zombieView = node.zombieView ?? table
        _ = control.apply(.expire(member: node.member, renewals: control.nodes[node.member]?.renewals ?? 0))
    }

    private func recover(_ node: Node) {
        node.zombieView = nil
        node.isAccepting = true
        node.isCutOff = false
        renew(node)
        _ = control.apply(.setFault(member: node.member, fault: nil))
    }

    private func renew(_ node: Node) {
        var profile = ControlNode.Profile(name: "n\(node.member)")
        profile.shards = logs.count
        _ = control.apply(
            .renew(member: node.member, profile: profile, acceptsRuns: node.isAccepting, wallClockMs: 0))
    }

    // MARK: Helpers

    private var table: ShardTable { control.shards! }

    private func journal(_ index: Int, on node: Node) -> ShardJournal {
        ShardJournal(RemoteLog(base: logs[index]) { node.isCutOff }, shard: index, local: node.disk)
    }

    private func copy(of index: Int, on node: Node) -> ShardCopy? {
        try? ShardCopy(shard: index, cluster: 1, history: table.shards[index].history, in: node.disk)
    }

    private func advance(_ index: Int, _ epoch: FencingToken, _ sequence: UInt64) {
        _ = control.apply(.journal(.advance([.init(shard: index, epoch: epoch, sequence: sequence)])))
    }

    private func owner(of index: Int) -> (epoch: FencingToken, shard: SimulatedShard)? {
        let state = table.shards[index]
        let open = nodes.first { $0.member == state.owner }?.shards[index]
        return open?.epoch == state.epoch && open?.shard.journal.failure == nil ? open : nil
    }

    private func map(_ index: Int) -> ShardMap { ShardMap(count: logs.count, own: index, run: "run") }

    private func chance(_ share: Double) -> Bool { Double.random(in: 0..<1, using: &random) < share }

    private func isFaulty(_ share: Double) -> Bool { faultSteps > 0 && chance(share) }

    private func pick<Element>(_ elements: [Element]) -> Element { elements.randomElement(using: &random)! }
}
