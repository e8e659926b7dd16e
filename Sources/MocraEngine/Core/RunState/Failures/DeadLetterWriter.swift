import Glibc
import MocraFastPath

/// Moves a partition's queued URLs and step inputs to dead letters and back, in the batch that changes the
/// ledger.
package struct DeadLetterWriter {
    typealias Candidate = FrontierStore.Candidate

    let frontier: FrontierStore

    package init(_ frontier: FrontierStore) { self.frontier = frontier }

    /// The dead-letter reason of a URL that was never fetched, for example because its host was abandoned.
    private static let untried = "host"

    /// Adds a URL's dead letter. The caller must settle the URL in the same batch.
    func addDeadLetter(
        _ candidate: Candidate, _ kind: ErrorKind, _ record: FetchRecord?, tries: RequestTries,
        _ batch: inout StoreBatch
    ) throws(StoreError) {
        let pending = candidate.payload
        guard
            let names = frontier.modules.names(
                frontier.modules.number(module: pending.moduleIndex, node: pending.nodeIndex))
        else { preconditionFailure("a request of an unnamed step") }
        let restart = pending.request.restart
        var work = FailedWork(
            restart ?? pending.request, module: names.module, node: names.node, run: frontier.run)
        work.depth = candidate.depth
        work.parent = pending.parent
        work.redirectChain = restart == nil ? pending.redirectChain : []
        work.trace = frontier.trace
        let reason =
            kind == .poison
            ? "poison" : tries.starts == 0 ? Self.untried : tries.retries > 0 ? "attempts" : "policy"
        try addDeadLetter(
            work, kind, reason, record, lastLog: pending.place.map(frontier.crawlLog.lastRow) ?? 0, &batch)
    }

    /// - Parameter last: The log row of the URL's previous attempt; 0 if it had none.
    private func addDeadLetter(
        _ work: FailedWork, _ kind: ErrorKind, _ reason: String, _ record: FetchRecord?, lastLog last: UInt64,
        _ batch: inout StoreBatch
    ) throws(StoreError) {
        let now = UInt64(max(0, (record?.at ?? .now()).milliseconds))
        var failure = FailureRecord(kind, reason: reason, text: record?.message ?? "")
        failure.history = try history(last)
        if let record {
            failure.history.append(
                FailedAttempt(
                    time: now, error: (record.error ?? kind).rawValue, text: record.message,
                    status: UInt16(clamping: record.status)))
        }
        failure.nodeID = Self.nodeID
        var letter = DeadLetter(
            work, failure, id: frontier.identifiers.next(), requestID: frontier.identifiers.next(), nowMs: now
        )
        letter.carrier.moduleVersion = frontier.modules.version(of: work.module)
        (letter.carrier.profileVersion, letter.carrier.configurationVersion) = frontier.settingsVersions
        DeadLetterStore.add(try frontier.letters.row(letter), to: &batch)
    }

    /// Turns a URL that was settled as done into a dead letter.
    func deadLetter(
        done candidate: Candidate, _ kind: ErrorKind, _ record: FetchRecord, tries: RequestTries,
        _ batch: inout StoreBatch
    ) throws(StoreError) {
        if let identity = candidate.identity {
            guard var seen = try frontier.seenRow(identity, of: candidate.payload.request), seen.fate == .done
            else {
                return
            }
            seen.fate = .dead(kind)
            try frontier.putSeen(identity, of: candidate.payload.request, seen, &batch)
        }
        try addDeadLetter(candidate, kind, record, tries: tries, &batch)
        frontier.counts.ledger.done -= 1
        frontier.counts.ledger.dead += 1
        frontier.counts.counters.errors[kind, default: 0] += 1
    }

    /// Dead-letters a queued URL whose step is no longer registered.
    func buryLost(
        _ row: FrontierRow, _ key: FrontierKey, _ recovery: any RecoveryStage, _ batch: inout StoreBatch
    ) throws(StoreError) {
        guard let names = frontier.modules.names(row.node) else {
            throw .corrupt(path: frontier.store.path, reason: "a queued URL of an unnamed step")
        }
        var work = FailedWork(row.request, module: names.module, node: names.node, run: frontier.run)
        work.depth = row.depth
        work.parent = row.parent
        work.redirectChain = row.redirectChain
        work.trace = frontier.trace
        let failure = FetchFailure(kind: .config, message: Self.lostText(names), isRetryable: false)
        try addDeadLetter(
            work, .config, Self.untried, FetchRecord(failure, fetchMs: 0, at: .now()), lastLog: row.lastLog,
            &batch)
        frontier.counts.counters.errors[.config, default: 0] += 1
        recovery.buried(row, at: key, .config, failure.message, &batch)
        let place = StoredPlace(
            key: key, parentLog: row.parentLog, lastLog: row.lastLog, deaths: row.deaths)
        try frontier.settle(
            row.request, at: place, identity: row.identity, depth: row.depth, .dead(.config),
            log: row.lastLog, &batch)
    }

    static func lostText(_ names: StoredModules.Pair) -> String {
        "module \"\(names.module)\" no longer has step \"\(names.node)\": restore it, then requeue"
    }

    /// Replaces a queued input with its dead letter. Returns false if the input does not exist.
    func bury(
        task sequence: UInt64, _ kind: ErrorKind, _ text: String, at moment: WallClockInstant,
        _ batch: inout StoreBatch
    ) throws(StoreError) -> Bool {
        guard let task = try frontier.task(sequence) else { return false }
        try bury(task, sequence, kind, text, at: moment, &batch)
        return true
    }

    func bury(
        _ task: StoredStepInput, _ sequence: UInt64, _ kind: ErrorKind, _ text: String,
        at moment: WallClockInstant,
        _ batch: inout StoreBatch
    ) throws(StoreError) {
        guard let names = frontier.modules.names(task.node) else {
            throw .corrupt(path: frontier.store.path, reason: "an input of an unnamed step")
        }
        var work = FailedInput(task.input, module: names.module, node: names.node, run: frontier.run)
        work.depth = task.depth
        work.parent = task.parent
        let nowMs = UInt64(max(0, moment.milliseconds))
        var failure = FailureRecord(kind, reason: kind == .poison ? "poison" : "policy", text: text)
        failure.history = [FailedAttempt(time: nowMs, error: kind.rawValue, text: text, status: 0)]
        failure.nodeID = Self.nodeID
        var letter = DeadLetter(
            work, failure, id: frontier.identifiers.next(), taskID: frontier.identifiers.next(), nowMs: nowMs)
        letter.carrier.moduleVersion = frontier.modules.version(of: work.module)
        (letter.carrier.profileVersion, letter.carrier.configurationVersion) = frontier.settingsVersions
        DeadLetterStore.add(try frontier.letters.row(letter), to: &batch)
        batch.delete(.tasks, StoredStepInput.key(sequence))
    }

    /// The earlier attempts that are still in the log, oldest first.
    private func history(_ last: UInt64) throws(StoreError) -> [FailedAttempt] {
        var attempts: [FailedAttempt] = []
        var next = last
        while next > 0, attempts.count < DeadLetter.historyMax, let row = try frontier.crawlLog.row(next) {
            attempts.append(
                FailedAttempt(
                    time: UInt64(max(0, row.at.milliseconds)), error: row.error?.rawValue ?? "",
                    text: row.message, status: UInt16(clamping: row.status)))
            next = row.previousLog
        }
        return attempts.reversed()
    }

    /// What requeuing a dead letter has queued.
    package enum Requeued: Sendable {
        case request(FrontierRow, FrontierKey)
        case input(StoredStepInput, StoredStepInput.Position)
        /// Nothing: the URL is already queued.
        case known
    }

    /// Removes a dead letter and requeues its work in an active run. Returns nil if it no longer exists. An
    /// error changes nothing.
    func take(_ id: UUIDv7, _ batch: inout StoreBatch) -> Result<Requeued?, StoreError> {
        Result { () throws(StoreError) -> Requeued? in
            var requeued: Requeued?
            _ = try frontier.letters.take(id, in: &batch) { letter, batch throws(StoreError) in
                let carrier = letter.carrier
                guard let node = frontier.modules.number(module: carrier.module, node: carrier.node),
                    frontier.modules.isRegistered(node)
                else {
                    throw .io(
                        path: frontier.store.path,
                        reason: "dead letter \(id) is for step \"\(carrier.node)\" of module"
                            + " \"\(carrier.module)\", which this run does not have")
                }
                requeued = try requeue(letter, node: node, &batch)
            }
            return requeued
        }
    }

    /// Queues a dead letter's work as if it were newly found. The caller must delete the dead letter in the
    /// same batch.
    ///
    /// Errors: `corrupt` if its request or input is unreadable. Nothing is queued then.
    @discardableResult
    package func requeue(
        _ letter: DeadLetter, node: Int, _ batch: inout StoreBatch
    ) throws(StoreError) -> Requeued {
        // Its step may still be missing, so the next start must check again.
        batch.delete(.meta, LostNodes.key)
        let input: FailedInput?
        let work: FailedWork?
        do throws(EnvelopeError) {
            input = try letter.input()
            work = input == nil ? try letter.work() : nil
        } catch {
            throw .corrupt(path: frontier.store.path, reason: "dead letter \(letter.id): \(error)")
        }
        if let input { return try requeue(input, node: node, .deadLetter(letter.id), &batch) }
        let wasFetched = letter.message.reason != Self.untried
        return try work.map { work throws(StoreError) in
            try requeue(work, node: node, .deadLetter(letter.id), wasFetched: wasFetched, &batch)
        } ?? .known
    }

    private func requeue(
        _ input: FailedInput, node: Int, _ lineage: Lineage, _ batch: inout StoreBatch
    ) throws(StoreError) -> Requeued {
        let parent = try input.parent.flatMap { parent throws(StoreError) in
            try URLLookup(frontier).seenRows(of: parent, module: input.module).first?.row
        }
        var task = StoredStepInput(node: node, depth: input.depth, parent: input.parent, input: input.input)
        task.lineage = lineage
        let place = frontier.putTask(task, parentLog: parent?.lastLog ?? 0, &batch)
        frontier.count(RunCounters(), &batch)
        return .input(task, place)
    }

    private func requeue(
        _ work: FailedWork, node: Int, _ lineage: Lineage, wasFetched: Bool, _ batch: inout StoreBatch
    ) throws(StoreError) -> Requeued {
        try frontier.absent.requirePresent(
            hostKey: frontier.layout.hostKey(of: work.request.url), in: frontier.store.path)
        let identity =
            work.request.dontFilter
            ? nil : try URLLookup(frontier).identity(of: work.request, module: work.module, step: work.node)
        let known = try identity.flatMap { identity throws(StoreError) in
            try frontier.seenRow(identity, of: work.request)
        }
        // An imported dead letter for the same URL may already have queued it.
        if case .queued = known?.fate { return .known }
        let isOurs = work.run == frontier.run
        frontier.counts.reopen(
            wasDead: known.map { row in
                if case .dead = row.fate { return true }
                return false
            } ?? isOurs, wasFetched: wasFetched, after: frontier.earlierCounts)
        var row = FrontierRow(
            node: node, identity: identity, depth: work.depth, priority: work.request.priority,
            request: work.request, parent: work.parent, redirectChain: work.redirectChain)
        if work.request.dontFilter { row.lineage = lineage }
        row.parentLog = known?.parentLog ?? 0
        row.lastLog = known?.lastLog ?? 0
        let key = try frontier.enqueue(row, &batch)
        frontier.count(RunCounters(), &batch)
        return .request(row, key)
    }

    /// This machine's host name, which dead letters record.
    private static let nodeID: String = unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: 256) {
        buffer in
        guard let address = buffer.baseAddress, unsafe gethostname(address, buffer.count - 1) == 0 else {
            return ""
        }
        unsafe buffer[buffer.count - 1] = 0
        return unsafe String(cString: address)
    }
}
