@testable import MocraRaft

/// Runs a Raft group on virtual time under random faults, then heals it and requires progress.
final class Simulation {
    /// Event counters, which show that the chosen seeds exercise each scenario.
    enum Counter: CaseIterable {
        case elections, commits, reads, crashes, snapshotsInstalled, membershipChanges, transfers, overwrites
    }

    /// Each seed has its own mix of faults. Rates are per thousand messages or milliseconds.
    private struct Profile {
        var loss = 0, duplication = 0, longDelay = 0, delayMsMax = 2, syncMsMax = 2
        var proposals = 0, reads = 0, snapshots = 0, changes = 0, transfers = 0
        var crashes = 0, pauses = 0, partitions = 0, newLeaderFaults = 0
    }

    private static let timeoutMs = 40
    private static let faultyMs: Int64 = 2_000
    private static let membersMax = 9

    private(set) var counts: [Counter: Int] = [:]
    private var random: SplitMix64
    private var profile = Profile()
    private var settings = RaftSettings(heartbeatMs: 8, electionTimeoutMs: timeoutMs)
    private var checker = SafetyChecker()
    private var members: [SimulatedMember] = []
    private var nowMs: Int64 = 0
    /// Messages by their delivery time, modulo the count.
    private var network = [[Message]](repeating: [], count: 256)
    /// When each one-way link works again, by sender and receiver.
    private var blockedUntilMs = [[Int64]](
        repeating: [Int64](repeating: 0, count: membersMax), count: membersMax)
    private var lastTerm: UInt64 = 0

    init(seed: UInt64) {
        random = SplitMix64(state: seed)
        profile = Profile(
            loss: pick([0, 10, 100, 250]), duplication: pick([0, 20, 200]), longDelay: pick([0, 10, 100]),
            delayMsMax: pick([1, 3, 8]), syncMsMax: pick([0, 3, 12]), proposals: pick([20, 100, 300]),
            reads: pick([50, 200]), snapshots: pick([0, 10, 60]), changes: pick([0, 20, 200]),
            transfers: pick([0, 3, 15]), crashes: pick([0, 4, 15]), pauses: pick([0, 4]),
            partitions: pick([2, 8, 20]), newLeaderFaults: pick([0, 300, 700]))
        settings.messageBytesMax = pick([1, 100, 1 << 20])
        settings.inFlightMessagesMax = pick([2, 8, 64])
        settings.inFlightBytesMax = pick([100, 1 << 20])
        settings.uncommittedBytesMax = pick([400, 1 << 20])
        settings.applyBytesMax = pick([1, 1 << 20])
        let voters = Array(0..<MemberID(pick([1, 2, 3, 3, 3, 4, 4, 5])))
        members = voters.map {
            SimulatedMember(id: $0, disk: StoredState(founding: Membership(voters: voters)))
        }
    }

    func run() throws(Violation) {
        while nowMs < Self.faultyMs {
            injectFaults()
            try makeRequests()
            try advance()
        }
        try heal()
        counts[.elections] = checker.leaders.count
        counts[.commits] = Int(checker.commitIndex)
    }

    // MARK: Drivers

    private func advance() throws(Violation) {
        nowMs += 1
        let slot = Int(nowMs) % network.count
        for message in network[slot] where members[Int(message.to)].core != nil {
            members[Int(message.to)].inbox.append(message)
        }
        network[slot] = []
        let commitIndex = checker.commitIndex
        for member in members where nowMs >= member.resumeAtMs {
            if member.core == nil { try member.start(settings: settings, seed: random.next(), nowMs: nowMs) }
            if member.hasWork(nowMs: nowMs) { try turn(member) }
        }
        if checker.commitIndex > commitIndex {
            try checker.checkDisks(Dictionary(uniqueKeysWithValues: members.map { ($0.id, $0.disk) }))
        }
    }

    private func turn(_ member: SimulatedMember) throws(Violation) {
        member.hasInput = false
        member.core?.tick(nowMs: nowMs)
        for message in member.inbox { member.core?.step(message) }
        member.inbox = []
        for report in member.snapshotReports where report.dueMs <= nowMs {
            member.core?.reportSnapshot(to: report.peer, succeeded: report.succeeded)
        }
        member.snapshotReports.removeAll { $0.dueMs <= nowMs }
        _ = member.finishWrites(nowMs: nowMs)
        repeat {
            while let ready = member.core?.ready() {
                for message in ready.messages { try send(message, from: member) }
                if ready.write?.snapshot != nil { count(.snapshotsInstalled) }
                if let first = ready.write?.entries.first, member.log[first.index] != nil {
                    count(.overwrites)
                }
                let dueMs = nowMs + Int64(below(profile.syncMsMax + 1))
                count(.reads, try member.handle(ready, writeDueMs: dueMs, checker: &checker))
            }
        } while member.finishWrites(nowMs: nowMs)
    }

    private func send(_ original: Message, from member: SimulatedMember) throws(Violation) {
        var message = original
        guard message.isWellFormed else { throw Violation("protocol: \(message) is malformed") }
        try checker.sent(message)
        let isLost = nowMs < blockedUntilMs[Int(message.from)][Int(message.to)] || chance(profile.loss)
        if case .snapshot = message.body {
            message.body = .snapshot(member.disk.snapshot)
            // Either report can be wrong about whether the peer got the snapshot.
            let succeeded = chance(profile.loss) ? isLost : !isLost
            member.snapshotReports.append((message.to, succeeded, nowMs + Int64(below(20))))
        }
        if isLost {
            if chance(100) { member.core?.reportUnreachable(message.to) }
            return
        }
        repeat {
            let delayMs = 1 + below(chance(profile.longDelay) ? network.count - 1 : profile.delayMsMax)
            network[(Int(nowMs) + delayMs) % network.count].append(message)
        } while chance(profile.duplication)
    }

