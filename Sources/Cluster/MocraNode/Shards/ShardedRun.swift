import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// Coordinates a sharded run on the node that the control state has given it to: it polls the shards, reports
/// their totals and detects the end. It holds no state that another node could not gather again.
struct ShardedRun {
    /// How often the totals go to the control state.
    private static let reportMs: Int = 2_000
    /// How long a cancelled run waits for its engines, so that its locks are held until they have stopped.
    private static let cancelMs: Int = 5_000

    private let context: ShardContext
    private let member: MemberID
    private let epoch: FencingToken
    private var record: RunRecord
    private var termination: RunTerminationMachine
    private var sweep: ShardSweep
    private let tracksChanges: Bool
    /// The latest of each shard.
    private var totals: [PartTotals?]
    private var deadLetterCounts: [Int?]
    private var pages: PageBudgetMachine?
    private let bytesMax: Int?
    private let maxTimeMs: Int?
    /// By shard. An unavailable shard keeps its last value.
    private var spentBytes: [Int: Int] = [:]
    private var warnings: ShardedRunWarnings
    private var blockLists: BlockListComparison = BlockListComparison()
    private var missingOutput: MissingOutput
    private var rounds: Int = 0
    private var totalledAt: LoopInstant?
    /// When the shards were first idle with their page budget used up.
    private var pagesUsedAt: LoopInstant?
    private var end: PartEnd?
    /// How many additions to the job the home shard, which queues their seeds, has taken.
    private var takenAmendments: Int = 0
    private var cancelledAt: LoopInstant?
    private let startedAt: LoopInstant = .now()
    private var polledAt: LoopInstant = .now()
    private let earlierMs: Int

    /// Nil if the run's record cannot be decoded.
    init?(_ run: ControlRun, _ context: ShardContext) {
        guard var record = RunRecord(run), let owner = run.owner, let epoch = run.epoch else { return nil }
        record.state = .running
        record.endedAt = nil
        record.reason = nil
        (record.node, record.epoch) = (context.manager.setup.nodeID, epoch)
        record.startedAt = record.startedAt ?? WallClockInstant.now().description
        record.starts += 1
        // The hook must see the work that an operator added while it ran.
        if run.isReopened == true { record.isInPostProcess = nil }
        record.isStopped = nil
        self.context = context
        member = owner
        self.epoch = epoch
        self.record = record
        termination = RunTerminationMachine(home: ShardMap.home(ofRun: run.id, count: context.count))
        let modules = context.manager.setup.modules.filter { [record] in record.modules.contains($0.name) }
        tracksChanges = record.hasHistory || modules.contains(where: \.traits.tracksChanges)
        sweep = ShardSweep(tracksChanges: tracksChanges)
        totals = Array(repeating: nil, count: context.count)
        deadLetterCounts = Array(repeating: nil, count: context.count)
        warnings = ShardedRunWarnings(record.figures.warnings ?? [])
        missingOutput = MissingOutput(shards: context.count, record.figures.warnings ?? [])
        earlierMs = record.figures.durationMs
        let configuration = context.manager.factory.configuration(of: record)
        let frontier = (record.isStream == true ? configuration.withoutBudgets : configuration).frontier
        pages = frontier.maxPages.map { PageBudgetMachine(limit: $0, shards: context.count) }
        bytesMax = frontier.maxBytes
        maxTimeMs = context.manager.factory.job(of: record)?.settings.maxTimeMs
    }

    /// Returns when the run has ended or the task is cancelled.
    mutating func coordinate() async {
        let (id, log) = (record.id, context.log.about(record))
        let shards = HumanText.count(context.count, "shard")
        log.info("run \(id) \(record.starts > 1 ? "resumed" : "started") on \(shards)")
        await report(.active)
        var reportedAt = LoopInstant.now()
        var endingSince: LoopInstant?
        var waitMs = 0
        while await !isOver(afterMs: waitMs) {
            if Task.isCancelled { return }
            if reportedAt.milliseconds(to: .now()) >= Self.reportMs {
                await report(.active)
                reportedAt = .now()
            }
            // A short run should end promptly, and a long one needs few rounds.
            endingSince =
                termination.isEnding || end != nil || pages?.isAwaited == true || sweep.order != nil
                ? endingSince ?? .now() : nil
            waitMs = min(1_000, 20 + (endingSince ?? startedAt).milliseconds(to: .now()) / 8)
        }
        let end = end ?? completion
        await missingOutput.check(isFinal: true, of: id, context)
        record.figures.warnings = missingOutput.adding(to: record.figures.warnings ?? [])
        guard await writeManifests(end), await postProcess(end) else { return }
        record.state = end.state
        record.reason = end.reason
        record.addVerdict()
        record.isCancelled = nil
        record.isInPostProcess = nil
        if context.client.replica.read({ $0.runs[id]?.isStopping }) == true { record.isStopped = true }
        record.markEnded(at: .now())
        guard await insist(on: ControlRun.Phase(end.state)) else { return }
        guard context.client.replica.read({ $0.runs[id]?.isUnfinished }) != true else { return }
        if end.state == .failed { context.runCounts.runFailed() }
        let figures = record.figures
        let reason = end.reason.map { " (\($0))" } ?? ""
        let (pages, items) = (HumanText.count(figures.pages, "page"), HumanText.count(figures.items, "item"))
        log.info("run \(id) \(end.state)\(reason): \(pages), \(items)")
    }

