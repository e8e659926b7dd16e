// `mocra crawl`: flags to a configuration, a run of the site module, progress, summary, exit code.
import ArgumentParser
internal import Dispatch
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

struct CrawlCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "crawl",
        abstract: "Crawls sites and writes one JSON line for each fetched URL.",
        discussion: """
            Follows every link of the start URLs' hosts, obeys robots.txt, and waits a second between two \
            requests to a host. Ctrl-C finishes what runs and prints the summary; a second one stops at once.

            The crawl is kept in .mocra/HOST: stopped or killed, it goes on with --resume, and each page's \
            line is in the file once. Standard output and pipes may get the last lines twice.

            Example: mocra crawl https://docs.example.org/ -o pages.jsonl --depth 3 --delay 250
            Example: mocra crawl --module books.toml -o books.csv
            Example: mocra crawl --resume .mocra/docs.example.org
            Example: mocra crawl --from urls.txt -o - | jq -r .title
            Example: mocra crawl https://docs.example.org/ -o pages.csv --fields url,title -o pages.warc.gz
            Example: mocra crawl https://shop.example.org/ --select 'price=css:.price::text'
            Example: mocra crawl https://forum.example.org/ --cookie-file cookies.txt
            Example: mocra crawl https://shop.example.org/ --every '0 3 * * *' -o 'prices-{time}.jsonl'
            """)

    @Argument(help: ArgumentHelp("Where to begin.", valueName: "url"))
    var urls: [String] = []
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "Where items go: a .jsonl or .csv file, packed with .gz or .zst behind that, which a new crawl"
                + " begins anew, or - for standard output (default: -). There, and on a pipe, an item may"
                + " come again after a crash: with the same _mocra_id. A .warc.gz file gets the pages"
                + " themselves, a URL the items as POST requests, postgres:TABLE as rows. Repeatable.",
            valueName: "file"))
    var output: [String] = []
    @Option(
        help: ArgumentHelp(
            "The columns of .csv files, as url,status,title (default: all fields).", valueName: "names"))
    var fields: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Begin the next file once one has so many bytes: items-00001.jsonl, items-00002.jsonl and so on.",
            valueName: "bytes"))
    var rotate: String?
    @Option(
        help: ArgumentHelp(
            "For -o URL: a file with header fields to send, as 'Authorization: Bearer …'. For -o"
                + " postgres:TABLE: a file with where to connect: postgresql://user:password@host/base.",
            valueName: "file"))
    var outputSecret: String?
    @Flag(help: "For -o URL: send a JSON array a request instead of a line an item.")
    var outputArray = false
    @Option(
        help: ArgumentHelp(
            "Keep the crawl in this directory (default: .mocra/HOST of the first URL).",
            valueName: "directory"))
    var state: String?
    @Option(
        help: ArgumentHelp(
            "Go on with the crawl in this directory, with its starts and flags; begin one if there is none.",
            valueName: "directory"))
    var resume: String?
    @Flag(help: "Drop a crawl that the directory holds, and begin anew; one that finished is dropped anyway.")
    var fresh = false
    @Flag(help: "Keep nothing: a crash loses what was found.")
    var noState = false
    @Option(
        help: ArgumentHelp(
            "Read more start URLs from a file, one a line; - for standard input.", valueName: "file"))
    var from: String?
    @Option(
        help: ArgumentHelp(
            "Run the modules that this TOML or YAML file declares, in the place of a URL.", valueName: "file")
    )
    var module: String?
    @Option(
        help: ArgumentHelp(
            "Take settings from this TOML or YAML file (mocra config show lists them); flags go before it."
                + " Modules that it declares run where no URL is given.", valueName: "file"))
    var config: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp("Follow links at most so many steps from a start.", valueName: "steps"))
    var depth: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Fetch at most so many URLs, redirects too, in all starts of the crawl together.",
            valueName: "count"))
    var maxPages: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp("Begin nothing after so long: 90, 90s, 5m, 2h.", valueName: "time")
    )
    var maxTime: String?
    @Option(
        help: ArgumentHelp(
            "Also crawl this host, or all below *.example.org. Repeatable.", valueName: "pattern"))
    var allowHost: [String] = []
    @Option(
        parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Follow only links whose URL this regular expression matches, without blanks. Repeatable.",
            valueName: "regex"))
    var include: [String] = []
    @Option(
        parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Follow no links whose URL it matches. Repeatable.", valueName: "regex"))
    var exclude: [String] = []
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Send this field, as 'Name: value'. Repeatable.", valueName: "field"))
    var header: [String] = []
    @OptionGroup var cookieOptions: CookieOptions
    @OptionGroup var cacheOptions: CacheOptions
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Add what is found on a page to its line: NAME=css:SELECTOR, NAME=xpath:EXPRESSION,"
                + " NAME=json:PATH or NAME=regex:PATTERN for the first match, NAME[]=… for all. Repeatable.",
            valueName: "field"))
    var select: [String] = []
    @Option(
        help: ArgumentHelp(
            "The User-Agent field; its first word is looked up in robots.txt.", valueName: "text"))
    var userAgent: String?
    @Option(
        help: ArgumentHelp(
            "Go through this proxy: [http|socks5|socks5h://][user:password@]host[:port]. Repeatable: fetches"
                + " are spread over those that work. Without it http_proxy and its like count.",
            valueName: "proxy"))
    var proxy: [String] = []
    @Option(
        help: ArgumentHelp(
            "PEM file with the certificate authorities to trust instead of the system's.", valueName: "file"))
    var caFile: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp("Milliseconds between two requests to a host (default: 1000).", valueName: "ms"))
    var delay: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp("Fetches of one host at a time (default: 1).", valueName: "count"))
    var concurrency: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp("Ring loops, each a thread (default: one a core).", valueName: "count"))
    var loops: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Begin no page while the disk has less room; it goes on by itself (default: 1Gi).",
            valueName: "bytes"))
    var diskReserve: String?
    @Option(help: ArgumentHelp("obey or ignore robots.txt (default: obey).", valueName: "mode"))
    var robots: String?
    @Flag(
        help: """
            Also crawl what the sitemaps list that the start hosts' robots.txt files name; a start URL may \
            be a sitemap itself.
            """)
    var sitemap = false
    @Flag(help: "Also connect to loopback, private and other special addresses.")
    var allowPrivate = false
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Set any key of the configuration, such as frontier.max_bytes=10GB. Repeatable.",
            valueName: "key=value"))
    var set: [String] = []
    @Option(
        help: ArgumentHelp(
            "Stay, and crawl anew at these times: '0 3 * * *' is 3 at night, '@every 6h' an interval, module"
                + " what `cron` in the file of --module says. {time} in -o gives each run a file of its own;"
                + " without it a run appends to the file.",
            valueName: "cron"))
    var every: String?
    @Option(
        help: ArgumentHelp(
            "The zone of --every, as in Europe/Berlin (default: the machine's).", valueName: "zone"))
    var timeZone: String?
    @Flag(help: "Say nothing unless something is wrong.")
    var quiet = false
    @Flag(help: "Print the summary as one JSON object on standard output; needs -o FILE.")
    var json = false

    func run() async throws {
        if every != nil || timeZone != nil { return try await ScheduledCrawl(self).run() }
        let (engine, options, plan, state) = try prepare()
        try await run(engine, options, plan, state)
    }

    /// The engine of a crawl that may begin. `continued` outputs go on behind those of an earlier crawl.
    func prepare(continued: [String] = []) throws -> (Engine, RunOptions, CrawlPlan, CrawlState?) {
        let named = try StartList.read(urls: urls, from: from)
        let (plan, state, goesOn) = try openState(named)
        guard !plan.starts.isEmpty || plan.module != nil else {
            throw Ending(Ending.wrongUse, "no URL to crawl: name one, or a list with --from FILE")
        }
        try check(plan)
        let engine: Engine
        let options = RunOptions(
            maxTimeMs: try maxTimeMs(), startsAgain: goesOn && (!named.isEmpty || sitemap))
        do {
            let configuration = try engineConfiguration(plan, state)
            engine = try Engine(configuration: configuration)
            try Self.register(plan, in: engine)
            if let cache = try plan.cache?.open() { try engine.use(cache) }
            if let proxies = try plan.proxyPool() { try engine.use(proxies) }
            // A crawl that goes on replaces nothing: a file that it knows is cut back to its commit point.
            // One that never came to its first item has yet to begin its file.
            let isBegun = goesOn && state.map { KeptRun.hasBegunOutput($0.path) } ?? false
            let sinks = try CrawlOutputs(plan).sinks(
                appending: isBegun ? plan.outputs : continued, capacity: configuration.channel.capacity,
                directory: state?.path)
            for sink in sinks { try engine.add(sink) }
        } catch let error as EngineError {
            throw Ending(Ending.wrongUse, error.description)
        } catch let error as SinkError {
            throw Ending(error.exitCode, error.description)
        }
        try state?.begin(plan)
        return (engine, options, plan, state)
    }

    /// What is to be crawled, the directory in which it is kept, and whether a crawl goes on there.
    func openState(_ named: [WebURL]) throws -> (CrawlPlan, CrawlState?, goesOn: Bool) {
        var plan = CrawlPlan(
            starts: named.map(\.href), output: output.first, depth: depth, maxPages: maxPages,
            allowHost: allowHost, header: header, userAgent: userAgent, caFile: caFile, delay: delay,
            concurrency: concurrency, loops: loops, diskReserve: diskReserve, robots: robots,
            allowPrivate: allowPrivate, sitemap: sitemap, select: select, set: set,
            moreOutputs: output.count > 1 ? Array(output.dropFirst()) : nil, fields: fields, rotate: rotate,
            outputSecret: outputSecret, outputArray: outputArray ? true : nil)
        (plan.include, plan.exclude) = (Self.joined(include), Self.joined(exclude))
        plan.cookies = try cookieOptions.plan(isQuiet: quiet)
        plan.cache = try cacheOptions.plan()
        plan.proxies = proxy.isEmpty ? nil : proxy
        plan.module = module
        plan.config = config
        // A crawl that goes on knows what it is.
        let goesOn = !fresh && resume.map { CrawlState.exists($0) } ?? false
        if let config, module == nil, named.isEmpty, !goesOn, try CrawlPlan.checkedLayers(config).hasModules {
            plan.module = config
        }
        if noState {
            try checkNoState(plan)
            return (plan, nil, false)
        }
        guard state == nil || resume == nil else {
            throw Ending(Ending.wrongUse, "--state and --resume name the same thing: give one of them")
        }
        guard let path = try state ?? resume ?? plan.defaultState() else {
            throw Ending(
                Ending.wrongUse,
                "no URL to crawl: name one, or a list with --from FILE, or go on with --resume DIR")
        }
        if resume != nil, named.isEmpty, plan.module == nil, !CrawlState.exists(path) {
            throw Ending(
                Ending.wrongUse, "no crawl is kept in \(path): \(StatePath.known); name a URL to begin one")
        }
        // What cannot be crawled must not leave a directory behind. An earlier plan may have what is missing.
        if resume == nil { try check(plan) }
        if resume == nil || fresh, named.isEmpty, plan.module == nil {
            throw Ending(
                Ending.wrongUse,
                resume == nil
                    ? "no URL to crawl: name one, or a list with --from FILE"
                    : "--fresh begins anew: name the URLs again, or leave it out to go on")
        }
        let state = try CrawlState(path)
        if fresh { state.isReplaced = true }
        guard !fresh, let earlier = try state.plan() else { return (plan, state, false) }
        if resume != nil {
            plan = plan.merged(over: earlier)
            if let wider = plan.wider(than: earlier), !quiet {
                Terminal.printError(
                    "mocra: \(wider) counts for what is found from now on; to try again what was refused"
                        + " before, begin anew with --fresh")
            }
            return (plan, state, true)
        }
        guard earlier.isFinished else {
            throw Ending(
                Ending.wrongUse,
                "\(path) holds a crawl that is not finished: go on with `mocra crawl --resume \(path)`, begin"
                    + " anew with --fresh, or give another place with --state DIR")
        }
        if let count = earlier.deadLetters, !quiet {
            Terminal.printError(
                "mocra: \(path) is begun anew, without what the last crawl kept; it ended with dead letters:"
                    + " \(count)")
        }
        state.isReplaced = true
        return (plan, state, false)
    }

    private func checkNoState(_ plan: CrawlPlan) throws {
        guard state == nil, resume == nil, !fresh else {
            throw Ending(
                Ending.wrongUse, "--no-state keeps nothing: it goes without --state, --resume and --fresh")
        }
        guard try plan.declaredModules()?.contains(where: \.asksPersons) != true else {
            throw Ending(Ending.wrongUse, "what waits for a person has to be kept: leave --no-state out")
        }
    }

    private func run(
        _ engine: Engine, _ options: RunOptions, _ plan: CrawlPlan, _ state: CrawlState?
    ) async throws {
        let isQuiet = quiet
        let signals = Signals { count in
            switch count {
            case 1:
                engine.stop()
                // Slow pages, or a reader that takes nothing, are not waited for without end.
                DispatchQueue.global().asyncAfter(deadline: .now() + .seconds(Self.drainSeconds)) {
                    Self.breakOff(engine)
                }
                if !isQuiet {
                    Terminal.printError(
                        "\nstopping: what runs is finished, for \(Self.drainSeconds) s at most;"
                            + " again to stop at once"
                    )
                }
            case 2: Self.breakOff(engine)
            default:
                _exit(Ending.forced)
            }
        }
        defer { withExtendedLifetime(signals) {} }
        let progress =
            ProgressReport(
                engine, options,
                quiet
                    ? .faults : Terminal.isInteractive && !itemsGoToTerminal(plan) ? .live : .lines)
        let summary: RunSummary
        do throws(EngineError) {
            summary = try await engine.run(options)
        } catch {
            await progress.end()
            if case .stuck = error {
                // An orderly exit would wait for the thread that is stuck.
                Terminal.printError("mocra: \(error.description + Self.wayOn(error, state))")
                _exit(error.exitCode)
            }
            throw Ending(error.exitCode, error.description + Self.wayOn(error, state))
        }
        await progress.end()
        report(summary)
        if let state {
            let isFinished = summary.outcome == .completed
            var plan = plan
            plan.isFinished = isFinished
            plan.deadLetters = summary.ledger.dead > 0 ? summary.ledger.dead : nil
            try state.write(plan)
            // One of a schedule's runs is kept for as long as something waits there.
            if isFinished { unsafe unlink(state.path + Scheduler.suspendedName) }
            if !quiet { Self.showWaysOn(summary, plan, state.path) }
        }
        let code = summary.exitCode
        if code != Ending.done { throw Ending(code) }
    }

    /// What can be done next with a crawl that is kept in `path`.
    private static func showWaysOn(_ summary: RunSummary, _ plan: CrawlPlan, _ path: String) {
        if summary.outcome == .suspended {
            Terminal.printError("decide with: mocra suspensions --state \(path)")
        }
        if summary.outcome != .completed {
            var more = ""
            if summary.outcome == .limited(.maxPages) {
                let limit = plan.maxPages.flatMap { Int($0) } ?? (try? plan.settings())?.frontier.maxPages
                more = " --max-pages \(limit.map { "\($0 * 2)" } ?? "-")"
            }
            Terminal.printError("go on with: mocra crawl --resume \(path)\(more)")
        } else if summary.requests == 0, summary.ledger.dead == 0 {
            Terminal.printError("nothing was left to do: name the URLs and --fresh to begin anew")
        }
        if summary.ledger.dead > 0 {
            Terminal.printError("what was given up: mocra dlq --state \(path)")
            Terminal.printError(
                "try it again: mocra dlq requeue --all --state \(path) && mocra crawl --resume \(path)")
        }
    }

    /// How long what runs may take to finish after the first signal. Service managers wait for 90 s or 30.
    static let drainSeconds = 25

    /// Whoever does not heed that would hold the last items for ever.
    private static func breakOff(_ engine: Engine) {
        engine.cancel()
        DispatchQueue.global().asyncAfter(deadline: .now() + .seconds(2)) { _exit(Ending.forced) }
    }

    private static func wayOn(_ error: EngineError, _ state: CrawlState?) -> String {
        guard let state, CrawlState.exists(state.path) else { return "" }
        return switch error {
        case .store(.corrupt): ", or begin anew with --fresh"
        case .store(.locked), .store(.format), .store(.foreign): ""
        default: "; what was done is kept, go on with `mocra crawl --resume \(state.path)`"
        }
    }

    func itemsGoToTerminal(_ plan: CrawlPlan) -> Bool {
        plan.outputs.contains("-") && isatty(STDOUT_FILENO) == 1
    }

    func report(_ summary: RunSummary) {
        var shown = summary
        for index in shown.progress.notices.indices where shown.progress.notices[index].kind == "blocked" {
            shown.progress.notices[index].message += "; --allow-private permits it"
        }
        if json { print(shown.json()) }
        guard quiet else { return Terminal.printError(shown.text()) }
        for warning in shown.warnings { Terminal.printError("mocra: warning: \(warning)") }
        if shown.exitCode == Ending.failed {
            for notice in shown.notices {
                let place = notice.url.isEmpty ? "" : "\(notice.url): "
                Terminal.printError("mocra: \(place)\(notice.kind): \(notice.message)")
            }
        }
    }

    // MARK: Flags

    /// Refuses what cannot be crawled, before anything is opened or dropped.
    func check(_ plan: CrawlPlan) throws {
        if json && plan.outputs.contains("-") {
            throw Ending(
                Ending.wrongUse, "--json prints on standard output, where the items go: give -o FILE")
        }
        _ = try CrawlOutputs(plan)
        _ = try engineConfiguration(plan, nil)
        _ = try plan.proxyPool()
        try Self.checkModules(plan)
        _ = try maxTimeMs()
    }

    /// Several patterns as their key takes them; nil where there is none.
    private static func joined(_ patterns: [String]) -> String? {
        patterns.isEmpty ? nil : patterns.joined(separator: " ")
    }

    private func engineConfiguration(
        _ plan: CrawlPlan, _ state: CrawlState?
    ) throws -> EngineConfiguration {
        var configuration = try plan.settings()
        for (flag, key, value) in plan.flags {
            guard let value else { continue }
            do throws(ConfigurationError) {
                try configuration.set(key, value)
            } catch {
                throw Ending(
                    Ending.wrongUse, "\(flag): found \(value.debugDescription), accepted: \(error.accepted)")
            }
        }
        for text in plan.set ?? [] { try set(text, in: &configuration) }
        if let state {
            configuration.channel.backend = .rocksdb
            configuration.node.dataDirectory = state.path
        } else {
            configuration.channel.backend = .memory
        }
        if plan.proxies == nil {
            do throws(FetchError) {
                configuration.download.fetch.proxy = try FetchProxy.fromEnvironment()
            } catch {
                throw Ending(Ending.wrongUse, error.message)
            }
        }
        // A host may be given as many connections as it may be fetched from at a time.
        let perHost = configuration.politeness.perHostConcurrency
        configuration.download.fetch.poolPerHost = max(configuration.download.fetch.poolPerHost, perHost)
        return configuration
    }

    /// Keys that another flag decides, since more depends on them.
    private static let keysOfFlags = [
        "channel_config.backend": "--no-state", "node.data_dir": "--state",
        "download_config.user_agent": "--user-agent",
    ]

    private func set(_ text: String, in configuration: inout EngineConfiguration) throws {
        let (key, value) = CrawlPlan.setting(text)
        guard let value else {
            throw Ending(Ending.wrongUse, "--set: found \(text.debugDescription), accepted: KEY=VALUE")
        }
        if let flag = Self.keysOfFlags[key] {
            throw Ending(Ending.wrongUse, "--set \(key): give it with \(flag)")
        }
        do throws(ConfigurationError) {
            try configuration.set(key, value)
        } catch {
            throw Ending(Ending.wrongUse, "--set: \(error)")
        }
    }

    func maxTimeMs() throws -> Int? { try maxTime.map { try TimeSpan.milliseconds($0, flag: "--max-time") } }
}