    // MARK: Clients and faults

    private func makeRequests() throws(Violation) {
        if chance(profile.proposals) {
            let command = [UInt8(nowMs & 255), UInt8(nowMs >> 8)] + [UInt8](repeating: 0, count: below(40))
            _ = request(to: pick(members)) { try $0.propose(command) }
        }
        if chance(profile.reads) { pick(members).startRead(mustSee: checker.commitIndex) }
        if chance(profile.snapshots) {
            try pick(members).takeSnapshot(keeping: pick([0, 3]), checker: checker)
        }
        if chance(profile.changes), let leader = anyLeader() { changeMembership(on: leader) }
        if chance(profile.transfers), let leader = anyLeader() {
            let target = chance(500) ? pick(members).id : nil
            if request(to: leader, { try $0.transferLeadership(to: target) }) { count(.transfers) }
        }
    }

    private func changeMembership(on leader: SimulatedMember) {
        guard let membership = leader.core?.membership else { return }
        let member = pick(membership.members)
        let canGrow = members.count < Self.membersMax
        var change = Membership.Change.setAddress(member.id, "moved:\(nowMs)")
        if canGrow, membership.members.count < 6, chance(300) {
            change = .add(MemberID(members.count))
        } else if !member.isVoter, chance(900) {
            change = .promote(member.id)
        } else if canGrow || membership.voterCount > 3, chance(membership.voterCount > 3 ? 500 : 100) {
            change = .remove(member.id)
        } else if chance(900) {
            return
        }
        guard request(to: leader, { try $0.proposeChange(change) }) else { return }
        count(.membershipChanges)
        if case .addLearner(let id, _, _) = change { members.append(SimulatedMember(id: id, disk: .init())) }
        if chance(profile.newLeaderFaults / 2) { partition(isolating: leader) }
    }

    private func injectFaults() {
        if chance(profile.crashes) { crash(pick(members)) }
        if chance(profile.crashes / 8) { for member in members { crash(member) } }
        if chance(profile.pauses) { (anyLeader() ?? pick(members)).resumeAtMs = faultEnd() }
        if chance(profile.partitions) { partition(isolating: chance(500) ? anyLeader() : nil) }
        // Most of Raft's hard cases need a leader that fails early in its term.
        guard chance(150), let leader = anyLeader(), let term = leader.core?.term, term > lastTerm else {
            return
        }
        lastTerm = term
        guard chance(profile.newLeaderFaults) else { return }
        if chance(500) { crash(leader) } else { partition(isolating: leader) }
    }

    private func crash(_ member: SimulatedMember) {
        member.crash(using: &random)
        member.resumeAtMs = chance(500) ? nowMs : faultEnd()
        count(.crashes)
    }

    /// Cuts the links between two sides, in one direction or both.
    private func partition(isolating member: SimulatedMember?) {
        let side = members.map { $0 === member || chance(member == nil ? 400 : 100) }
        let (cutsOutgoing, cutsIncoming) = pick([(true, true), (true, true), (true, false), (false, true)])
        let endMs = faultEnd()
        for inside in side.indices where side[inside] {
            for outside in side.indices where !side[outside] {
                if cutsOutgoing { blockedUntilMs[inside][outside] = endMs }
                if cutsIncoming { blockedUntilMs[outside][inside] = endMs }
            }
        }
    }

    /// Every member must then apply a new command and serve all its reads. Removed members keep running.
    private func heal() throws(Violation) {
        profile = Profile()
        blockedUntilMs = blockedUntilMs.map { $0.map { _ in 0 } }
        for member in members { member.resumeAtMs = 0 }
        try advance()
        for member in members { member.startRead(mustSee: checker.commitIndex) }
        let command: [UInt8] = [1]
        for elapsedMs in 0..<60 * Self.timeoutMs {
            let current = checker.membership.members.map { members[Int($0.id)] }
            if current.allSatisfy({ $0.lastCommand == command && $0.reads.isEmpty }) { return }
            if elapsedMs % 20 == 0 { _ = request(to: pick(current)) { try $0.propose(command) } }
            try advance()
        }
        let states = members.map { "\($0.id): \($0.core?.role ?? .follower) at \($0.appliedIndex)" }
        throw Violation("liveness: no progress after healing: \(states)")
    }

    // MARK: Helpers

    /// Returns whether the member is running and accepts the request.
    private func request(to member: SimulatedMember, _ body: (inout RaftCore) throws -> Void) -> Bool {
        guard member.core != nil, nowMs >= member.resumeAtMs else { return false }
        member.hasInput = true
        return (try? body(&member.core!)) != nil
    }

    /// A member that believes it leads, rightly or not.
    private func anyLeader() -> SimulatedMember? {
        members.filter { $0.core?.role == .leader }.randomElement(using: &random)
    }

    private func count(_ counter: Counter, _ amount: Int = 1) {
        if amount > 0 { counts[counter, default: 0] += amount }
    }

    private func faultEnd() -> Int64 { nowMs + Int64(below(4 * Self.timeoutMs)) }
    private func below(_ limit: Int) -> Int { Int(random.next() % UInt64(limit)) }
    private func chance(_ perThousand: Int) -> Bool { below(1_000) < perThousand }
    private func pick<Value>(_ values: [Value]) -> Value { values[below(values.count)] }
}