    /// Retries until a completed run has its manifests, or an operator cancels it. False if the task is
    /// cancelled.
    private mutating func writeManifests(_ end: PartEnd) async -> Bool {
        while end.state == .completed, let problem = await context.outputs.writeManifests(of: record) {
            let reason = "its manifest is not written: \(problem)"
            if context.client.replica.read({ [id = record.id] in $0.runs[id]?.cancellation }) != nil {
                record.figures.notices.append(reason)
                break
            }
            if exchange(&record.reason, with: reason) != reason {
                context.log.error("run \(record.id): \(reason)")
            }
            await report(.active)
            guard (try? await Task.sleep(for: .milliseconds(Self.reportMs))) != nil else { return false }
        }
        return !Task.isCancelled
    }

    /// Calls the modules' hook at most once, since it may crash the node. False if the task is cancelled.
    private mutating func postProcess(_ end: PartEnd) async -> Bool {
        guard context.manager.factory.hasCode(record) else { return true }
        defer { context.forgetPlans { $0 == record.id } }
        guard record.isInPostProcess != true else {
            record.figures.notices.append("module: a node was lost during postProcess, which is not repeated")
            return true
        }
        (record.isInPostProcess, record.reason) = (true, "postProcess is running")
        guard await insist(on: .active) else { return false }
        var ended = record
        (ended.state, ended.reason) = (end.state, end.reason)
        record.figures.notices += await context.manager.factory.postProcess(
            ended, after: context.plan(of: ended.id) { ended }?.preparation ?? RunPreparation())
        return true
    }

    /// How the run ends once all shards are idle. URLs are then still queued only if a module has reached its
    /// error limit.
    private var completion: PartEnd {
        if context.client.replica.read({ [id = record.id] in $0.runs[id]?.isCancelling }) == true {
            return PartEnd(state: .cancelled)
        }
        if record.figures.ledger.queued > 0 {
            return PartEnd(state: .limited, reason: RunOutcome.Limit.moduleMaxErrors.rawValue)
        }
        return PartEnd(state: record.figures.suspended > 0 ? .suspended : .completed)
    }

    /// Polls the shards once, in about `waitMs`, and updates the record. Returns whether the run is over.
    private mutating func isOver(afterMs waitMs: Int) async -> Bool {
        let id = record.id
        if let cancellation = context.client.replica.read({ $0.runs[id]?.cancellation }), cancelledAt == nil {
            (end, cancelledAt) = (PartEnd(state: .cancelled, reason: cancellation.reason), .now())
        }
        if end == nil, context.client.replica.read({ $0.runs[id]?.isStopping }) == true {
            end = PartEnd(state: .stopped)
            record.isStopped = true
        }
        if termination.step == .close, sweep.begin() {
            termination = RunTerminationMachine(home: ShardMap.home(ofRun: id, count: context.count))
        }
        let step = end == nil ? termination.step : .close
        rounds += 1
        let budget = pages.map { ShardPoll.Budget(epoch: epoch, round: rounds, ceilings: $0.ceilings) }
        // Nodes sample their engines once a second.
        let wantsTotals =
            step == .close || (totalledAt?.milliseconds(to: .now()) ?? .max / 2) + waitMs >= 1_000
        let poll = ShardPoll(
            run: id, step: step, budget: budget, sweep: end == nil ? sweep.order : nil,
            wantsTotals: wantsTotals,
            isInEveryShard: tracksChanges || record.job?.movedCrawl != nil ? true : nil,
            limit: tracksChanges && end?.state == .limited ? end?.reason : nil)
        guard let reports = await context.poller.poll(poll, afterMs: waitMs), reports.count == context.count
        else { return false }
        let (run, paused) = context.client.replica.read { ($0.runs[id], $0.paused) }
        record.state = run.flatMap { ControlMachine.pause(of: $0, among: paused) } == nil ? .running : .queued
        let roundMs = exchange(&polledAt, with: .now()).milliseconds(to: .now())
        if maxTimeMs != nil, record.state == .running { record.usedMs = (record.usedMs ?? 0) + roundMs }
        if wantsTotals { addTotals(of: reports) }
        let parts = reports.map { $0.isOpen ? $0.part : nil }
        takenAmendments = parts[ShardMap.home(ofRun: id, count: context.count)]?.amendments ?? 0
        missingOutput.observe(parts)
        await missingOutput.check(isFinal: false, of: id, context)
        update(from: reports)
        context.client.replica.read { blockLists.observe(reports, in: $0) }
        if let run {
            let all = warnings.adding(
                to: blockLists.adding(to: record.figures.warnings ?? []), of: run, reports)
            record.figures.warnings = missingOutput.adding(to: all)
        }
        if let cancelledAt {
            let isRunning = parts.contains { $0?.isRunning == true }
            guard !isRunning || cancelledAt.milliseconds(to: .now()) > Self.cancelMs else { return false }
            if isRunning {
                record.figures.notices.append(
                    "some shards were still stopping, so output may not be delivered: see the nodes' logs")
            }
            if !isRunning, let left = record.figures.backlog?.tasks, left > 0 {
                record.figures.notices.append("unfinished tasks without a result: \(HumanText.count(left))")
            }
            if let missing = reports.first(where: { !$0.isOpen })?.shard {
                record.figures.notices.append(
                    "shard \(missing) was unavailable: the figures may be too low, and the outputs may lack"
                        + " its last items")
            }
            return true
        }
        guard end == nil else { return parts.allSatisfy { $0?.observation.isClosed == true } }
        end = parts.lazy.compactMap { $0?.end }.first ?? usedBudget(parts.map { $0?.spending })
        return end == nil && sweep.observe(parts.map { $0?.sweepResult })
            && termination.observe(parts.map { $0?.observation })
    }

