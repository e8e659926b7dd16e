internal import Dispatch
internal import Foundation
internal import Glibc
internal import MocraEngine

/// `mocra crawl --every`: repeats a crawl on a cron schedule. The schedule's state and that of each run are
/// below one directory.
actor ScheduledCrawl {
    /// The name of the only schedule.
    private static let name = "crawl"
    private static let placeholder = ChangePlan.timePlaceholder

    private let command: CrawlCommand
    private let events: AsyncStream<SchedulerEvent>
    private let continuation: AsyncStream<SchedulerEvent>.Continuation
    /// A run's resources, held until its end is reported. The next run may have started by then.
    private struct Held {
        var plan: CrawlPlan
        var state: CrawlState?
        var progress: ProgressReport?
        var steering: Task<Void, Never>?
    }
    private var runs: [ScheduledRun: Held] = [:]
    private var isInterrupted = false
    /// The overrides of all runs. Each run reads them from their file before it starts.
    private let orders: HostOrders = HostOrders()
    /// Set if the crawl tracks changes: all its runs then use this directory, which has their history.
    private var shared: CrawlState?

    init(_ command: CrawlCommand) {
        self.command = command
        (events, continuation) = AsyncStream.makeStream()
    }

    func run() async throws {
        let cron = try expression()
        let path = try checked()
        var options = Scheduler.Options()
        options.drainMs = CrawlCommand.drainSeconds * 1_000
        let scheduler = Scheduler(dataDirectory: path, options: options) { [continuation] in
            continuation.yield($0)
        }
        let command = command
        // The flag would also confirm the removals that any later outage causes.
        guard !command.changeOptions.confirmRemovals else {
            throw ExitError(ExitError.wrongUse, "--confirm-removals applies to one pass: omit --every")
        }
        var runOptions = RunOptions(maxTimeMs: try command.maxTimeMs())
        runOptions.hostOrders = orders
        runOptions.outputDirectories = [command.contentOptions.markdownDir].compactMap(\.self)
        do {
            try scheduler.add(Self.name, cron: cron, options: runOptions) { run in
                var one = command
                (one.schedule.every, one.schedule.timeZone) = (nil, nil)
                // `--resume` starts a new crawl in an empty directory, and resumes an interrupted one.
                (one.storage.state, one.storage.resume) = (nil, run.directory)
                one.items.output = command.items.output.map {
                    $0.replacing(Self.placeholder, with: run.timeText)
                }
                return try await self.prepare(run, one, in: path)
            }
        } catch {
            throw ExitError(ExitError.failed, error.description)
        }
        let signals = signals(scheduler)
        defer { withExtendedLifetime(signals) {} }
        if !command.reporting.quiet {
            Terminal.printError("mocra: state is stored in \(path); press Ctrl-C to stop")
        }
        tellNext(scheduler)
        let telling = Task { for await event in events { await tell(event, scheduler) } }
        var failure: SchedulerError?
        do throws(SchedulerError) {
            try await scheduler.run()
        } catch {
            failure = error
        }
        continuation.finish()
        await telling.value
        if let failure { throw ExitError(failure.exitCode, failure.description) }
        if isInterrupted { throw ExitError(ExitError.interrupted) }
    }

    // MARK: Before the first run

    private func expression() throws -> CronExpression {
        guard var every = command.schedule.every else {
            throw ExitError(ExitError.wrongUse, "--time-zone requires --every with a cron expression")
        }
        if every == "module" {
            every = try CrawlPlan(module: command.seeds.module ?? command.connection.settings.config).cron()
        }
        let zone: TimeZoneRules?
        do throws(TimeZoneError) {
            zone = try command.schedule.timeZone.map { name throws(TimeZoneError) in
                try TimeZoneRules(named: name)
            }
        } catch {
            throw ExitError(ExitError.wrongUse, "--time-zone: \(error)")
        }
        do throws(CronError) {
            return try CronExpression(every, timeZone: zone)
        } catch {
            throw ExitError(ExitError.wrongUse, "--every: \(error)")
        }
    }

    /// Validates the crawl now, so that it does not fail at its first run. Returns the state directory.
    private func checked() throws -> String {
        guard !command.storage.noState, !command.storage.fresh else {
            throw ExitError(
                ExitError.wrongUse,
                "--every stores each run as a new crawl: omit --no-state and --fresh")
        }
        guard !command.fileOptions.checkLinks else {
            throw ExitError(ExitError.wrongUse, "--check-links reports through its exit code: omit --every")
        }
        guard !command.seeds.from.contains("-") else {
            throw ExitError(
                ExitError.wrongUse, "--every reads the list again for each run: pass a file with --from FILE")
        }
        var list = try StartList(
            urls: command.urls, from: command.seeds.from, column: command.seeds.urlColumn,
            encoding: command.seeds.encoding, isList: command.seeds.list, isPersistent: true)
        try list.readRest { _ in }
        let named = list.seeds
        var probe = command
        probe.storage.noState = true
        probe.storage.state = nil
        probe.storage.resume = nil
        let plan = try probe.openState(list).0
        guard let path = try command.storage.state ?? command.storage.resume ?? plan.defaultState(),
            !named.isEmpty || plan.module != nil
        else {
            throw ExitError(ExitError.wrongUse, command.noSeeds)
        }
        try probe.check(plan)
        try plan.prepareEncryption(of: path)
        guard try !plan.isContinuous() else {
            throw ExitError(ExitError.wrongUse, "a crawl with --revisit never ends: omit --every")
        }
        if try plan.tracksChanges() { shared = try CrawlState(path) }
        return path
    }

    // MARK: Runs

    /// Builds a run's engine, and holds its resources until the run ends.
    ///
    /// - Parameter one: The command with this run's directory and outputs.
    private func prepare(_ run: ScheduledRun, _ one: CrawlCommand, in directory: String) throws -> Engine {
        // Outputs without the time placeholder are shared by all runs, and are appended to.
        let continued =
            command.items.output.isEmpty
            ? ["-"] : command.items.output.filter { !$0.contains(Self.placeholder) }
        var one = one
        if let shared {
            // The schedule may have recorded the run before its pass began.
            let goesOn = try run.goesOn && shared.plan()?.isFinished == false
            (one.storage.state, one.storage.resume) = goesOn ? (nil, shared.path) : (shared.path, nil)
        }
        CrawlPlan.forgetSpiders()
        CrawlPlan.forgetModules()
        var (engine, options, plan, state) = try one.prepare(
            continued: continued, held: shared, scheduleDirectory: directory)
        let wanted = exchange(&options.hostOrders, with: orders)?.all ?? [:]
        for name in Set(orders.all.keys).union(wanted.keys) { orders.set(name, wanted[name]) }
        let steering = state?.watchOverrides(for: engine, options, isQuiet: command.reporting.quiet)
        runs[run] = Held(plan: plan, state: state, steering: steering)
        return engine
    }

    private func tell(_ event: SchedulerEvent, _ scheduler: Scheduler) async {
        switch event {
        case .began(let run, let engine):
            if !command.reporting.quiet {
                let how = run.goesOn ? "resumes" : "begins"
                Terminal.printError("mocra: the run of \(run.timeText) \(how)")
            }
            let goesToTerminal = runs[run].map { command.itemsGoToTerminal($0.plan) } ?? true
            let form: ProgressReport.Form =
                command.reporting.quiet ? .faults : Terminal.isInteractive && !goesToTerminal ? .live : .lines
            runs[run]?.progress = ProgressReport(engine, RunOptions(), form)
        case .ended(let run, let summary):
            let held = runs.removeValue(forKey: run)
            held?.steering?.cancel()
            await held?.progress?.end()
            command.report(summary)
            end(summary, held)
            tellNext(scheduler)
        case .failed(let run, let error):
            runs[run]?.steering?.cancel()
            await runs.removeValue(forKey: run)?.progress?.end()
            let reason = (error as? ExitError).map { $0.message ?? "it failed" } ?? "\(error)"
            Terminal.printError("mocra: the run of \(run.timeText) failed: \(reason)")
            if FileManager.default.fileExists(atPath: run.directory) {
                Terminal.printError(
                    "resume it with: mocra crawl --resume \(run.directory)")
            }
            tellNext(scheduler)
        case .missed(_, let time, let miss):
            Terminal.printError("mocra: no run of \(ScheduledRun.text(of: time)): \(miss)")
        }
    }

    private func end(_ summary: RunSummary, _ held: Held?) {
        // Writes no plan if the next run has already begun in the shared directory.
        if let held, shared == nil || runs.isEmpty {
            var plan = held.plan
            plan.isFinished = summary.outcome == .completed
            plan.deadLetters = summary.ledger.dead > 0 ? summary.ledger.dead : nil
            do {
                try held.state?.write(plan)
            } catch {
                Terminal.printError("mocra: \((error as? ExitError)?.message ?? "\(error)")")
            }
        }
        if summary.outcome == .suspended, let path = held?.state?.path, !command.reporting.quiet {
            Terminal.printError(
                "mocra: decide with: mocra suspensions --state \(path); then mocra crawl --resume \(path)")
        }
        guard summary.outcome == .stopped || summary.outcome == .cancelled else { return }
        isInterrupted = true
        if !command.reporting.quiet { Terminal.printError("mocra: the same command resumes this run") }
    }

    private func tellNext(_ scheduler: Scheduler) {
        guard !command.reporting.quiet, let status = scheduler.status().first, status.running.isEmpty else {
            return
        }
        Terminal.printError("mocra: \(status.nextText(at: .now()))")
    }

    /// The first signal lets the run finish its fetches, and the second aborts it.
    private nonisolated func signals(_ scheduler: Scheduler) -> Signals {
        Signals { count in
            switch count {
            case 1:
                scheduler.stop()
                // A blocked output could otherwise hold up the exit forever.
                let limit = DispatchTime.now() + .seconds(CrawlCommand.drainSeconds + 2)
                DispatchQueue.global().asyncAfter(deadline: limit) { _exit(ExitError.forced) }
            case 2:
                scheduler.cancel()
                DispatchQueue.global().asyncAfter(deadline: .now() + .seconds(2)) { _exit(ExitError.forced) }
            default: _exit(ExitError.forced)
            }
        }
    }
}

extension SchedulerError {
    package var exitCode: Int32 {
        switch self {
        case .store(let error): error.exitCode
        case .damaged: ExitError.disk
        case .name, .noSchedules, .alreadyRun: ExitError.failed
        }
    }
}