extension RunSummary {
    /// What the run's end is to a script.
    var exitCode: Int32 {
        switch outcome {
        // Not one page: whoever relies on the output must know.
        case .completed where statusClasses[2] == 0: Ending.failed
        case .completed where ledger.dead > 0 || itemsRefused > 0: Ending.deadLetters
        case .completed: warnings.contains { $0.severity == .limit } ? Ending.limited : Ending.done
        // Something is left to do, and a run that goes on does it.
        case .suspended: Ending.limited
        case .limited: Ending.limited
        case .stopped: Ending.interrupted
        case .cancelled: Ending.forced
        }
    }
}

extension SinkError {
    var exitCode: Int32 {
        switch self {
        case .diskFull: Ending.disk
        case .cannotOpen, .closedPipe, .stalled, .cannotWrite, .closed, .changed, .unfit, .refused:
            Ending.failed
        }
    }
}

extension EngineError {
    var exitCode: Int32 {
        switch self {
        case .sink(let error): error.exitCode
        case .store(let error): error.exitCode
        case .fetcher(let error): error.isWrongUse ? Ending.wrongUse : Ending.failed
        case .configuration, .module: Ending.wrongUse
        case .noModules, .moduleStep, .ledger, .stuck, .descriptors, .alreadyRun: Ending.failed
        }
    }
}

extension StoreError {
    var exitCode: Int32 {
        switch self {
        case .locked, .format, .foreign: Ending.wrongUse
        case .corrupt, .full, .nearlyFull, .readOnly, .io: Ending.disk
        case .closed: Ending.failed
        }
    }
}

extension FetchError {
    /// Whether what was asked for cannot be, whatever the network does.
    var isWrongUse: Bool { kind == .config && code != "RING_UNAVAILABLE" }
}
