import Logging
import MocraBrokers
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// Does for one shard what the control state asks of this node: catch up, acquire, serve or release.
actor ShardRunner {
    /// How long fetches in flight may finish before a handover.
    private static let handoverGrace: Duration = .milliseconds(500)
    /// How long a working shard continues once its successor is ready, so that both nodes can catch up.
    private static let drainMs: Int = 800
    /// How long the `HandoverWindow` outlasts the release, while the successor resumes.
    private static let windowMs: Int = 1_500
    /// For how long after a successor is ready the window is still renewed. This is bounded because an owner
    /// that is lost or still replaying releases much later.
    private static let windowExtensionMs: Int = 3_000
    /// A successor is ready once a replay of the newest records is this short, or after `passesMax` replays.
    private static let shortPassMs: Int = 1_000
    private static let passesMax: Int = 3
    private static let backoffMsMax: Int = 4_000
    private static let backoff: RetrySchedule = .exponential(baseMs: 250, maxMs: backoffMsMax)
    /// How often the owner checks the journal and deletes forgotten runs.
    private static let upkeepMs: Int = 30_000
    /// How long snapshots wait for a successor, which would start over if the journal were trimmed under it.
    private static let followMs: Int = 600_000
    /// How long snapshots wait on a new owner, whose store thread first has to resume the crawl.
    private static let resumeMs: Int = 5_000
    /// How long the copy of a shard that moved away is kept, in case the shard returns.
    private static let cacheMs: Int = 600_000
    /// The pause between the replays of a node that follows a healthy owner.
    private static let standbyMs: Int = 3_000
    /// How long a commit may wait for the broker before the shard stops fetching.
    private static let stallMs: Int = 3_000

    private let index: Int
    private let context: ShardContext
    private var shard: OpenShard?
    private var isClosing: Bool = false
    /// Catches up, acquires, closes or releases. There is one at a time.
    private var transition: Task<Void, Never>?
    /// The journal that `transition` reads.
    private var reading: ShardJournal?
    /// `transition` compares the journal with this node's intact copy.
    private var isChecking: Bool = false
    private var upkeep: Task<Void, Never>?
    private var upkeepAt: LoopInstant = .now()
    private var snapshotsFrom: LoopInstant = .now()
    /// The journal lacks its first records, so no successor can catch up before the next snapshot.
    private var isTruncated: Bool = false
    private var retryAt: LoopInstant = .now()
    private var failures: Int = 0
    private var wasOwner: Bool = false
    private var wasFollower: Bool = false
    /// Whether this node was about to get the shard.
    private var wasNext: Bool = false
    /// Since when another node has been catching up.
    private var followedSince: LoopInstant?
    /// Since when the successor has been ready.
    private var readySince: LoopInstant?
    /// The robots.txt state that the previous owner handed over, by run.
    private var robots: [String: RobotsHandover] = [:]
    /// While this node is the owner: the time after which no node has sent a request for the shard.
    private var idleSince: LoopInstant = .now()
    /// When this node became the owner, or last closed the shard.
    private var ownedAt: LoopInstant = .now()
    /// Nil once the copy has been discarded.
    private var usedAt: LoopInstant? = .now()
    private var problem: String?
    /// Whether `problem` was logged as an error.
    private var isProblemSevere: Bool = false
    /// Whether `problem` is damage to the journal.
    private var isDamaged: Bool = false
    /// Gives the shard up without waiting for the broker, which `transition` may be doing.
    private var abandoning: Task<Void, Never>?
    /// The open shard must never fetch again.
    private var isAbandoned: Bool = false
    private var isStopped: Bool = false

    init(_ index: Int, _ context: ShardContext) { (self.index, self.context) = (index, context) }

    /// Nil unless this node can work in the shard now.
    var open: OpenShard? {
        !isClosing && shard?.lease.isValid == true && shard?.journal.failure == nil ? shard : nil
    }

    private var isStalled: Bool { shard?.journal.waitingSince?.milliseconds(to: .now()) ?? 0 > Self.stallMs }

    private var repair: JournalRepair { JournalRepair(index: index, context: context) }

    /// Why the shard is not open.
    private var unavailability: String? {
        guard context.lease.isValid else { return "its node has no lease" }
        return isStalled ? "its node is waiting for the broker to acknowledge a commit" : problem
    }

    func report(on polls: [ShardPoll]) async -> ShardBatchReport {
        guard let open else { return ShardBatchReport(shard: index, problem: unavailability) }
        let parts = await open.report(on: polls)
        guard self.open === open else { return ShardBatchReport(shard: index) }
        return ShardBatchReport(shard: index, epoch: open.epoch, parts: parts)
    }

    func report(_ poll: ShardPoll) async -> ShardReport {
        guard let open else {
            return ShardReport(
                shard: index, problem: unavailability, isDamaged: isDamaged && shard == nil ? true : nil)
        }
        var report = ShardReport(
            shard: index, sequence: open.journal.sequence, inTransit: await open.inTransit)
        if let run = poll.run { report.part = await open.report(on: run, poll) }
        report.isOpen = self.open === open
        return report
    }

    /// Starts the step that the control state asks for. It never waits for the broker or for other nodes.
    ///
    /// - Parameter isHeir: The owner seems lost, and this node would get the shard.
    /// - Parameter hasRoomToFollow: Whether this node follows a healthy owner that has asked for it.
    func tick(as member: MemberID, activeRuns: [String], isHeir: Bool, hasRoomToFollow: Bool) async {
        // Read before the table, so that the table is at least as new as the renewal that set this deadline.
        let deadline = context.lease.validUntil
        guard !isStopped, let table = context.table else { return }
        let state = table.shards[index]
        let isOwner = state.owner == member
        let isNext = state.successor == member || isHeir
        let isFollower = isNext || state.heir == member && hasRoomToFollow
        if exchange(&wasNext, with: isNext) != isNext, isNext { retryAt = .now() }
        // A successor needs the whole journal, so check it for truncation now.
        if state.successor != nil, followedSince == nil { upkeepAt = .now() }
        (wasFollower, followedSince) = (isFollower, state.successor == nil ? nil : followedSince ?? .now())
        readySince = state.isSuccessorReady ? readySince ?? .now() : nil
        if let readySince, readySince.milliseconds(to: .now()) < Self.windowExtensionMs,
            isOwner || state.successor == member
        {
            context.handover.open(forMs: Self.windowMs)
        }
        if isOwner || isFollower {
            usedAt = .now()
        } else {
            if !isChecking { reading?.cancel() }
            robots = [:]
        }
        if exchange(&wasOwner, with: isOwner) != isOwner {
            // Backdate by the idle time that the last owner reported, but not past the clock's zero.
            let (now, restedNs) = (LoopInstant.now(), UInt64(clamping: state.restedMs) * 1_000_000)
            (retryAt, ownedAt) = (now, now)
            idleSince = LoopInstant(nanoseconds: now.nanoseconds - min(now.nanoseconds, restedNs))
        }
        if isOwner, state.isSuccessorReady, isStalled || context.probe.isCutOff {
            abandon(as: member, epoch: state.epoch)
        }
        if let shard {
            let isCurrent = isOwner && state.epoch == shard.epoch && !isAbandoned
            await serve(shard, as: member, until: isCurrent ? deadline : nil, activeRuns: activeRuns)
        } else if transition == nil, abandoning == nil, retryAt <= .now(), context.lease.isValid {
            isAbandoned = false
            if isOwner, state.isSuccessorReady {
                begin { try await $0.release(as: member, epoch: state.epoch) }
            } else if isOwner {
                begin { try await $0.acquire(as: member, table) }
            } else if state.epoch == nil, repair.copy?.isIntact == true {
                begin { try await $0.checkJournal(as: member, table, activeRuns: activeRuns) }
            } else if isFollower {
                begin { try await $0.follow(as: member, table, activeRuns: activeRuns) }
            } else if state.epoch != nil {
                // Until another node has opened the shard, this copy may be the only complete one.
                discardCopy(unusedForMs: state.heir == member ? 0 : Self.cacheMs)
            }
        }
    }

    /// - Parameter deadline: Nil if this node no longer has the shard.
    private func serve(
        _ shard: OpenShard, as member: MemberID, until deadline: LoopInstant?, activeRuns: [String]
    ) async {
        if isStalled {
            shard.lease.expire()
            context.probe.suspect(index)
        } else if let deadline {
            shard.lease.extend(to: deadline)
        }
        if deadline == nil { shard.journal.cancel() }
        guard transition == nil else { return }
        if deadline == nil || shard.journal.failure != nil {
            begin { await $0.close(grace: .zero) }
        } else if let readySince,
            context.courier.busyRuns.isEmpty || readySince.milliseconds(to: .now()) >= Self.drainMs
        {
            begin { runner in
                await runner.close(grace: Self.handoverGrace)
                // A successor that has caught up must not find a shorter journal.
                try await runner.context.report([shard.progress])
                try await runner.release(as: member, epoch: shard.epoch)
            }
        } else {
            keepUp(shard)
            await shard.align(activeRuns: activeRuns)
        }
    }

    /// Releases the shard without waiting for the broker. An append that still arrives is either read by the
    /// successor, or fenced by its marker.
    private func abandon(as member: MemberID, epoch: FencingToken?) {
        guard abandoning == nil else { return }
        isAbandoned = true
        shard?.lease.expire()
        reading?.cancel()
        abandoning = Task {
            // The next tick tries again.
            _ = try? await context.client.send(.shards(.release(shard: index, member: member, epoch: epoch)))
            abandoning = nil
        }
    }

    /// Closes the shard without handing it over.
    func stop() async {
        isStopped = true
        reading?.cancel()
        // A broker that does not respond must not hold up the node.
        let limit = Task { [shard] in
            // The engines may be waiting for their sinks instead. Both sleeps fail once the shard has closed.
            while !isStalled, await shard?.hasEngines == true {
                extendLease()
                guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { return }
            }
            if !isStalled, (try? await Task.sleep(for: .milliseconds(Self.stallMs))) == nil { return }
            shard?.journal.cancel()
        }
        await transition?.value
        await close(grace: Self.handoverGrace)
        limit.cancel()
    }

    /// Does for a stopping shard what `tick` no longer does, since an upload may outlast the lease.
    private func extendLease() {
        // Read before the table, as in `tick`.
        let deadline = context.lease.validUntil
        guard let shard, !isAbandoned, let member = context.client.raft.status.memberID,
            let state = context.table?.shards[index], state.owner == member, state.epoch == shard.epoch
        else { return }
        shard.lease.extend(to: deadline)
    }

    // MARK: Transitions

    private func begin(_ body: @escaping @Sendable (isolated ShardRunner) async throws -> Void) {
        transition = Task {
            do {
                try await body(self)
            } catch {
                failed(error)
            }
            (transition, reading) = (nil, nil)
        }
    }

    private func failed(_ error: any Error) {
        if case .store(let cause)? = error as? JournalError { context.fail(.store(cause)) }
        // Another cluster with this name was there first. This node would take partitions of its task topic.
        if error as? JournalError == .foreign, context.table?.shards[index].sequence == 0 {
            context.fail(.configuration("shard \(index): \(error)"))
        }
        // If the shard was assigned elsewhere meanwhile, this node has cancelled its own replay.
        guard wasOwner || wasFollower else {
            retryAt = LoopInstant.now().advanced(byMs: 1_000)
            return
        }
        isDamaged = error.isJournalDamage
        if wasOwner, error.isBrokerOutage { context.probe.suspect(index) }
        let retryMs: Int = Self.backoff.waitMs(retry: failures, random: 0)
        // An election on the broker fails a few attempts, and is routine.
        let isSevere = !error.isBrokerOutage || retryMs == Self.backoffMsMax
        if problem != "\(error)" || isSevere && !isProblemSevere, !isStopped {
            context.log.log(
                level: isSevere ? .error : .warning,
                "shard \(index) \(wasOwner ? "is unavailable" : "cannot be replayed"): \(error)")
        }
        isProblemSevere = isSevere
        (problem, retryAt) = ("\(error)", LoopInstant.now().advanced(byMs: retryMs))
        failures += 1
    }

    private func catchUp(_ table: ShardTable, isFollower: Bool) async throws(JournalError) -> ShardJournal {
        let journal = try await context.openJournal(index, in: table, isFollower: isFollower)
        watch(journal)
        let wasAhead = try await BlockingCall.complete {
            [history = table.shards[index].history] () throws(JournalError) in
            try journal.catchUp(with: history)
        }
        if wasAhead { await repair.reportLoss() }
        return journal
    }

    private func watch(_ journal: ShardJournal) {
        reading = journal
        if isStopped { journal.cancel() }
    }

    /// Replays the journal of a shard that its new owner has not opened. If the journal has lost records,
    /// this node claims the shard in order to repair it from its copy.
    private func checkJournal(as member: MemberID, _ table: ShardTable, activeRuns: [String]) async throws {
        isChecking = true
        defer { isChecking = false }
        do {
            try await follow(as: member, table, activeRuns: activeRuns)
        } catch {
            guard error.isJournalDamage else { throw error }
            retryAt = LoopInstant.now().advanced(byMs: 1_000)
            try await repair.claim(as: member)
        }
    }

    /// Replays the journal, or rewrites a damaged one from this node's copy. A journal that is missing
    /// altogether is not repaired, since the node may be using another broker.
    private func catchUpOrRepair(as member: MemberID, _ table: ShardTable) async throws -> ShardJournal? {
        if table.shards[index].isRecoveryForced != true {
            do throws(JournalError) {
                return try await catchUp(table, isFollower: false)
            } catch {
                guard error.isJournalDamage, reading != nil, repair.copy?.isIntact == true else {
                    throw error
                }
            }
        }
        guard try await repair.rewrite(as: member, watch: watch), let table = context.table else {
            return nil
        }
        return try await catchUp(table, isFollower: false)
    }

    private func follow(as member: MemberID, _ table: ShardTable, activeRuns: [String]) async throws {
        _ = try await catchUp(table, isFollower: true)
        if !wasOwner { retryAt = LoopInstant.now().advanced(byMs: wasNext ? 1_000 : Self.standbyMs) }
        guard table.shards[index].successor == member, !table.shards[index].isSuccessorReady else { return }
        robots = await ShardPeers(client: context.client).robots(of: index, runs: activeRuns)
        // The first pass may have taken long, and the shard pauses for whatever is left to read.
        for _ in 0..<Self.passesMax {
            let startedAt = LoopInstant.now()
            _ = try await catchUp(table, isFollower: true)
            if startedAt.milliseconds(to: .now()) <= Self.shortPassMs { break }
        }
        try await context.client.send(.shards(.ready(shard: index, member: member)))
    }

    private func acquire(as member: MemberID, _ table: ShardTable) async throws {
        guard let journal = try await catchUpOrRepair(as: member, table) else { return }
        let wasHandedOver = context.table?.shards[index].restedMs ?? 0 > 0
        let result = try await context.client.send(.shards(.acquire(shard: index, member: member)))
        guard case .acquired(let epoch) = result else { return }
        try await BlockingCall.complete { () throws(JournalError) in try journal.acquire(epoch) }
        if !wasHandedOver {
            try await BlockingCall.complete { try ShardStore.raiseLinkBase(in: journal) }
        }
        let writers = try await context.takeOverOutput(in: journal, wasHandedOver: wasHandedOver)
        // From here on, an empty journal is known to have lost its records.
        try await context.report([.init(shard: index, epoch: epoch, sequence: journal.sequence)])
        shard = try OpenShard(
            index, epoch: epoch, idleSince: idleSince, robots: exchange(&robots, with: [:]),
            writers: writers, journal, context)
        let again = problem == nil ? "" : " again"
        context.log.info(
            "shard \(index) is available\(again), after \(ownedAt.milliseconds(to: .now())) ms")
        problem = nil
        isDamaged = false
        failures = 0
        snapshotsFrom = LoopInstant.now().advanced(byMs: Self.resumeMs)
        (upkeepAt, isTruncated) = (snapshotsFrom, false)
    }

    private func close(grace: Duration) async {
        guard let shard else { return }
        isClosing = true
        let startedAt = LoopInstant.now()
        if let failure = shard.journal.failure, failure != .fenced { failed(failure) }
        await shard.close(grace: grace)
        await upkeep?.value
        self.shard = nil
        isClosing = false
        ownedAt = .now()
        idleSince = shard.hosts.lastRequestAt ?? .now()
        context.log.info("shard \(index) is closed, after \(startedAt.milliseconds(to: .now())) ms")
    }

    private func release(as member: MemberID, epoch: FencingToken?) async throws {
        let restedMs = max(1, idleSince.milliseconds(to: .now()))
        try await context.client.send(
            .shards(.release(shard: index, member: member, epoch: epoch, restedMs: restedMs)))
    }

    // MARK: Upkeep

    private func keepUp(_ shard: OpenShard) {
        let isFollowed = followedSince.map { $0.milliseconds(to: .now()) < Self.followMs } ?? false
        let takesSnapshot =
            shard.journal.wantsSnapshot && (isTruncated || !isFollowed && snapshotsFrom <= .now())
        guard upkeep == nil, takesSnapshot || upkeepAt <= .now() else { return }
        upkeep = Task {
            if takesSnapshot, let error = await shard.store.snapshotStep(), shard.journal.failure == nil {
                context.log.warning(
                    "cannot trim the journal of shard \(index), so it keeps growing: \(error)")
            }
            if isTruncated, !shard.journal.wantsSnapshot { upkeepAt = .now() }
            if upkeepAt <= .now() {
                upkeepAt = LoopInstant.now().advanced(byMs: Self.upkeepMs)
                await checkForTruncation(shard.journal)
                await shard.removeForgottenRuns()
            }
            upkeep = nil
        }
    }

    private func checkForTruncation(_ journal: ShardJournal) async {
        // The next commit reports a broker that does not respond, and the next tick a damaged journal.
        let found = try? await BlockingCall.complete { () throws(JournalError) in
            try journal.repairTruncation()
        }
        guard let found, exchange(&isTruncated, with: found) != found else { return }
        guard found else { return context.log.info("the journal of shard \(index) is complete again") }
        context.log.error(
            """
            the journal of shard \(index) was truncated, and this node is rewriting it from its copy: keep \
            the node running, and remove the broker's retention limits
            """)
    }

    private func discardCopy(unusedForMs keptMs: Int) {
        guard let since = usedAt, since.milliseconds(to: .now()) > keptMs else { return }
        usedAt = nil
        do throws(StoreError) {
            try ShardJournal.discard(shard: index, in: context.cache, context.reclaimer)
        } catch {
            context.fail(.store(error))
        }
    }
}

extension Error {
    fileprivate var isBrokerOutage: Bool {
        if case .unavailable? = self as? JournalError { true } else { false }
    }

    fileprivate var isJournalDamage: Bool {
        if case .damaged? = self as? JournalError { true } else { false }
    }
}
