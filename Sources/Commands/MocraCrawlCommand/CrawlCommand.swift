// `mocra crawl`: turns flags into a configuration, runs the engine and reports the result.
package import ArgumentParser
internal import Dispatch
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

package struct CrawlCommand: AsyncParsableCommand, BrieflyExplained, CustomReflectable {
    package static let configuration = CommandConfiguration(
        commandName: "crawl",
        abstract: "Crawl sites and write one item per fetched URL.",
        discussion: """
            Follows every link on the seed URLs' hosts, with or without "www.", and on hosts to which a seed \
            redirects within its domain. Obeys robots.txt and waits one second between requests to a host. \
            Ctrl-C finishes the requests in flight and prints the summary; a second Ctrl-C stops at once.

            The crawl's state is stored in .mocra/HOST. After a stop or a crash, --resume continues it, and \
            an output file has each item exactly once. Standard output and pipes may repeat the last items, \
            with the same _mocra_id. Without a URL, the modules of the --config file run.

            `mocra help TOPIC` shows one group of options with examples, such as `mocra help output`.

            Example: mocra crawl docs.example.org -o pages.jsonl --depth 3 --delay 250
            Example: mocra crawl https://docs.example.org/ --content markdown -o pages.jsonl
            Example: mocra crawl --module books.toml -o books.csv
            Example: mocra crawl --from domains.csv --list -o homepages.jsonl
            Example: mocra crawl --resume .mocra/docs.example.org
            """)

    @Argument(help: ArgumentHelp("Seed URLs or domains.", valueName: "url"))
    var urls: [String] = []
    @OptionGroup(title: "Seeds and modules") var seeds: SeedOptions
    @OptionGroup(title: "Python spiders") var spiderOptions: CrawlSpiderOptions
    @OptionGroup(title: "Scope and limits") var scope: ScopeOptions
    @OptionGroup(title: "Patterns") var patterns: PatternOptions
    @OptionGroup(title: "Output") var items: ItemOptions
    @OptionGroup(title: "Content") var contentOptions: ContentOptions
    @OptionGroup(title: "Files and link checking") var fileOptions: FileOptions
    @OptionGroup(title: "State and resuming") var storage: StorageOptions
    @OptionGroup(title: "Politeness") var politeness: PolitenessOptions
    @OptionGroup(title: "Requests") var session: SessionOptions
    @OptionGroup(title: "Requests") var pages: PageOptions
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup(title: "Settings") var threads: ThreadOptions
    @OptionGroup(title: "Cache") var cacheOptions: CacheOptions
    @OptionGroup(title: "Scheduling") var schedule: ScheduleOptions
    @OptionGroup(title: "Recrawling") var changeOptions: ChangeOptions
    @OptionGroup(title: "Jobs and nodes") var jobOptions: JobFlags
    @OptionGroup(title: "Reporting") var reporting: ReportOptions
    @OptionGroup(title: "Reporting") var metricsOptions: MetricsOptions
    /// The options of the `--job` file.
    var filePlan: CrawlPlan?

    /// The properties above, as the parser finds them. The default mirror would look up each group's type by
    /// its name, and for each, Swift's runtime would read all the program's conformance records.
    package var customMirror: Mirror {
        let children: [Mirror.Child] = [
            ("urls", _urls), ("seeds", _seeds), ("spiderOptions", _spiderOptions), ("scope", _scope),
            ("patterns", _patterns), ("items", _items), ("contentOptions", _contentOptions),
            ("fileOptions", _fileOptions), ("storage", _storage), ("politeness", _politeness),
            ("session", _session), ("pages", _pages), ("connection", _connection), ("threads", _threads),
            ("cacheOptions", _cacheOptions), ("schedule", _schedule), ("changeOptions", _changeOptions),
            ("jobOptions", _jobOptions), ("reporting", _reporting), ("metricsOptions", _metricsOptions),
            ("filePlan", filePlan as Any),
        ]
        return Mirror(self, children: children)
    }

    package static let commonOptions = [
        "--output", "--from", "--list", "--module", "--content", "--select", "--depth", "--max-pages",
        "--include", "--delay", "--header", "--render", "--resume",
    ]

    package init() {}

    package func validate() throws {
        try LocalPath.check([
            "--state": storage.state, "--resume": storage.resume, "--cache": cacheOptions.cache,
        ])
        guard seeds.module == nil || spiderOptions.common.spider == nil else {
            throw ValidationError("--module and --spider both define the crawl: use only one")
        }
        guard !storage.retryFailed || storage.resume != nil && !storage.fresh && schedule.every == nil else {
            throw ValidationError("--retry-failed requires --resume DIR, without --fresh or --every")
        }
    }

    package func run() async throws {
        Self.warnAboutRepeatedOptions(in: CommandLine.arguments)
        if storage.fresh || storage.resume.map({ CrawlState.exists($0) }) != true {
            try patterns.checkPatterns()
        }
        let command = try readingJobFile()
        if try await !command.handOverJob() { try await command.crawl() }
    }

    private func crawl() async throws {
        try metricsOptions.serve(isQuiet: reporting.quiet)
        if schedule.every != nil || schedule.timeZone != nil { return try await ScheduledCrawl(self).run() }
        let (engine, options, plan, state) = try prepare()
        if storage.retryFailed, let state { try await retryFailed(in: state.path) }
        try await run(engine, options, plan, state)
    }

    private func retryFailed(in path: String) async throws {
        guard CrawlState.exists(path) else { return }
        do throws(StoreError) {
            let run = try StoredRun(changing: path)
            let count: Int
            do throws(StoreError) {
                count = try await run.retryFailed()
            } catch {
                await run.close()
                throw error
            }
            await run.close()
            if !reporting.quiet {
                Terminal.printError("mocra: failed URLs to retry: \(HumanText.count(count))")
            }
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }

    /// Validates the crawl and builds its engine. Outputs in `continued` are appended to. `held` is the state
    /// directory, if this process has already locked it.
    func prepare(
        continued: [String] = [], held: CrawlState? = nil, scheduleDirectory: String? = nil
    ) throws -> (Engine, RunOptions, CrawlPlan, CrawlState?) {
        var list = try StartList(
            urls: urls, from: seeds.from, column: seeds.urlColumn, encoding: seeds.encoding,
            isList: seeds.list, isPersistent: !storage.noState)
        var (plan, state, goesOn) = try openState(list, held: held)
        let suffixes = try state?.chooseSuffixList(isResumed: goesOn)
        plan = plan.datingOutputs()
        if try plan.tracksChanges() { plan.hasHistory = true }
        if plan.starts.isEmpty, plan.module == nil { throw ExitError(ExitError.wrongUse, noSeeds) }
        if !goesOn { plan.chooseLineOutputs(continuing: continued) }
        try check(plan)
        if !goesOn, state != nil, plan.hasHistory != true { try plan.chooseRowIDs() }
        let added = try state?.adoptAddedSeeds(into: &plan, isResumed: goesOn, isFresh: storage.fresh)
        let engine: Engine
        // The last process may have died after it recorded a list, but before its store knew of it.
        let hasSeeds = !list.seeds.isEmpty || seeds.sitemap || plan.seedFiles != nil
        var options = RunOptions(maxTimeMs: try maxTimeMs(), startsAgain: goesOn && hasSeeds)
        options.history.confirmsRemovals = changeOptions.confirmRemovals
        options.history.adoptsRows = changeOptions.adoptRows
        printProgress(of: &options)
        options.hostOrders = try state.map { HostOrders(try CrawlOverrides(state: $0.path).read()) }
        do {
            let configuration: EngineConfiguration = try checkedConfiguration(of: plan, in: state)
            try plan.recordReach(configuration)
            let pipe = plan.pipe(of: list)
            let seedFiles = try pipe == nil ? plan.openSeedFiles(adding: &list, in: state?.path) : []
            options.domainRanks = list.takeRanks()
            try Self.checkPlace(ofIdentity: configuration.identity.file, state: state?.path)
            engine = try Engine(configuration: configuration)
            let outputs = try CrawlOutputs(plan)
            if !goesOn { CrawlJob(plan: plan).warnAboutIdleOptions(outputs) }
            try Self.register(plan, seedFiles, pipe: pipe, state: state?.path, outputs: outputs, in: engine)
            try engine.useDownloaders(of: plan.downloaderLayers())
            if let cache = try plan.cache?.open() { try engine.use(cache) }
            if let proxies = try plan.proxyPool() { try engine.use(proxies) }
            // A resumed crawl truncates its files to their commit points and appends. One that has delivered
            // nothing yet creates them.
            let isBegun = goesOn && state.map { StoredRun.hasBegunOutput($0.path) } ?? false
            if isBegun { try state?.requireUnrecordedArchives(outputs.localArchives) }
            var appended = isBegun ? plan.outputs : try continued + plan.appendedSpiderFeeds()
            if plan.continuesArchives == true { appended += outputs.continuedByPasses }
            options.outputDirectories = [plan.content?.markdownDirectory].compactMap(\.self)
            options.replacedFiles = outputs.replacedFiles(appending: appended)
            let sinks = try outputs.sinks(
                appending: appended, capacity: configuration.channel.capacity,
                directory: state?.path, incarnation: goesOn ? try state?.incarnation() : nil)
            for sink in sinks { try engine.add(sink) }
            for case let sink as any FileSink in sinks
            where continued.map(OutputFiles.resolved).contains(OutputFiles.resolved(sink.files.path)) {
                if let scheduleDirectory { try sink.files.countParts(in: scheduleDirectory) }
            }
        } catch let error as EngineError {
            throw ExitError(ExitError.wrongUse, error.description)
        } catch let error as SinkError {
            throw ExitError(error.exitCode, error.description)
        } catch let error as StoreError {
            throw ExitError(error.exitCode, error.description)
        }
        try state?.begin(plan, suffixes: suffixes)
        for addition in added ?? [] { addition.remove() }
        if metricsOptions.metrics != nil { CrawlMetrics.shared.watch(engine, state: state?.path) }
        if !goesOn { try state?.removeSpiderFiles() }
        if let state { Self.logSavedFiles(of: plan, in: state) }
        plan.warnAboutIdleCache()
        return (engine, options, plan, state)
    }

    private static func logSavedFiles(of plan: CrawlPlan, in state: CrawlState) {
        guard let directory = plan.files?.directory else { return }
        SavedFileLog.keep(for: directory, in: CrawlOverrides(state: state.path).directory)
    }

    /// The engine's settings. Prints warnings about those that cannot work as intended.
    private func checkedConfiguration(of plan: CrawlPlan, in state: CrawlState?) throws -> EngineConfiguration
    {
        var configuration = try plan.engineConfiguration(over: try plan.settings(), state: state?.path)
        if storage.restartOutputs { configuration.store.restartsOutputs = true }
        try plan.warnAboutSpiderPoliteness(configuration)
        // Its callbacks or pipelines may store what it finds.
        if plan.spider != nil, plan.output == nil { configuration.crawler.allowsEmpty = true }
        configuration.frontier.warnAboutUnmatchablePatterns()
        return configuration
    }

    /// The plan, its state directory, and whether it resumes a crawl that is stored there.
    func openState(_ list: StartList, held: CrawlState? = nil) throws -> (
        CrawlPlan, CrawlState?, goesOn: Bool
    ) {
        var plan = try requestedPlan(list)
        let named = list.seeds
        // A resumed crawl's stored plan already names its module.
        let goesOn = !storage.fresh && storage.resume.map { CrawlState.exists($0) } ?? false
        if !goesOn { try plan.adoptSpiderFeeds() }
        if let config = connection.settings.config, plan.module == nil, named.isEmpty, !goesOn,
            try CrawlPlan.checkedLayers(config).hasModules
        {
            plan.module = config
        }
        if storage.noState {
            try checkNoState(plan)
            try plan.prepareEncryption(of: nil)
            return (plan, nil, false)
        }
        guard storage.state == nil || storage.resume == nil else {
            throw ExitError(
                ExitError.wrongUse, "--state and --resume both set the state directory: use only one")
        }
        guard let path = try storage.state ?? storage.resume ?? plan.defaultState() else {
            throw ExitError(
                ExitError.wrongUse,
                seeds.from.isEmpty
                    ? "no URL to crawl: pass a URL, a list with --from FILE, or --resume DIR" : noSeeds)
        }
        if storage.resume != nil, named.isEmpty, plan.module == nil, !CrawlState.exists(path) {
            throw ExitError(
                ExitError.wrongUse,
                "no crawl is stored in \(path): \(StatePath.known); pass a URL to start one")
        }
        // Check first, so that an invalid crawl leaves no directory. On resume, the stored plan may supply
        // what is missing.
        if storage.resume == nil { try check(plan) }
        if storage.resume == nil || storage.fresh, named.isEmpty, plan.module == nil {
            throw ExitError(
                ExitError.wrongUse,
                storage.resume == nil
                    ? noSeeds
                    : "--fresh starts a new crawl: pass the URLs again, or omit it to resume")
        }
        guard !RunDirectory(path).isShared, !RunDirectory(path).holdsSharedStore else {
            throw ExitError(
                ExitError.wrongUse, "\(path) belongs to a node: choose another directory with --state DIR")
        }
        let state = try held ?? CrawlState(path)
        try plan.prepareEncryption(of: path)
        if storage.fresh { state.isReplaced = true }
        guard !storage.fresh, let earlier = try state.plan() else { return (plan, state, false) }
        return try continuing(earlier, with: plan, in: state)
    }

    /// As `openState`, in a directory that holds an earlier crawl.
    private func continuing(
        _ earlier: CrawlPlan, with plan: CrawlPlan, in state: CrawlState
    ) throws -> (CrawlPlan, CrawlState?, goesOn: Bool) {
        var plan = plan
        let path = state.path
        // A continuous crawl has no end, so the same command continues it.
        if try storage.resume != nil || plan.isContinuous() && earlier.isContinuous() {
            try patterns.checkPatterns(except: earlier)
            try plan.checkResuming(earlier)
            try plan.checkResumingList(earlier)
            plan = plan.merged(over: earlier)
            try plan.checkColumns(gainingChangesOver: earlier)
            try spiderOptions.prepareResume(of: &plan, state: path)
            try plan.resumeSpiderFeeds(of: earlier)
            plan.inheritLineOutputs(from: earlier)
            Self.warnAboutDroppedUploads(of: earlier, in: plan, state: path)
            let wider = plan.wider(than: earlier) {
                try? $0.engineConfiguration(over: CrawlPlan.layers($0.settingsFile).finish(), state: nil)
            }
            if let wider, !reporting.quiet {
                let effect =
                    wider.contains("include") || wider.contains("exclude")
                    ? "replaces the earlier patterns, for queued URLs and those found from now on"
                    : "applies only to URLs found from now on"
                Terminal.printError(
                    "mocra: \(wider) \(effect); to fetch URLs skipped earlier, start again with --fresh")
            }
            return (plan, state, true)
        }
        if earlier.hasHistory == true {
            guard try plan.tracksChanges() else {
                throw ExitError(
                    ExitError.wrongUse,
                    "\(path) holds the history of a crawl with --changes: add that flag, discard the history"
                        + " with --fresh, or choose another directory with --state DIR")
            }
            state.keepsHistory = true
            plan.tracksSeedEntries = earlier.tracksSeedEntries
            plan.continuesArchives = true
            if plan.rotates { plan.inheritLineOutputs(from: earlier) }
        }
        guard earlier.isFinished || state.keepsHistory else {
            throw ExitError(
                ExitError.wrongUse,
                "\(path) holds a crawl that is not finished: run `mocra crawl --resume \(path)`, start"
                    + " again with --fresh, or choose another directory with --state DIR")
        }
        if let count = earlier.deadLetters, !reporting.quiet, !state.keepsHistory {
            Terminal.printError(
                "mocra: replacing the finished crawl in \(path) and discarding its dead letters:"
                    + " \(count)")
        }
        state.isReplaced = true
        return (plan, state, false)
    }

    private static func warnAboutDroppedUploads(of earlier: CrawlPlan, in plan: CrawlPlan, state path: String)
    {
        let places = plan.outputs.map(RemoteFiles.place)
        for output in earlier.outputs where RemoteFiles.store(for: output) != nil && !earlier.isFinished {
            guard case let place = RemoteFiles.place(of: output), !places.contains(place) else { continue }
            Terminal.printError(
                "mocra: warning: \(place) is no longer an output; any parts that it has not uploaded stay"
                    + " in \(path) until you resume with it")
        }
    }

    private func checkNoState(_ plan: CrawlPlan) throws {
        guard storage.state == nil, storage.resume == nil, !storage.fresh else {
            throw ExitError(
                ExitError.wrongUse, "--no-state cannot be combined with --state, --resume or --fresh")
        }
        guard try schedule.every != nil || !plan.tracksChanges() else {
            throw ExitError(ExitError.wrongUse, "changes are found in the state directory: omit --no-state")
        }
        guard try plan.declaredModules()?.contains(where: \.asksPersons) != true else {
            throw ExitError(ExitError.wrongUse, "approvals need a persistent crawl: omit --no-state")
        }
    }

    private func run(
        _ engine: Engine, _ options: RunOptions, _ plan: CrawlPlan, _ state: CrawlState?
    ) async throws {
        let isQuiet = reporting.quiet
        let signals = Self.signals(stopping: engine, isQuiet: isQuiet)
        defer { withExtendedLifetime(signals) {} }
        let steering = state?.watchOverrides(for: engine, options, isQuiet: isQuiet)
        defer { steering?.cancel() }
        let seeding = state.map { SeedWatch(state: $0.path, plan, engine, isQuiet: isQuiet) }
        let progress =
            ProgressReport(
                engine, options,
                reporting.quiet
                    ? .faults : Terminal.isInteractive && !itemsGoToTerminal(plan) ? .live : .lines)
        let areOutputsRefused = CallbackSlot<Bool>()
        var options = options
        options.onOutputsRefused = { areOutputsRefused.callback = true }
        var summary: RunSummary
        state?.setRunning(true)
        do throws(EngineError) {
            summary = try await engine.run(options)
        } catch {
            await progress.end()
            try state?.forgetIfRefused(error)
            if areOutputsRefused.callback == true, let state {
                try state.restorePaths(in: plan)
                switch error {
                case .sink(.changed), .sink(.refused):
                    throw ExitError(error.exitCode, error.description + Self.restartAdvice(state))
                default: break
                }
            }
            if case .stuck = error {
                // An orderly exit would wait for the thread that is stuck.
                Terminal.printError("mocra: \(error.description + Self.wayOn(error, state))")
                _exit(error.exitCode)
            }
            throw ExitError(error.exitCode, error.description + Self.wayOn(error, state))
        }
        await progress.end()
        if let warning = await seeding?.end() { summary.progress.add(warning) }
        if let pipe = engine.pipedInputs { summary.note(pipe.progress, state: state?.path) }
        let links = try await plan.linkReport(summary, state: state?.path)
        report(summary, links: links)
        if let state {
            let isFinished = summary.outcome == .completed
            var plan = plan
            plan.isFinished = isFinished
            plan.deadLetters = summary.ledger.dead > 0 ? summary.ledger.dead : nil
            try state.write(plan)
            state.setRunning(summary.outcome == .cancelled)
            // A finished run of a schedule no longer needs the marker that retains its directory.
            if isFinished { unsafe unlink(state.path + Scheduler.suspendedName) }
            if !reporting.quiet { await Self.showWaysOn(summary, plan, state.path) }
        }
        if let links, !reporting.json {
            (plan.outputs.contains("-") ? Terminal.printError : { print($0) })(links.text())
        }
        let code = summary.exitCode(
            links?.exitCode(after: summary) ?? summary.exitCode, isStrict: plan.isStrict == true)
        if code != ExitError.done { throw ExitError(code) }
    }

    private func printProgress(of options: inout RunOptions) {
        options.onUploadTrouble = { Terminal.printError("mocra: " + ($0 ?? "uploads have resumed")) }
        if !reporting.quiet { options.onStartProgress = { Terminal.printError("mocra: \($0)") } }
    }

    private static func signals(stopping engine: Engine, isQuiet: Bool) -> Signals {
        Signals { count in
            switch count {
            case 1:
                engine.stop()
                // Limits the wait for slow pages, or for an output that is not being read.
                DispatchQueue.global().asyncAfter(deadline: .now() + .seconds(Self.drainSeconds)) {
                    Self.breakOff(engine)
                }
                if !isQuiet {
                    Terminal.printError(
                        "\nstopping: waiting up to \(Self.drainSeconds) s for requests in flight;"
                            + " press Ctrl-C again to stop at once"
                    )
                }
            case 2: Self.breakOff(engine)
            default:
                _exit(ExitError.forced)
            }
        }
    }

    /// Prints the commands that can follow for the crawl in `path`.
    private static func showWaysOn(_ summary: RunSummary, _ plan: CrawlPlan, _ path: String) async {
        if summary.warnings.contains(where: { $0.code == AbsentShards.warningCode }) {
            Terminal.printError("import with: mocra shard import FILE --state \(path)")
        }
        if summary.outcome == .suspended, summary.progress.suspended > 0 {
            Terminal.printError("decide with: mocra suspensions --state \(path)")
        }
        if summary.outcome != .completed, !summary.hasOnlyWasteLeft {
            var more = ""
            if summary.outcome == .limited(.maxPages) {
                let limit = plan.maxPages.flatMap { Int($0) } ?? (try? plan.settings())?.frontier.maxPages
                more = " --max-pages \(limit.map { "\($0 * 2)" } ?? "-")"
            }
            if summary.hasUnreadPipe { more += " --from - --list" }
            Terminal.printError("resume with: mocra crawl --resume \(path)\(more)")
            CrawlState.printSpiderNote(of: path)
        } else if summary.requests == 0, summary.ledger.dead == 0 {
            Terminal.printError("nothing was left to do: pass the URLs with --fresh to start again")
        }
        let hasRefusals = summary.errors[.budget] != nil || summary.errors[.scope] != nil
        if summary.outcome == .completed, plan.isList == true,
            hasRefusals || summary.errors.keys.contains(where: \.isTransient), await hasFailedURLs(in: path)
        {
            let what = hasRefusals ? "failed, blocked and over-budget inputs" : "transient failures"
            Terminal.printError("retry \(what): mocra crawl --resume \(path) --retry-failed")
        }
        if summary.ledger.dead > 0 {
            Terminal.printError("list dead letters: mocra dlq --state \(path)")
            Terminal.printError(
                "retry them: mocra dlq requeue --all --state \(path) && mocra crawl --resume \(path)")
        }
    }

    /// Whether the store has URLs that `--retry-failed` would fetch. The summary cannot tell: its counts
    /// include failures that were retried since, and host names that do not exist. An unreadable store counts
    /// as true, so that `--retry-failed` reports the error.
    private static func hasFailedURLs(in path: String) async -> Bool {
        guard let run = try? StoredRun(reading: path) else { return true }
        let hasFailed: Bool = (try? run.hasFailedURLs()) ?? true
        await run.close()
        return hasFailed
    }

    /// The grace period after the first signal. Service managers typically kill after 30 s or 90 s.
    static let drainSeconds = 25

    /// Cancels the run, and exits after two seconds in case a blocked output ignores that.
    private static func breakOff(_ engine: Engine) {
        engine.cancel()
        DispatchQueue.global().asyncAfter(deadline: .now() + .seconds(2)) { _exit(ExitError.forced) }
    }

    private static func wayOn(_ error: EngineError, _ state: CrawlState?) -> String {
        guard let state, CrawlState.exists(state.path) else { return "" }
        return switch error {
        case .store(.corrupt): ", or start again with --fresh"
        case .store(.locked), .store(.format), .store(.foreign): ""
        case .sink(.refused(_, SinkError.disturbedReason)), .sink(.refused(_, SinkError.movedReason)):
            "; restore it and resume" + restartAdvice(state)
        default: "; progress is saved, resume with `mocra crawl --resume \(state.path)`"
        }
    }

    private static func restartAdvice(_ state: CrawlState) -> String {
        "; to start that name again, move away any file that has it, and run"
            + " `mocra crawl --resume \(state.path) --restart-outputs`"
    }

    func itemsGoToTerminal(_ plan: CrawlPlan) -> Bool {
        plan.outputs.contains("-") && isatty(STDOUT_FILENO) == 1
    }

    func report(_ summary: RunSummary, links: LinkReport? = nil) {
        var shown = summary
        for index in shown.progress.notices.indices where shown.progress.notices[index].kind == "blocked" {
            shown.progress.notices[index].message += "; --allow-private permits it"
        }
        if reporting.json {
            print(links?.added(to: shown.json()) ?? shown.json())
            // With 2>&1, the lines below would otherwise land inside a summary that exceeds the buffer.
            fflush(nil)
        }
        shown.progress.joinIncompleteOutputs()
        guard reporting.quiet else { return Terminal.printError(shown.text()) }
        for warning in shown.warnings { Terminal.printError("mocra: warning: \(warning)") }
        if shown.exitCode == ExitError.failed {
            for notice in shown.notices {
                let place = notice.url.isEmpty ? "" : "\(notice.url): "
                Terminal.printError("mocra: \(place)\(notice.kind): \(notice.message)")
            }
        }
    }

    // MARK: Flags

    /// Validates a plan, before anything is opened or deleted.
    func check(_ plan: CrawlPlan) throws {
        if reporting.json && plan.outputs.contains("-") {
            throw ExitError(
                ExitError.wrongUse, "--json and the items cannot share standard output: add -o FILE")
        }
        try plan.checkList()
        try CrawlOutputs(plan).checkInputsAreKept(
            seeds.from.map { ("--from", $0) }
                + session.cookies.cookieFile.map { ("--cookie-file", $0) })
        try plan.checkIdentityAndPurposes(try plan.engineConfiguration(over: try plan.settings(), state: nil))
        _ = try plan.proxyPool()
        try Self.checkModules(plan)
        try plan.checkChanges()
        if changeOptions.confirmRemovals || plan.upsert == true, try !plan.tracksChanges() {
            throw ExitError(
                ExitError.wrongUse, "--upsert and --confirm-removals require --changes or --revisit")
        }
        if changeOptions.adoptRows, plan.upsert != true {
            throw ExitError(ExitError.wrongUse, "--adopt-rows requires --upsert")
        }
        _ = try maxTimeMs()
    }

    var noSeeds: String {
        "no URL to crawl: "
            + (seeds.from.isEmpty ? "pass a URL, or a list with --from FILE" : "the list is empty")
    }

    func maxTimeMs() throws -> Int? {
        try CrawlJob(maxTime: scope.maxTime).maxTimeMs()
    }
}