    private mutating func usedBudget(_ round: [RunPart.Spending?]) -> PartEnd? {
        pages?.observe(round.map { $0?.pages })
        if pages?.isUsed == true, !round.contains(where: { $0?.isActive == true }) {
            // The run completes if nothing is left. Totals lag, and a queued page may be due much later.
            let since: LoopInstant = pagesUsedAt ?? .now()
            pagesUsedAt = since
            let hasQueue: Bool =
                record.figures.ledger.queued > 0 && since.milliseconds(to: totalledAt ?? since) > 2_500
            if hasQueue || round.contains(where: { $0?.pages?.isBlocked == true }) {
                return PartEnd(state: .limited, reason: RunOutcome.Limit.maxPages.rawValue)
            }
        }
        if let maxTimeMs, record.usedMs ?? 0 >= maxTimeMs {
            return PartEnd(state: .limited, reason: RunOutcome.Limit.maxTime.rawValue)
        }
        for case (let shard, let spending?) in round.enumerated() { spentBytes[shard] = spending.bytes }
        guard let bytesMax, spentBytes.values.reduce(0, +) >= bytesMax else { return nil }
        return PartEnd(state: .limited, reason: RunOutcome.Limit.maxBytes.rawValue)
    }

    private mutating func addTotals(of reports: [ShardReport]) {
        totalledAt = .now()
        for report in reports {
            totals[report.shard]?.figures.activity = nil
            guard let part = report.part else { continue }
            totals[report.shard] = part.totals ?? totals[report.shard]
            if let count = part.totals?.deadLetters ?? part.storedLetters {
                deadLetterCounts[report.shard] = count
            }
        }
        // The busiest shard names the bottleneck.
        var sum = totals.compactMap(\.self).sorted { $0.figures.pages > $1.figures.pages }
            .reduce(into: PartTotals()) { $0.add($1) }
        // An engine knows only its own notices.
        sum.figures.add(record.figures.notices)
        record.figures.activity = sum.figures.activity
        // A sum without some shards must not replace an earlier coordinator's higher one.
        let growing: [KeyPath<RunFigures, Int>] = [\.requests, \.pages, \.items, \.ledger.discovered]
        let isHigher = growing.allSatisfy { sum.figures[keyPath: $0] >= record.figures[keyPath: $0] }
        if isHigher || !totals.contains(nil) { record.figures = sum.figures }
        let letters = deadLetterCounts.compactMap(\.self).reduce(0, +)
        record.deadLetters = deadLetterCounts.contains(nil) ? max(letters, record.deadLetters) : letters
    }

    private mutating func update(from reports: [ShardReport]) {
        record.figures.durationMs = earlierMs + startedAt.milliseconds(to: .now())
        let problems = reports.compactMap { report -> String? in
            if report.isOpen { return report.part?.problem.map { "shard \(report.shard) is waiting: \($0)" } }
            let cause = report.problem ?? "it is being opened or handed over"
            return "shard \(report.shard) is unavailable: \(cause)"
        }
        record.reason = problems.first.map {
            problems.count > 1 ? "\($0) (and \(problems.count - 1) more)" : $0
        }
        // A pause can keep a run in this phase for long.
        if let end, record.reason == nil {
            record.reason = "ending as \(end.state)" + (end.reason.map { ": \($0)" } ?? "")
        }
    }

    /// Repeats a report until the control state has decided on it. False if the task is cancelled.
    private func insist(on phase: ControlRun.Phase) async -> Bool {
        while await !report(phase) {
            // The sleep fails only when the task is cancelled.
            guard (try? await Task.sleep(for: ClusterMember.tick)) != nil else { return false }
        }
        return true
    }

    /// Returns whether the control state has decided on the report.
    @discardableResult
    private func report(_ phase: ControlRun.Phase) async -> Bool {
        var report = ControlRun.Report(record, phase: phase, waitsFor: nil)
        if record.state == .completed { report.amendments = takenAmendments }
        // The caller reports again.
        return
            (try? await context.client.send(
                .report(member: member, run: record.id, epoch: epoch, report: report)))
            != nil
    }
}
